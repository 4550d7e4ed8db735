"""What the workflow tells ``everypoint run``: the jobs of this run, and when each of them starts and finishes.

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
from everypoint.pipeline.plan import changes, stopped
from everypoint.pipeline.plan.advice import Coming
from everypoint.pipeline.plan.plan import Plan
from everypoint.pipeline.plan.resources.estimate import estimate
from everypoint.pipeline.plan.resources.placement import is_for_a_cluster
from everypoint.pipeline.plan.rule_names import label_of, rule_of
from everypoint.pipeline.plan.rules import Rules
from everypoint.pipeline.plan.videos import UNKNOWN
from everypoint.pipeline.plan.weights import downloads
from everypoint.pipeline.stages.framework.declaration import Step
from everypoint.pipeline.stages.framework.keyed import is_stored

SNAKEMAKE = "snakemake.logging"


def announce_warnings() -> None:
    """Pass on warnings of everypoint and Snakemake, which otherwise appear only in the log."""
    if events.wanted():
        ours = logging.getLogger("everypoint")
        ours.addHandler(logging.lastResort)  # the log, which a logger with handlers no longer reaches by itself
        for logger in (ours, logging.getLogger(SNAKEMAKE)):
            logger.addHandler(Warnings(logging.WARNING))


def announce_jobs(workflow: Any, rules: Rules) -> None:
    """Pass on what the run will make, and later how its jobs go. A dry run prints what the run will take."""
    if events.wanted():
        events.tell("plan", **described(rules.plan))
    logging.getLogger(SNAKEMAKE).addHandler(Jobs(workflow, rules))


def described(plan: Plan) -> dict[str, Any]:
    """The fields of a :class:`Status` that follow from a plan."""
    videos = plan.videos.all_parts()
    stages = {
        video: sorted({step.stage.folder for step in plan.video(video).steps.values()}) for video in plan.videos.entries
    }
    names = {"results": plan.results, "videos": videos, "presets": list(plan.presets)}
    return names | {"tables": plan.tables(), "stages": stages}


def steps_of(workflow: Any, rules: Rules, *, with_finished: bool = False) -> Iterator[Step]:
    """The steps of the jobs that this run has yet to do, or of all its jobs."""
    jobs = workflow.dag.needrun_jobs(exclude_finished=not with_finished)
    return (rules.step(job.wildcards) for job in jobs if rule_of(job) and job.wildcards.get("key"))


def coming(workflow: Any, rules: Rules) -> Coming:
    """Tells whether the run computes a step. It computes all of a video whose shots are still unknown."""
    steps = [step for step in steps_of(workflow, rules) if not rules.restores(step)]
    computed = {(step.video.name, step.stage.folder, step.name, step.part) for step in steps}
    uncut = {step.video.name for step in steps if step.stage.name == "shots"}
    return lambda step: (
        (step.video.name, step.stage.folder, step.name, step.part) in computed or step.video.parent in uncut
    )


def changes_of(workflow: Any, rules: Rules) -> list[str]:
    """Sentences about what a run replaces and restores; none if it only adds results."""
    found = []
    for step in (steps := list(steps_of(workflow, rules))):
        if (cause := rules.cause(step)) or rules.restores(step):
            change = changes.Change(step.video.name, step.stage.folder, cause, rules.restores(step), is_stored(step))
            found.append((sum(1 for _ in step.with_inputs()), change))  # a cause comes before its effects
    fits = [step for step in steps if step.stage.fits and not rules.restores(step)]
    return changes.sentences(change for _, change in sorted(found)) + stopped.sentences(rules.plan.places, fits)


def stages_to_run(workflow: Any) -> set[tuple[str, str]]:
    """The stage of each job of this run, with the name of its method or preset."""
    return {
        (rule_of(job).removesuffix("_part"), job.wildcards.get("method") or job.wildcards.get("preset", ""))
        for job in workflow.dag.needrun_jobs()
    }


class Warnings(logging.Handler):
    """Passes on warnings. Errors are told with the job that failed, or by the end of the log."""

    def emit(self, record: logging.LogRecord) -> None:
        if record.levelno == logging.WARNING:
            events.tell("warning", text=record.getMessage(), in_summary=getattr(record, "in_summary", True))


class Jobs(logging.Handler):
    """Passes on Snakemake's events about jobs, each named by its log. Adds an estimate to a dry run's list of jobs."""

    def __init__(self, workflow: Any, rules: Rules) -> None:
        super().__init__()
        self._workflow, self._rules = workflow, rules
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

    def _forecast(self) -> str:
        """What the run that a dry run stands for will take and download."""
        workflow, plan = self._workflow, self._rules.plan
        lines = estimate(plan, coming(workflow, self._rules), cluster=is_for_a_cluster(workflow)).lines
        return "\n".join(
            ["", *changes_of(workflow, self._rules), *lines, *downloads(plan, stages_to_run(workflow)), ""]
        )

    def _tell(self, event: str, number: int) -> None:
        if log := self._logs.get(number):
            events.tell(event, job=log)

    def _list(self, number: int) -> None:
        """Tell all jobs that are not finished."""
        dag = self._workflow.dag
        jobs = [job for job in dag.needrun_jobs() if job.log and rule_of(job)]
        self._logs |= {number: None} | {dag.jobid(job): str(job.log[0]) for job in jobs}
        events.tell("jobs", jobs=[self._describe(job) for job in jobs])

    def _describe(self, job: Any) -> dict[str, Any]:
        """Video and stage of a job, and the seconds that it probably takes."""
        video, seconds, label = job.wildcards.get("video"), START, label_of(job)
        if job.wildcards.get("key"):
            step = self._rules.step(job.wildcards)
            seconds = START if step.video.source_size is UNKNOWN else self._rules.needs.seconds(step, job.threads)
            label = f"restore {label}" if self._rules.restores(step) else label
        return {"log": str(job.log[0]), "video": video, "stage": label, "seconds": round(seconds, 2)}
