"""Submits jobs through the plug-in, and handles what it or ``sbatch`` refuses.

The plug-in alone loses a group that it cannot submit, and waits for it for ever. It also spends a job's retries within
a second on a busy controller or a full queue.
"""

import functools
import logging
import re
import shlex
import threading
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from everypoint.base.artifacts.runs import events
from everypoint.base.artifacts.runs.result import record_path
from everypoint.pipeline.jobs.gpu_requests import gpu_arguments, requested_gpus
from everypoint.pipeline.plan.cluster.clients import Outage, run_client
from everypoint.pipeline.plan.cluster.messages import FULL_QUEUE, NO_REASON, cure_for, is_outage, one_line, refusal_in
from everypoint.pipeline.plan.cluster.state import RunState

SBATCH_SECONDS = 300  # sbatch itself tries a busy controller for two minutes
MAX_FIRST_REFUSALS = 20  # if SLURM accepts none of so many jobs, the others need not be tried
EXCLUDE_OPTION = re.compile(r"(?<!\S)(?:--exclude[=\s]|-x)\s*(\S+)")
CLUSTER_OPTION = re.compile(r"""(?<!\S)(?:--clusters?[=\s]|-M)\s*['"]?([\w.,-]+)""")

logger = logging.getLogger(__name__)


@dataclass
class Attempt:
    """The nodes that one call of sbatch excludes, and the plug-in's report if it fails."""

    excluded: set[str]
    report: str | None = None


class Submitter:
    """Replaces the executor's ``run_job``, which runs in its threads for submissions."""

    def __init__(self, executor: Any, state: RunState) -> None:
        self._executor, self._state = executor, state
        self._run_job, self._report_error = executor.run_job, executor._report_job_error_threadsafe
        self._outage = Outage()
        self._lock = threading.Lock()  # one submission at a time, so that a new job is never taken for a stray one
        self._attempts: dict[Any, Attempt] = {}  # by the job that is being submitted
        self._must_cancel_strays = False
        self._requested_cluster = ""  # by the current call of sbatch; it may be a list
        self.clusters_with_lost_jobs: set[str] = set()  # an sbatch that timed out or was killed may have submitted one
        executor.run_job, executor._report_job_error_threadsafe = self.submit, self._catch_error
        executor._fallback_account_arg = ""  # its guess would replace the default account and SBATCH_ACCOUNT

    def submit(self, job: Any) -> None:
        """Submit a job or a group, or report to Snakemake why that is impossible."""
        state = self._state
        excluded = set(state.bad_gpu_nodes) if requested_gpus(job.resources)[0] else set()
        while not state.ended.is_set():
            with self._lock:
                had_jobs = bool(state.queued)  # without any, waiting would not make room in a full queue
                message = self._cancel_strays() or self._try(job, excluded)
            if message is None:
                self._outage.end()
                return
            if is_outage(message):
                if self._outage.seconds_left(message) <= 0:
                    state.abort(f"sbatch keeps failing: {message}; {cure_for(message)}.")
                    return
                self._pause(f"SLURM does not answer (sbatch): {message}. The job will be submitted again.")
            elif FULL_QUEUE.search(message) and had_jobs:
                self._pause(f"SLURM accepts no more jobs: {message}. The others wait until some have ended.")
            elif excluded:  # no other node may be left, and a GPU that was busy may be free by now
                excluded = set()
            else:
                self._refuse(job, message)
                return

    def command(self, build: Callable[..., str], job: Any, parameters: dict[str, Any], **options: Any) -> str:
        """The call of sbatch that the plug-in's function ``build`` returns, with a time limit and the bad nodes."""
        call = build(job, parameters, **options)
        if job in self._attempts and (excluded := self._attempts[job].excluded):
            others = [nodes.strip("'\"") for nodes in EXCLUDE_OPTION.findall(call)]  # only the last option counts
            call += f" --exclude={shlex.quote(','.join([*others, *sorted(excluded)]))}"
        self._requested_cluster = ["", *CLUSTER_OPTION.findall(call)][-1]
        events.tell("sbatch", logs=list(map(str, job.log)), command=call + gpu_arguments(job))
        return f"timeout --foreground {SBATCH_SECONDS} {call}"

    def job_number(self, parse: Callable[[str, str], str], first_field: str, reply: str) -> str:
        """The number that the plug-in's function ``parse`` finds in the reply of sbatch. Notes the job's cluster.

        The reply is ``NUMBER;CLUSTER`` if an option, a variable or a site's wrapper has chosen a cluster.
        """
        number = parse(first_field, reply)
        named = re.search(rf"\b{number};\s*([\w.-]+)", reply)
        self._state.clusters[number] = named[1] if named else self._requested_cluster
        return number

    def _try(self, job: Any, excluded: set[str]) -> str | None:
        """Submit once; returns the message of a failure."""
        self._attempts[job] = attempt = Attempt(excluded)
        try:
            for log in job.log:  # else the record of an earlier try would explain a job that never starts
                record_path(log).unlink(missing_ok=True)
            self._run_job(job)
        except Exception as error:  # noqa: BLE001 - nobody would ever see an exception of this thread
            attempt.report = str(error.__context__ or error)  # the plug-in's own handler fails for a group
        del self._attempts[job]
        if attempt.report is None:
            return None
        message = refusal_in(attempt.report)
        if is_outage(message) or message == NO_REASON:  # a killed sbatch prints nothing
            self.clusters_with_lost_jobs.add(self._requested_cluster)
            self._must_cancel_strays = True
        return message

    def _cancel_strays(self) -> str | None:
        """Cancel jobs that SLURM has accepted although sbatch failed; returns the message if it is still away."""
        if not self._must_cancel_strays:
            return None
        name = f"--name={self._executor.run_uuid}"
        for cluster in sorted(self.clusters_with_lost_jobs):
            done = run_client("squeue", "--all", "--array", "--noheader", "--format=%i", name, cluster=cluster)
            numbers = filter(str.isdigit, done.stdout.split())
            if strays := [number for number in numbers if number not in self._state.queued]:
                done = run_client("scancel", *strays, cluster=cluster)
            if done.returncode and is_outage(done.stderr):
                return one_line(done.stderr)
        self._must_cancel_strays = False
        return None

    def _catch_error(self, job_info: Any, report: str) -> None:
        if job_info.job in self._attempts:
            self._attempts[job_info.job].report = report
        else:  # of a job array
            self._report_error(job_info, report)

    def _pause(self, notice: str) -> None:
        self._state.notify(notice)
        self._state.ended.wait(self._state.poll_seconds)

    def _refuse(self, job: Any, message: str) -> None:
        sentence = f"its submission was refused: {message}; {cure_for(message)}."
        self._state.refuse(job, sentence)
        if not self._outage.has_worked and len(self._state.refusals) >= MAX_FIRST_REFUSALS:
            self._state.abort(f"SLURM has refused every job: {message}; {cure_for(message)}.")


def tolerant_validation(validate: Callable[[str, Any], str]) -> Callable[[str, Any], str]:
    """Wrap the plug-in's check of an account. It asks once, and leaves the matter to sbatch where it cannot ask."""

    @functools.cache
    def validated(account: str, plug_in_logger: Any) -> str:
        try:
            return validate(account, plug_in_logger)
        except Exception as error:
            if "appears to be invalid" in str(error):
                raise
            logger.debug("cannot list the accounts: %s", error)
            return account

    return validated
