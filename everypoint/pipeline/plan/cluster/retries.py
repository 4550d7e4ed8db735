"""Decides which failed jobs Snakemake tries again, in ``JobScheduler._handle_error``.

Snakemake retries every failure, here with more time and memory, and deletes the log of the try before. But a bad input
or a refused request fails again, and each try waits in the queue. A job with an unusable GPU gets another node.
"""

import contextlib
import glob
import logging
import math
import re
from pathlib import Path
from typing import Any

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.runs.result import final_failure_path
from everypoint.errors import ResourceError
from everypoint.pipeline.jobs import slurm
from everypoint.pipeline.jobs.device import is_fault_of_node
from everypoint.pipeline.plan.cluster.messages import one_line, refusal_in, with_start_cure
from everypoint.pipeline.plan.cluster.partitions import partitions_of_run
from everypoint.pipeline.plan.cluster.resource_settings import MORE_MEMORY, memory_cure, time_cure
from everypoint.pipeline.plan.display.job_logs import record_cause, recorded_cause, text_of
from everypoint.pipeline.plan.rule_names import rule_of

SLURM_STATE = re.compile(r"SLURM-job '(?P<number>[^']+)' failed.*SLURM status is: '(?P<state>\w+)'")
CAUSES = {  # of the states that explain more than a killed job can note itself
    "TIMEOUT": "SLURM ended job {number} at its time limit; {time}.",
    "OUT_OF_MEMORY": "SLURM ended job {number} because it exceeded its memory; {memory}.",
}
SLURM_ERROR = re.compile(r"^.*(?:\b(?:error|fatal):|not found|No such file|No module named|\wError: ).*", re.MULTILINE)

logger = logging.getLogger(__name__)


class RetryPolicy:
    """Wraps the scheduler's handling of failed jobs. With ``only_ours``, those of other rules are left to it."""

    def __init__(self, scheduler: Any, *, only_ours: bool = False) -> None:
        self._only_ours = only_ours
        self._settings, self._partitions = scheduler.workflow.resource_settings, partitions_of_run()
        self._handle_error, self._report_error = scheduler._handle_error, scheduler._executor.report_job_error
        self._reports: dict[Any, tuple[str, list[str]]] = {}  # by failed job: the executor's message and SLURM's log
        self._crowded_out: set[Any] = set()  # members of bundles, for whose failure their node is not to blame
        self._session: Any = getattr(scheduler._executor, "session", None)  # only that for SLURM has one
        scheduler._handle_error, scheduler._executor.report_job_error = self._handle, self._report

    def _report(self, job_info: Any, msg: str | None = None, **options: Any) -> None:
        self._reports[job_info.job] = msg or "", list(filter(None, options.get("aux_logs", ())))
        if getattr(job_info, "is_crowded_out", False):
            self._crowded_out.add(job_info.job)
        self._report_error(job_info, msg, **options)

    def _handle(self, job: Any, **options: Any) -> None:
        """Prepare a failed job or group for Snakemake's own error handler, and then call that handler.

        A job that SLURM has refused, or that has marked its failure as final, is not retried. Before a retry, the logs
        are copied. After the last try, the executor's message is recorded as the cause.
        """
        members = list(job) if job.is_group() else [job]
        if self._only_ours and not any(map(rule_of, members)):
            self._handle_error(job, **options)
            return
        logs = {Path(member.log[0]): member for member in members if member.log}
        ours = {log: member for log, member in logs.items() if rule_of(member)}
        final_markers = [marker for marker in map(final_failure_path, logs) if marker.exists()]
        for marker in final_markers:
            marker.unlink()
        message, slurm_logs = self._reports.pop(job, ("", []))
        refusal = self._session and self._session.state.refusals.get(job)
        may_blame_node = self._session and job not in self._crowded_out
        self._crowded_out.discard(job)
        gpu_faults = [log for log in logs if may_blame_node and is_fault_of_node(recorded_cause(log))]
        for log in gpu_faults:
            self._avoid_node(log)
        is_final = final_markers and not gpu_faults  # the job cannot know that there are other nodes
        if refusal or is_final:
            job.attempt = job.restart_times + 1  # Snakemake then sees no retries left
            record_cause(ours, refusal)
        elif job.attempt <= job.restart_times:
            for log in logs:
                keep_log(log, job.attempt)
        elif message:
            record_cause(ours, self._last_cause(ours, message, slurm_logs))
        self._handle_error(job, **options)

    def _last_cause(self, jobs_by_log: dict[Path, Any], message: str, slurm_logs: list[str]) -> str | None:
        """Why the last try has failed, with advice that names the settings in force."""
        jobs, partitions = list(jobs_by_log.values()), self._partitions
        recorded = next(filter(None, map(recorded_cause, jobs_by_log)), "")
        limit = partitions.longest_minutes(dict(jobs[0].resources.items())) if partitions and jobs else math.inf
        cures = {"memory": memory_cure(jobs, self._settings), "time": time_cure(jobs, self._settings, limit)}
        if cause := _cause(message, slurm_logs, cures, has_record=bool(recorded)):
            return cause
        advised = recorded.replace(MORE_MEMORY, cures["memory"])  # the job cannot know what has decided its request
        return advised if advised != recorded else None

    def _avoid_node(self, log: Path) -> None:
        """Keep later GPU jobs off the node of the job with this log."""
        node, bad_nodes = slurm.node_in(text_of(log)), self._session.state.bad_gpu_nodes
        if node and node not in bad_nodes:
            bad_nodes.add(node)
            logger.warning(
                "Jobs that need a GPU avoid the node %s, where one has failed: %s", node, recorded_cause(log)
            )


def keep_log(log: Path, attempt: int) -> None:
    """Copy the log of a failed try to ``NAME.try1.log``. The first try also removes those of earlier runs."""
    with contextlib.suppress(OSError, ResourceError):  # the job never started, or the disk is full
        for old in log.parent.glob(f"{glob.escape(log.stem)}.try*.log") if attempt == 1 else ():
            old.unlink()
        atomic.write_bytes(log.with_suffix(f".try{attempt}.log"), log.read_bytes())


def _cause(message: str, slurm_logs: list[str], cures: dict[str, str], *, has_record: bool) -> str | None:
    """Why the executor has given up a job or a group; None if the job's own record explains it better."""
    ended = SLURM_STATE.search(message)
    if ended and ended["state"] in CAUSES:
        return CAUSES[ended["state"]].format(**ended.groupdict(), **cures)
    if has_record:
        return None
    if not ended:
        return refusal_in(message)
    what = f"SLURM job {ended['number']} ended as {ended['state']}"
    if not (output := "".join(map(text_of, slurm_logs)).strip()):
        cure = f"; the nodes must be able to write to {Path.cwd()}" if ended["state"] == "FAILED" else ""
        return f"{what} and wrote no log{cure}."
    errors = SLURM_ERROR.findall(output)[:3] or output.splitlines()[-1:]
    why = with_start_cure(one_line("\n".join(errors)), output)
    return f"{what}: {why}; see {slurm_logs[0]}."
