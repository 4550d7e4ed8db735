"""The training time of a fit. It leaves out compiling, which only the first fit on a machine needs."""

import contextlib
import logging
import math
import sys
import time
from collections.abc import Iterator

from numba.core import event

NOTABLE_SECONDS = 0.05  # of compiling, from which the log mentions it

logger = logging.getLogger(__name__)


class TrainingClock:
    """Counts seconds, except those in :meth:`paused` and those in which numba or torch compile."""

    def __init__(self) -> None:
        self._numba = event.TimingListener()  # its compiler's lock is also held while cached code is loaded
        self._origin = math.inf  # the reading at which the training time was 0

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        """The block in which the clock is used. At its end, the log gets the time of compiling."""
        before = self._compile_seconds()
        try:
            with event.install_listener("numba:compiler_lock", self._numba):
                yield
        finally:
            if (seconds := self._compile_seconds() - before) >= NOTABLE_SECONDS:
                logger.info("compiling during the fit took %.1f s, which is no training time", seconds)

    def start(self, seconds: float) -> None:
        """Go on from this training time. A clock that is already ahead is not set back."""
        self._origin = min(self._origin, self._reading() - seconds)

    def seconds(self) -> float:
        """The training time so far."""
        return self._reading() - self._origin

    @contextlib.contextmanager
    def paused(self) -> Iterator[None]:
        """A block whose time does not count."""
        before = self._reading()
        yield
        self._origin += self._reading() - before

    def _reading(self) -> float:
        return time.monotonic() - self._compile_seconds()

    def _compile_seconds(self) -> float:
        dynamo = sys.modules.get("torch._dynamo.utils")  # slow to import, and a plain step does without it
        of_torch = dynamo.calculate_time_spent()["total_wall_time"] if dynamo else 0.0
        return of_torch + (self._numba.duration if self._numba.done else 0.0)
