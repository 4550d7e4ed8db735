"""Our names of rules. A workflow that imports ours as a module may rename them, and may use them for its own rules."""

import functools
import inspect
import re
from collections.abc import Callable, Iterable
from typing import Any

_ours: dict[str, str] = {}  # by the name in the running workflow


def with_signature(function: Any) -> Any:
    """A rule's function that has its signature stored. Snakemake would derive it several times per job."""
    stored: Any = functools.partial(function)  # a method takes no attribute
    stored.__signature__ = inspect.signature(function)
    return stored


def register_rules(names: Iterable[str], renamed: Callable[[str], str | None]) -> dict[str, str]:
    """Note what our rules are called in this workflow, where None means left out. Returns ours by those names."""
    _ours.update({new: name for name in names if (new := renamed(name))})
    return dict(_ours)


def our_name(rule: str) -> str:
    """The name that a rule has in our Snakefile; empty for a rule of another workflow."""
    return _ours.get(rule, "")


def rule_of(job: Any) -> str:
    """The same for the rule of one of Snakemake's jobs."""
    return our_name(job.rule.name)


def label_of(job: Any) -> str:
    """A job as users see it: its stage, preset and part, such as ``window cadex 2 of 4``."""
    part = re.sub(r"^(\d+)of", r"\1 of ", job.wildcards.get("part", ""))
    return " ".join(filter(None, (rule_of(job).partition("_part")[0], job.wildcards.get("preset"), part)))
