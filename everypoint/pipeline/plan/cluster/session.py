"""Attaches our submitter and monitor to the plug-in's executor, and ends a run without leaving jobs behind."""

import logging
import time
from typing import Any

from everypoint.base.artifacts.runs import events
from everypoint.pipeline.plan.cluster.clients import run_client
from everypoint.pipeline.plan.cluster.messages import one_line
from everypoint.pipeline.plan.cluster.monitor import Monitor
from everypoint.pipeline.plan.cluster.state import RunState
from everypoint.pipeline.plan.cluster.submitter import Submitter

USUAL_AGE_SECONDS = 300  # the default of MinJobAge in slurm.conf
MAX_PAUSE_SECONDS = 180
PAUSE_SHARE = 0.1  # of the time since the last submission

logger = logging.getLogger(__name__)


class Session:
    """The driver's dealings with SLURM during one run.

    Args:
        executor: that of the plug-in. Some of its methods are replaced.
        min_job_age: the seconds for which SLURM remembers a job that has ended, if known.
    """

    def __init__(self, executor: Any, min_job_age: float | None) -> None:
        self.state = RunState(executor)
        self.submitter, self.monitor = Submitter(executor, self.state), Monitor(executor, self.state)
        self._executor = executor
        self._longest_pause = min((min_job_age or USUAL_AGE_SECONDS) / 3, MAX_PAUSE_SECONDS)
        self._last_submission = time.monotonic()
        self._report_submission, self._shutdown = executor.report_job_submission, executor.shutdown
        executor.report_job_submission, executor.sleep = self._note_submission, self._sleep
        executor.shutdown = executor.cancel = self.close

    def pause_seconds(self) -> float:
        """The time until the next poll. It grows while jobs run for long, but ends before SLURM can forget one."""
        wanted = PAUSE_SHARE * (time.monotonic() - self._last_submission)
        return min(max(wanted, self.state.poll_seconds), self._longest_pause)

    async def _sleep(self) -> None:
        if self.state.ended.wait(self.pause_seconds()):  # this thread's event loop has no other task
            self._executor.wait = False

    def _note_submission(self, job_info: Any, **options: Any) -> None:
        number, job = job_info.external_jobid, job_info.job
        self.state.queued[number], self._last_submission = job, time.monotonic()
        events.tell("submitted", logs=list(map(str, job.log)), number=number, cluster=self.state.cluster_of(number))
        self._report_submission(job_info, **options)

    def close(self) -> None:
        """Stop submitting and polling, and cancel the jobs that have not ended.

        The plug-in cancels none after an error, and after Ctrl-C misses those that it is submitting or polling.
        """
        if self._executor.workflow.remote_execution_settings.immediate_submit:  # its jobs are meant to outlive it
            self._shutdown()
            return
        self.state.ended.set()
        self._shutdown()
        for cluster, numbers in self.state.by_cluster(list(self.state.queued)).items():
            self._cancel(cluster, *numbers)
        for cluster in sorted(self.submitter.clusters_with_lost_jobs):
            self._cancel(cluster, f"--name={self._executor.run_uuid}")

    def _cancel(self, cluster: str, *jobs: str) -> None:
        if (cancelled := run_client("scancel", *jobs, cluster=cluster)).returncode:
            cure = f"run `scancel {f'--clusters={cluster} ' if cluster else ''}--name={self._executor.run_uuid}`"
            logger.error("Jobs may be left in the queue: %s; %s.", one_line(cancelled.stderr), cure)
