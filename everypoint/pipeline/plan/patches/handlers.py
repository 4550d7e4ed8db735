"""Begins and ends a run also where Snakemake calls no ``onstart``: in an importing workflow, and with --no-hooks."""

from collections.abc import Callable
from typing import Any

from snakemake.scheduling.job_scheduler import JobScheduler

from everypoint.pipeline.plan.patches.planning import before_scheduling
from everypoint.pipeline.plan.rule_names import rule_of

_schedule = JobScheduler.schedule


def around_the_jobs(workflow: Any, start: Callable[[], None], end: Callable[[], None]) -> None:
    """Call these before the driver of this workflow schedules its jobs and afterwards, if some of them are ours."""

    def schedule(scheduler: Any) -> Any:
        before_scheduling(scheduler.workflow)
        if scheduler.workflow is not workflow or workflow.dryrun or not any(map(rule_of, workflow.dag.needrun_jobs())):
            return _schedule(scheduler)
        start()
        try:
            return _schedule(scheduler)
        finally:
            end()

    JobScheduler.schedule = schedule  # type: ignore[method-assign,assignment]


def before_the_jobs_of_a_node(start: Callable[[Any], None]) -> None:
    """Call this with the scheduler of a Snakemake that a driver has started, before it schedules its jobs."""

    def schedule(scheduler: Any) -> Any:
        start(scheduler)
        return _schedule(scheduler)

    JobScheduler.schedule = schedule  # type: ignore[method-assign,assignment]
