"""Computes in a second thread what the caller will probably need next."""

from __future__ import annotations

import threading
from collections.abc import Callable, Hashable
from concurrent.futures import Future, ThreadPoolExecutor, wait
from typing import Generic, TypeVar

from everypoint.base.host import progress

Result = TypeVar("Result")


class ReadAhead(Generic[Result]):
    """At most one job in the background. Its loops show no progress, and end at their next item if it is cancelled."""

    def __init__(self) -> None:
        self._key: Hashable = None
        self._job: Future[Result] | None = None
        self._cancelled = threading.Event()

    def start(self, key: Hashable, work: Callable[[], Result]) -> None:
        """Begin to compute the result for a key, in place of any other."""
        self.cancel()
        self._key, self._cancelled = key, threading.Event()
        pool = ThreadPoolExecutor(1, "read-ahead")
        self._job = pool.submit(progress.in_background(self._cancelled)(work))
        pool.shutdown(wait=False)

    def take(self, key: Hashable, work: Callable[[], Result]) -> Result:
        """The result for a key: that of the job, or else of the ``work``, which never runs beside a job."""
        try:
            if self._job is not None and self._key == key:
                return self._job.result()
        finally:
            self.cancel()
        return work()

    def cancel(self) -> None:
        """End the job, and drop its result or error."""
        if self._job is not None:
            self._cancelled.set()
            wait([self._job])
            self._job = None
