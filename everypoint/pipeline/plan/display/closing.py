"""The end of the log of a plain ``snakemake``, such as a cluster's driver: the summary of ``everypoint run``."""

import atexit
import contextlib
import logging
import os
import sys
import time
from pathlib import Path
from typing import Any

from everypoint.base.artifacts.runs import events
from everypoint.pipeline.plan.display.announce import described
from everypoint.pipeline.plan.display.failures import why_it_ended
from everypoint.pipeline.plan.display.job_logs import cpu_fall_backs
from everypoint.pipeline.plan.display.status import Status
from everypoint.pipeline.plan.display.view import summary
from everypoint.pipeline.plan.rule_names import label_of, rule_of
from everypoint.pipeline.plan.rules import Rules
from everypoint.pipeline.stages.framework.keyed import KeyedResult


class ClosingSummary(logging.Handler):
    """Collects the warnings of a run, and prints them with its results and failures when the process ends."""

    def __init__(self) -> None:
        super().__init__(logging.WARNING)
        self._warnings: list[str] = []
        self._run: tuple[Any, Rules | None, str] | None = None  # the workflow, its rules and its working directory
        self._started = 0.0

    def listen(self) -> None:
        """Start to collect warnings, and print the summary at exit. Call this before planning, which already warns.

        It does nothing under ``everypoint run``, which asks for events and prints its own summary.
        """
        logger = logging.getLogger("everypoint")
        if events.wanted() or self in logger.handlers:
            return
        if not logger.hasHandlers() and logging.lastResort:  # our handler would disable Python's fallback to stderr
            logger.addHandler(logging.lastResort)
        logger.addHandler(self)
        self._started = time.time()
        atexit.register(self._print)  # so early that it runs after the exit handlers of Snakemake's plug-ins

    def follow(self, workflow: Any, rules: Rules | None = None) -> None:
        """Call this when the first job starts. Without it, as in a dry run or a job, nothing is printed.

        Without rules, as for shards, which have their own summary, only the warnings are printed.
        """
        self._run = workflow, rules, os.getcwd()

    def emit(self, record: logging.LogRecord) -> None:
        if getattr(record, "in_summary", True):
            self._warnings.append(record.getMessage())

    def _print(self) -> None:
        if self._run is None:
            return
        workflow, rules, folder = self._run
        with contextlib.chdir(folder):  # Snakemake has left its --directory by now
            jobs = filter(workflow.dag.finished, workflow.dag.needrun_jobs(exclude_finished=False))
            lines = [*dict.fromkeys(self._warnings), *cpu_fall_backs(str(job.log[0]) for job in jobs if job.log)]
            if rules is not None and (status := status_of(workflow, rules)).jobs:
                lines = summary(status, time.time() - self._started, lines)
        sys.stderr.write("".join(f"{line}\n" for line in lines))


def status_of(workflow: Any, rules: Rules) -> Status:
    """The state of each job of a run that has ended."""
    dag, plan = workflow.dag, rules.plan
    status = Status(**described(plan))
    jobs = {str(job.log[0]): job for job in dag.needrun_jobs(exclude_finished=False) if job.log and rule_of(job)}
    status.apply({"event": "jobs", "jobs": [_describe(log, job) for log, job in sorted(jobs.items())]})
    for log, job in jobs.items():
        if dag.finished(job):
            status.jobs[log].state = "finished"
    for failed in workflow.scheduler.failed:
        logs = [str(job.log[0]) for job in (failed if failed.is_group() else [failed]) if job.log and rule_of(job)]
        causes = {log: sentence for log in logs if (sentence := why_it_ended(Path(log)))}
        for log in causes or logs:  # in a group, only the job with a record has failed
            status.jobs[log].state, status.jobs[log].sentence = "failed", causes.get(log, "")
    for video in status.videos:  # a flag such as --until or --batch may have left their jobs out
        tracks = [plan.step(video, "tracks", run) for run in plan.runs_of(video)]
        found = (KeyedResult.of(of, plan.places.key(of), Path(plan.places.documented(of)), None) for of in tracks)
        if not all(result.is_finished() for result in found):
            status.untracked.add(video)
    return status


def _describe(log: str, job: Any) -> dict[str, Any]:
    """A job as the event ``jobs`` lists it. It has ended, so it needs no estimate of its time."""
    return {"log": log, "video": job.wildcards.get("video"), "stage": label_of(job), "seconds": 0.0}


closing_summary = ClosingSummary()  # one per process, although a workflow that imports ours may read it several times
