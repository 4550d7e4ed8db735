"""Computes in a second thread what the caller will probably need next."""

import operator
from collections.abc import Callable, Hashable

from everypoint.base.host.threads import TaskGroup, thread_count


class ReadAhead[Result]:
    """At most one job in the background. Its loops show no progress, and end at their next item if it is cancelled."""

    def __init__(self) -> None:
        self._key: Hashable = None
        self._job: TaskGroup[Callable[[], Result], Result] | None = None

    def start(self, key: Hashable, work: Callable[[], Result]) -> None:
        """Begin to compute the result for a key, in place of any other."""
        self.cancel()
        self._key, self._job = key, TaskGroup(operator.call, max(2, thread_count()))
        self._job.submit(work)

    def take(self, key: Hashable, work: Callable[[], Result]) -> Result:
        """The result for a key: that of the job, or else of the ``work``, which never runs beside a job."""
        try:
            if self._job is not None and self._key == key:
                return self._job.next_result()
        finally:
            self.cancel()
        return work()

    def cancel(self) -> None:
        """End the job, and drop its result or error."""
        if self._job is not None:
            self._job.close()
            self._job = None
