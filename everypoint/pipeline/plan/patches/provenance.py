"""Exempts the rules that have keys from Snakemake's comparison of their code, parameters, inputs and software.

``--rerun-triggers`` applies to a whole workflow, in which the user's own rules need these triggers. With them, a
current result that is named as a target would be made again, for instance after it was restored from the store.
"""

from __future__ import annotations

import functools
from collections.abc import AsyncIterator, Callable
from typing import Any

from everypoint.pipeline.plan.rule_names import rule_of

COMPARISONS = ("_code_changed", "_input_changed", "_software_stack_changed")  # methods that return a bool


@functools.cache
def leave_reruns_to_keys() -> None:
    """Patch Snakemake, once per process."""
    from snakemake.jobs import Job
    from snakemake.persistence import NO_PARAMS_CHANGE, PersistenceBase

    for name, unchanged in (dict.fromkeys(COMPARISONS, False) | {"params_changed": NO_PARAMS_CHANGE}).items():
        setattr(PersistenceBase, name, _unless_keyed(getattr(PersistenceBase, name), unchanged))
    older_outputs: Any = Job.outputs_older_than_script_or_notebook

    async def older_unless_keyed(job: Any) -> AsyncIterator[Any]:
        if not _is_keyed(job):
            async for output in older_outputs(job):
                yield output

    Job.outputs_older_than_script_or_notebook = older_unless_keyed  # type: ignore[method-assign,assignment]


def _unless_keyed(compare: Callable[..., Any], unchanged: Any) -> Callable[..., Any]:
    return lambda records, job, file=None: unchanged if _is_keyed(job) else compare(records, job, file)


def _is_keyed(job: Any) -> bool:
    """Whether it is one of our jobs that get a key, alone or among their arguments. Those that train PIPs++ do not."""
    return bool(rule_of(job)) and not {"keyed", "arguments"}.isdisjoint(job.rule.params.keys())
