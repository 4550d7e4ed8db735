"""Our names of rules. A workflow that imports ours as a module may rename them, and may use them for its own rules."""

from __future__ import annotations

import inspect
from collections.abc import Callable, Iterable
from typing import Any

RESTORE = "restore_"  # precedes the name of a stage in that of the rule that copies its results from the store

_ours: dict[str, str] = {}  # by the name in the running workflow


def with_signature(function: Any) -> Any:
    """Store the signature of a rule's function in it. Snakemake would derive it several times per job."""
    function.__signature__ = inspect.signature(function)
    return function


def register_rules(names: Iterable[str], renamed: Callable[[str], str | None]) -> dict[str, str]:
    """Note what our rules are called in this workflow, where None means left out. Returns ours by those names."""
    _ours.update({new: name for name in names if (new := renamed(name))})
    return dict(_ours)


def our_name(rule: str) -> str:
    """The name that a rule has in our Snakefile; empty for a rule of another workflow."""
    return _ours.get(rule, "")


def has_rule(name: str) -> bool:
    """Whether the running workflow has imported one of our rules."""
    return name in _ours.values()


def stage_of(job: Any) -> str:
    """The stage whose result one of our jobs computes or restores."""
    return rule_of(job).removesuffix("_part").removeprefix(RESTORE)  # features_part computes one shard of features


def rule_of(job: Any) -> str:
    """The same for the rule of one of Snakemake's jobs."""
    return our_name(job.rule.name)


def label_of(job: Any) -> str:
    """A job as users see it: its stage, preset and shard, such as ``window cadex 2 of 4``."""
    stage = "restore " * rule_of(job).startswith(RESTORE) + stage_of(job)
    number, _, count = job.wildcards.get("shard", "").partition("of")  # this wildcard is a folder's name, like 2of4
    shard = f"{number} of {count}" if count else ""
    return " ".join(filter(None, (stage, job.wildcards.get("preset"), shard)))
