"""What the threads of a driver know about its jobs, and how they report to Snakemake and to the user."""

import logging
import math
import threading
import time
from collections.abc import Iterable
from types import SimpleNamespace
from typing import Any

from everypoint.base.artifacts.runs import events

NOTICE_SECONDS = 600  # between equal lines in the driver's log

logger = logging.getLogger(__name__)


class RunState:
    """The jobs of one run in SLURM's queue, the refused ones, and the nodes to avoid."""

    def __init__(self, executor: Any) -> None:
        self._executor = executor
        self._noticed: dict[str, float] = {}  # when each notice was last logged
        self.poll_seconds: float = executor.workflow.executor_settings.init_seconds_before_status_checks
        self.queued: dict[str, Any] = {}  # the jobs that have not ended, by SLURM's number
        self.clusters: dict[str, str] = {}  # by number: where each job has gone; empty for the default cluster
        self.refusals: dict[Any, str] = {}  # by job: why it cannot start, however often it is tried
        self.bad_gpu_nodes: set[str] = set()
        self.ended = threading.Event()

    def by_cluster(self, numbers: Iterable[str]) -> dict[str, list[str]]:
        """The numbers of jobs, grouped by their clusters. Each cluster knows only its own jobs."""
        groups: dict[str, list[str]] = {}
        for number in numbers:
            groups.setdefault(self.cluster_of(number), []).append(number)
        return groups

    def cluster_of(self, number: str) -> str:
        """The cluster of a job, or of a task such as ``12_3``; empty for the default one."""
        return self.clusters.get(number.partition("_")[0], "")

    def notify(self, sentence: str) -> None:
        """Tell why the driver waits, unless the same sentence was logged a short while ago."""
        if time.monotonic() >= self._noticed.get(sentence, -math.inf) + NOTICE_SECONDS:
            self._noticed[sentence] = time.monotonic()
            self._executor.logger.warning(sentence)

    def refuse(self, job: Any, sentence: str) -> None:
        """Fail a job for good. The other jobs continue."""
        self.refusals[job] = sentence
        self._executor.report_job_error(SimpleNamespace(job=job, external_jobid=None), msg=f"{sentence} ")

    def abort(self, sentence: str) -> None:
        """End the whole run. Snakemake then shuts the executor down, which cancels the jobs."""
        from snakemake.exceptions import WorkflowError

        if not self.ended.is_set():
            self.ended.set()
            logger.error("The run was stopped, because %s", sentence)
            events.tell("aborted", text=sentence)
            self._executor.workflow.scheduler.executor_error_callback(WorkflowError(sentence))
