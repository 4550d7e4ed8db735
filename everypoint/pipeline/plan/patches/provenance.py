"""Exempts the rules that have keys from Snakemake's comparison of their code, parameters, inputs and software.

``--rerun-triggers`` applies to a whole workflow, in which the user's own rules need these triggers. With them, a
finished result would be made again after the project was moved, or because its job now names fewer inputs.
"""

import functools
from collections.abc import Callable
from typing import Any

from everypoint.pipeline.plan.rule_names import rule_of

COMPARISONS = ("_code_changed", "_input_changed", "_software_stack_changed")  # methods that return a bool


@functools.cache
def leave_reruns_to_keys() -> None:
    """Patch Snakemake, once per process."""
    from snakemake.persistence import NO_PARAMS_CHANGE, PersistenceBase

    for name, unchanged in (dict.fromkeys(COMPARISONS, False) | {"params_changed": NO_PARAMS_CHANGE}).items():
        setattr(PersistenceBase, name, _unless_keyed(getattr(PersistenceBase, name), unchanged))


def _unless_keyed(compare: Callable[..., Any], unchanged: Any) -> Callable[..., Any]:
    return lambda records, job, file=None: unchanged if rule_of(job) else compare(records, job, file)
