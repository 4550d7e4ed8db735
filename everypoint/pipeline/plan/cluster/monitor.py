"""Asks SLURM for the states of the driver's jobs, in place of the plug-in's query.

The plug-in alone hides why a query fails, and then forgets all jobs. It waits for ever for a job that SLURM has
forgotten, that can never start, or whose state is sacct's ``CANCELLED by USER``.
"""

import re
import shlex
import time
from collections.abc import AsyncIterator
from subprocess import CompletedProcess
from typing import Any, NamedTuple

from everypoint.base.artifacts.runs import events
from everypoint.pipeline.plan.cluster.clients import Outage, run_client
from everypoint.pipeline.plan.cluster.messages import FAILED_LAUNCH, NEVER_STARTS, cure_for, is_outage, one_line
from everypoint.pipeline.plan.cluster.state import RunState

SQUEUE_OPTIONS = ("--all", "--array")  # hidden partitions too, and each task of an array in its own row
FORMAT = "%i|%T|%r|%P"  # the number of a job, and the fields of a Row
BLOCKED_SECONDS = 15  # for which a reason must last before its job is given up
ACCOUNTING_SECONDS = 300  # until sacct must know a job


class Row(NamedTuple):
    """What SLURM reports about one job."""

    state: str
    reason: str = ""
    partitions: str = ""


class Monitor:
    """Wraps the executor's ``check_active_jobs``, and answers its queries."""

    def __init__(self, executor: Any, state: RunState) -> None:
        self._state, self._outage, self._run_name = state, Outage(), executor.run_uuid
        self._check = executor.check_active_jobs
        self._active: dict[str, Any] = {}  # the jobs of the current poll, by number
        self._since: dict[str, tuple[Row | None, float]] = {}  # each job's last row, and when it first appeared
        executor.check_active_jobs = self.check_active_jobs

    async def check_active_jobs(self, active_jobs: list[Any]) -> AsyncIterator[Any]:
        """Report the jobs that have ended to Snakemake, and yield the others."""
        self._active = {active.external_jobid: active.job for active in active_jobs}
        remaining = [active async for active in self._check(active_jobs) if active.job not in self._state.refusals]
        for number in self._active.keys() - {active.external_jobid for active in remaining}:
            self._state.queued.pop(number, None)
            self._since.pop(number, None)
        for active in remaining:
            yield active

    async def query(self, command: str, _: object) -> tuple[dict[str, str], float]:
        """The states of the active jobs by number, and the seconds that it took. A job without one stays active."""
        started = time.monotonic()
        program, *options = shlex.split(command.replace("%i|%T", FORMAT))
        tables = self._squeue(*options) if program == "squeue" else [run_client(program, *options)]
        if failed := next((table for table in tables if table.returncode), None):
            self._note_failure(program, one_line(failed.stderr))
            return {}, 0.0
        self._outage.end()
        rows = _rows_in(tables)
        if program == "sacct" and any(row.state == "PENDING" for row in rows.values()):  # only squeue knows why
            pending = ["--states=PENDING", "--noheader", f"--format={FORMAT}", f"--name={self._run_name}"]
            rows |= _rows_in(self._squeue(*pending))
        states = {number: self._state_of(number, rows.get(number), program) for number in self._active}
        return states, time.monotonic() - started

    def _squeue(self, *options: str) -> list[CompletedProcess[str]]:
        """Ask each cluster that has active jobs. The plug-in's sacct asks all clusters at once."""
        clusters = self._state.by_cluster(self._active)
        return [run_client("squeue", *options, *SQUEUE_OPTIONS, cluster=cluster) for cluster in clusters]

    def _note_failure(self, program: str, message: str) -> None:
        if self._outage.seconds_left(message) > 0:
            self._state.notify(f"SLURM does not answer ({program}): {message}. Its jobs will be checked again.")
        else:
            cure = cure_for(message, f"make `{program}` work, or change slurm-status-command in the profile")
            self._state.abort(f"{program} keeps failing: {message}; {cure}.")

    def _state_of(self, number: str, row: Row | None, program: str) -> str:
        """The state that the plug-in should act on.

        A job that can never start is cancelled and reported here. It stays PENDING for the plug-in, which would
        otherwise report it again, and :meth:`check_active_jobs` drops it.
        """
        job, cluster = self._active[number], self._state.cluster_of(number)
        if number not in self._since or self._since[number][0] != row:
            self._since[number] = row, time.monotonic()
            events.tell("queue", logs=list(map(str, job.log)), **(row or Row(""))._asdict())
        seconds = time.monotonic() - self._since[number][1]
        if row is None:
            if program == "sacct" and seconds < ACCOUNTING_SECONDS:
                self._state.notify(f"{program} does not list all jobs yet.")
                return "PENDING"
            return _state_of_unlisted(number, cluster)
        if row.state != "PENDING":
            return row.state
        if FAILED_LAUNCH.search(row.reason) and _cancel(number, cluster):
            self._state.notify(f"SLURM could not start job {number} ({row.reason}).")
            return "FAILED"
        # With several partitions, the reason may apply to only one of them.
        is_blocked = NEVER_STARTS.search(row.reason) and "," not in row.partitions and seconds >= BLOCKED_SECONDS
        if is_blocked and _cancel(number, cluster):
            self._state.refuse(job, f"SLURM would never start job {number}: {row.reason}; {cure_for(row.reason)}.")
        elif row.reason != "None":  # which means that the scheduler has not looked at it yet
            self._state.notify(f"Jobs are waiting in SLURM's queue ({row.reason or 'see squeue'}).")
        return row.state


def _rows_in(tables: list[CompletedProcess[str]]) -> dict[str, Row]:
    lines = (line.strip().split("|") for table in tables for line in table.stdout.splitlines() if "|" in line)
    return {number: Row(state.partition(" ")[0], *rest[:2]) for number, state, *rest in lines}


def _cancel(number: str, cluster: str) -> bool:
    return run_client("scancel", number, cluster=cluster).returncode == 0


def _state_of_unlisted(number: str, cluster: str) -> str:
    """Ask the controller, since a site's squeue may filter or lag. Snakemake judges an UNKNOWN job by its files."""
    shown = run_client("scontrol", "show", "job", number, cluster=cluster)
    if state := re.search(r"\bJobState=(\w+)", shown.stdout):
        return state[1]
    return "PENDING" if is_outage(shown.stderr) else "UNKNOWN"
