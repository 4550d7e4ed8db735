"""Constrains the wildcards of our rules alone. Snakemake's ``wildcard_constraints`` apply to users' rules too."""

from typing import Any

_former: list[dict[str, str]] = []  # the workflow's own constraints, while our rules are being read


def constrain_wildcards(workflow: Any, **patterns: str) -> None:
    """Apply these regular expressions to the rules that follow, until :func:`release_wildcards`."""
    _former.append(dict(workflow.wildcard_constraints))
    workflow.wildcard_constraints.update(patterns)


def release_wildcards(workflow: Any) -> None:
    """Restore the constraints from before. A rule keeps those that applied when it was defined."""
    workflow.wildcard_constraints.clear()
    workflow.wildcard_constraints.update(_former.pop())
