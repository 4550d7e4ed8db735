"""Prepares a run also where Snakemake calls no ``onstart``: in a workflow that imports ours, and with --no-hooks."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from snakemake.scheduling.job_scheduler import JobScheduler

from everypoint.pipeline.plan.rule_names import rule_of

_schedule = JobScheduler.schedule


def before_the_first_job(workflow: Any, start: Callable[[], None]) -> None:
    """Call ``start`` when the driver of this workflow begins to schedule jobs, if some of them are ours."""

    def schedule(scheduler: Any) -> Any:
        if scheduler.workflow is workflow and not workflow.dryrun and any(map(rule_of, workflow.dag.needrun_jobs())):
            start()
        return _schedule(scheduler)

    JobScheduler.schedule = schedule  # type: ignore[method-assign,assignment]
