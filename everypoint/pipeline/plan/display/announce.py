"""What the workflow tells ``everypoint run``: the jobs of this run, and when each of them starts and ends.

Snakemake logs structured records for its logger plug-ins. A plug-in must be a top-level module of its own, so this is
a plain handler for the same records. Nothing here has an effect unless ``everypoint run`` has started the process.
"""

from __future__ import annotations

import atexit
import logging
import sys
from collections.abc import Iterator
from typing import Any

from everypoint.base.artifacts.runs import events
from everypoint.config.cost import START
from everypoint.pipeline.clip.runs import parent_of
from everypoint.pipeline.plan import changes
from everypoint.pipeline.plan.display.job_logs import recorded_cause
from everypoint.pipeline.plan.plan import Plan
from everypoint.pipeline.plan.resources.estimate import estimate
from everypoint.pipeline.plan.resources.needs import Needs
from everypoint.pipeline.plan.resources.placement import is_for_a_cluster
from everypoint.pipeline.plan.rule_names import RESTORE, label_of, rule_of, stage_of
from everypoint.pipeline.plan.rules import Output
from everypoint.pipeline.plan.state import State
from everypoint.pipeline.plan.videos import UNKNOWN
from everypoint.pipeline.plan.weights import downloads
from everypoint.pipeline.stages.framework.registry import all_stages

SNAKEMAKE = "snakemake.logging"


def announce_warnings() -> None:
    """Pass on warnings of everypoint and Snakemake, which otherwise appear only in the log."""
    if events.wanted():
        ours = logging.getLogger("everypoint")
        ours.addHandler(logging.lastResort)  # the log, which a logger with handlers no longer reaches by itself
        for logger in (ours, logging.getLogger(SNAKEMAKE)):
            logger.addHandler(Warnings(logging.WARNING))


def announce_jobs(workflow: Any, needs: Needs, state: State) -> None:
    """Pass on what the run will make, and later how its jobs go. A dry run prints what the run will take."""
    if events.wanted():
        plan = needs.plan
        events.tell("plan", **described(plan))
    logging.getLogger(SNAKEMAKE).addHandler(Jobs(workflow, needs, state))


def described(plan: Plan) -> dict[str, Any]:
    """The fields of a :class:`Status` that follow from a plan."""
    videos = plan.videos.all_parts()
    stages = {video: sorted({result.stage for result in plan.made(video)}) for video in plan.videos.entries}
    names = {"results": plan.results, "videos": videos, "presets": list(plan.presets)}
    return names | {"tables": plan.tables(), "stages": stages}


class Coming:
    """Contains the results that a run computes. Those of a video whose shots are still unknown are all among them."""

    def __init__(self, workflow: Any) -> None:
        jobs = [job for job in workflow.dag.needrun_jobs() if not rule_of(job).startswith(RESTORE)]
        self._paths = {str(path) for job in jobs for path in job.output}
        self._uncut = {job.wildcards.video for job in jobs if rule_of(job) == "shots"}

    def __contains__(self, result: Any) -> bool:
        return result in self._paths or parent_of(result.video) in self._uncut


def outputs_of(workflow: Any, plan: Plan) -> Iterator[tuple[Any, Output]]:
    """Our jobs of the videos in this run, each with what it writes."""
    for job in workflow.dag.needrun_jobs():
        if rule_of(job) and job.wildcards.get("video"):
            yield job, plan.output(stage_of(job), job.wildcards)


def changes_of(workflow: Any, state: State) -> list[str]:
    """Sentences about what a run replaces and restores; none if it only adds results."""
    found, order = [], list(all_stages())
    for job, output in outputs_of(workflow, state.plan):
        verdict, is_restored = state.verdict(output), rule_of(job).startswith(RESTORE)
        if is_restored or (verdict.has_files and not verdict.is_valid):
            cause = state.cause(output) if verdict.has_files and not verdict.is_valid else ""
            found.append(changes.Change(output.folder.video, stage_of(job), cause, is_restored, output.is_stored))
    return changes.sentences(sorted(found, key=lambda change: (order.index(change.stage), change)))


def stages_to_run(workflow: Any) -> set[tuple[str, str]]:
    """The stage of each job of this run, with its key or preset."""
    return {
        (rule_of(job).removesuffix("_part"), job.wildcards.get("key") or job.wildcards.get("preset", ""))
        for job in workflow.dag.needrun_jobs()
    }


class Warnings(logging.Handler):
    """Passes on warnings. Errors are told with the job that failed, or by the end of the log."""

    def emit(self, record: logging.LogRecord) -> None:
        if record.levelno == logging.WARNING:
            events.tell("warning", text=record.getMessage(), in_summary=getattr(record, "in_summary", True))


class Jobs(logging.Handler):
    """Passes on Snakemake's events about jobs, each named by its log. Adds an estimate to a dry run's list of jobs."""

    def __init__(self, workflow: Any, needs: Needs, state: State) -> None:
        super().__init__()
        self._workflow, self._needs, self._state = workflow, needs, state
        self._logs: dict[int, str | None] = {}  # by Snakemake's number

    def emit(self, record: logging.LogRecord) -> None:
        match getattr(record, "event", None):
            case "run_info" if self._workflow.dryrun:  # Snakemake now knows which jobs there are
                logging.getLogger(SNAKEMAKE).removeHandler(self)  # the list of jobs comes again
                atexit.register(sys.stdout.write, self._forecast())  # last, after hundreds of lines about jobs
            case "job_info" if events.wanted():
                if record.jobid not in self._logs:  # the first job, or the first one after a checkpoint
                    self._list(record.jobid)
                self._tell("started", record.jobid)
            case "job_finished":
                self._tell("finished", record.job_id)
            case "job_error":
                log = self._logs.get(record.jobid)
                self._tell("failed", record.jobid, sentence=recorded_cause(log) if log else "")

    def _forecast(self) -> str:
        """What the run that a dry run stands for will take and download."""
        workflow, plan = self._workflow, self._needs.plan
        lines = estimate(plan, Coming(workflow), cluster=is_for_a_cluster(workflow)).lines
        return "\n".join(
            ["", *changes_of(workflow, self._state), *lines, *downloads(plan, stages_to_run(workflow)), ""]
        )

    def _tell(self, event: str, number: int, **values: Any) -> None:
        if log := self._logs.get(number):
            events.tell(event, job=log, **values)

    def _list(self, number: int) -> None:
        """Tell all jobs that are not finished."""
        dag = self._workflow.dag
        jobs = [job for job in dag.needrun_jobs() if job.log and rule_of(job)]
        self._logs |= {number: None} | {dag.jobid(job): str(job.log[0]) for job in jobs}
        events.tell("jobs", jobs=[self._describe(job) for job in jobs])

    def _describe(self, job: Any) -> dict[str, Any]:
        """Video and stage of a job, and the seconds that it probably takes."""
        rule, wildcards = rule_of(job), job.wildcards
        video, seconds = wildcards.get("video"), START
        is_readable = video and self._needs.plan.videos.source_size(video) is not UNKNOWN
        if is_readable and not rule.startswith(RESTORE):
            seconds = self._needs.seconds(rule.removesuffix("_part"), wildcards, job.threads)
        return {"log": str(job.log[0]), "video": video, "stage": label_of(job), "seconds": round(seconds, 2)}
