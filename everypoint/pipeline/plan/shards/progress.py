"""Counts the finished clips of a run. The driver reads the journals, so this works wherever the jobs run."""

import logging
import threading
import time
from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple

from everypoint.base.artifacts.journal import read_records
from everypoint.base.artifacts.runs import events
from everypoint.base.host.progress import LOG_SECONDS
from everypoint.dataset.layout import UNFINISHED
from everypoint.pipeline.plan.display.job_record import add_to_record
from everypoint.pipeline.plan.display.view import roughly

POLL_SECONDS = 2.0  # for a live terminal; a log gets one line per minute

logger = logging.getLogger("snakemake.logging")  # the driver's log, at the level of information


class WatchedJob(NamedTuple):
    """The files of a job, and the names of the clips that it has to do."""

    journal: Path
    marker: Path
    names: set[str]


class ClipCounter:
    """The progress of some jobs. ``total`` also counts the clips that were up to date before."""

    def __init__(self, jobs: list[WatchedJob], total: int) -> None:
        self._jobs, self._total = jobs, total
        self._offsets: dict[Path, int] = {}
        self._first: tuple[float, int] | None = None  # time and count when clips first ended, after the wait in a queue
        self._stopped = threading.Event()
        self._at_start = self._count()

    def _count(self) -> int:
        self._jobs = [job for job in self._jobs if job.names and not self._read(job)]
        return self._total - sum(len(job.names) for job in self._jobs)

    def _read(self, job: WatchedJob) -> bool:
        """Remove the newly journaled clips from ``job.names``, and return whether the job has ended."""
        # If no new record is found, the next call reads from the start, because the job may have replaced the file.
        offset = self._offsets.pop(job.journal, 0)
        for record in read_records(job.journal, offset, verify=False):
            self._offsets[job.journal] = record.end
            if record.header["status"] != UNFINISHED and record.header["name"] in job.names:
                job.names.remove(record.header["name"])
        return job.marker.exists()

    def state(self, now: float) -> dict[str, float | None]:
        """The numbers of clips ``done`` and in ``total``, and the seconds ``left``; None until that is known."""
        done, left = self._count(), None
        if self._first is None and done > self._at_start:
            self._first = now, done
        if self._first and done > self._first[1]:
            left = (self._total - done) * (now - self._first[0]) / (done - self._first[1])
        return {"done": done, "total": self._total, "left": left}

    def start(self, results: Path) -> None:
        """Tell the progress from a thread, until :meth:`stop`. The driver's record in ``results`` gets it too."""
        threading.Thread(target=self._watch, args=[results.absolute()], name="clip counter", daemon=True).start()

    def stop(self) -> None:
        """End the thread."""
        self._stopped.set()

    def _watch(self, results: Path) -> None:
        recorded = None
        while not self._stopped.is_set():
            state = self.state(time.monotonic())
            if state["done"] != recorded:
                recorded = state["done"]
                add_to_record(results, {"clips": progress_line(state)})
            if events.wanted():
                events.tell("clips", **state)
            else:
                logger.info(progress_line(state))  # Snakemake would not fill in arguments
            self._stopped.wait(POLL_SECONDS if events.wanted() else LOG_SECONDS)


def progress_line(state: Mapping[str, float | None]) -> str:
    """``1,200 of 5,000 clips done, about 17 min left``."""
    left = f", about {roughly(state['left'])} left" if state["left"] else ""
    return f"{state['done']:,} of {state['total']:,} clips done{left}"
