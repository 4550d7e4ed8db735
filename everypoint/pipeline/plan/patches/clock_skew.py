"""Exempts the rules that have keys from Snakemake's check that a job's outputs are newer than its inputs.

The check deletes a finished output if an input is dated in the future, even an ``ancient`` one. Such are the files of a
camera's card, or of an archive from another time zone.
"""

import functools
from typing import Any

from snakemake.dag import DAG

from everypoint.pipeline.plan.rule_names import rule_of


@functools.cache
def allow_inputs_from_the_future() -> None:
    """Patch Snakemake, once per process."""
    dag_class: Any = DAG
    check = dag_class.check_output_mtime

    async def check_output_mtime(dag: Any, job: Any, outputs: list[Any]) -> None:
        if not rule_of(job):
            await check(dag, job, outputs)

    dag_class.check_output_mtime = check_output_mtime
