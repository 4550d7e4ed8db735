"""Decides which failed jobs Snakemake tries again, in ``JobScheduler._handle_error``.

Snakemake retries every failure, here with more time and memory, and deletes the log of the try before. But a bad input
or an unusable GPU fails again, and each try waits in the queue.
"""

from __future__ import annotations

import contextlib
import glob
import re
from pathlib import Path
from typing import Any

from everypoint.artifacts import atomic
from everypoint.artifacts.result import final_failure_path, record_path
from everypoint.errors import ResourceError
from everypoint.plan.rule_names import rule_of

SLURM_STATE = re.compile(r"SLURM-job '(?P<number>[^']+)' failed.*SLURM status is: '(?P<state>\w+)'")
CAUSES = {  # of the states that explain more than a killed job can note itself
    "TIMEOUT": "SLURM ended job {number} at its time limit; lower jobs.speed, or add a partition with a longer limit.",
    "OUT_OF_MEMORY": "SLURM ended job {number} because it exceeded its memory; raise jobs.memory.",
}


class RetryPolicy:
    """Wraps the scheduler's handling of failed jobs."""

    def __init__(self, scheduler: Any) -> None:
        self._handle_error, self._report_error = scheduler._handle_error, scheduler._executor.report_job_error
        self._messages: dict[Any, str] = {}  # of the executor, by failed job
        scheduler._handle_error, scheduler._executor.report_job_error = self._handle, self._report

    def _report(self, job_info: Any, msg: str | None = None, **options: Any) -> None:
        self._messages[job_info.job] = msg or ""
        self._report_error(job_info, msg, **options)

    def _handle(self, job: Any, **options: Any) -> None:
        """Prepare a failed job or group for Snakemake's own error handler, and then call that handler.

        A job that has marked its failure as final is not retried. Before a retry, the logs are copied. After the last
        try, the executor's message is recorded as the cause.
        """
        members = list(job) if job.is_group() else [job]
        logs = {Path(member.log[0]): member for member in members if member.log}
        final_markers = [marker for marker in map(final_failure_path, logs) if marker.exists()]
        for marker in final_markers:
            marker.unlink()
        message = self._messages.pop(job, "")
        if final_markers:
            job.attempt = job.restart_times + 1  # Snakemake then sees no retries left
        elif job.attempt <= job.restart_times:
            for log in logs:
                keep_log(log, job.attempt)
        elif message and (ours := {log: member for log, member in logs.items() if rule_of(member)}):
            _record_cause(ours, message)
        self._handle_error(job, **options)


def keep_log(log: Path, attempt: int) -> None:
    """Copy the log of a failed try to ``NAME.try1.log``. The first try also removes those of earlier runs."""
    with contextlib.suppress(OSError, ResourceError):  # the job never started, or the disk is full
        for old in log.parent.glob(f"{glob.escape(log.stem)}.try*.log") if attempt == 1 else ():
            old.unlink()
        atomic.write_bytes(log.with_suffix(f".try{attempt}.log"), log.read_bytes())


def _record_cause(jobs_by_log: dict[Path, Any], message: str) -> None:
    """Record why the executor has given up a job or a group, unless the job's own record explains it better."""
    logs_with_record = [log for log in jobs_by_log if record_path(log).exists()]
    was_submitted = "sbatch" not in message and "submission failed" not in message
    ended = SLURM_STATE.search(message)
    if ended and ended["state"] in CAUSES:
        sentence = CAUSES[ended["state"]].format(**ended.groupdict())
    elif logs_with_record and was_submitted:  # it has run, so its record is not that of an earlier run
        return
    elif ended:
        sentence = f"SLURM job {ended['number']} ended as {ended['state']}; see its log in .snakemake/slurm_logs."
    else:
        refusals = re.findall(r"sbatch: error: (.+?)'?\.?$", message, re.MULTILINE)
        sentence = f"sbatch refused it: {'; '.join(refusals)}." if refusals else " ".join(message.split())[:300]
    log = (logs_with_record or list(jobs_by_log))[0]  # in a group: the job that has failed, or else the first
    record = {"rule": rule_of(jobs_by_log[log]), "sentence": sentence, "log": str(log)}
    with contextlib.suppress(ResourceError):
        atomic.write_json(record_path(log), record)
