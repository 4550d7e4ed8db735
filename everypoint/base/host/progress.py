"""Progress of long loops: a bar in a terminal, one line per minute in a log."""

from __future__ import annotations

import logging
import math
import sys
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import CancelledError
from contextlib import contextmanager
from contextvars import ContextVar
from types import TracebackType
from typing import Any

LOG_SECONDS = 60.0
saved = threading.Event()  # set by a checkpoint, from which another process could continue
listeners: list[Callable[[float], None]] = []  # are called with the finished share of a loop, 0 to 1
preparation_listeners: list[Callable[[float], None]] = []  # the same for a loop that fills no share of the whole


_share: ContextVar[tuple[float, float]] = ContextVar("share", default=(0.0, 1.0))  # of the whole that a loop fills
_cancelled: ContextVar[tuple[threading.Event, ...]] = ContextVar("cancelled", default=())  # see `in_background`


def tell(done: int, total: int) -> None:
    """Tell the listeners how far a loop is; what was finished before it started does not count."""
    if events := _cancelled.get():
        if any(cancelled.is_set() for cancelled in events):
            raise CancelledError
        return
    first, last = _share.get()
    for listener in listeners:
        listener(first + (last - first) * done / max(total, 1))
    for listener in preparation_listeners if first == last else ():
        listener(done / max(total, 1))


@contextmanager
def within(first: float, last: float) -> Iterator[None]:
    """Loops in this context fill the whole from one share to another, 0 to 1. Without it each fills all of it.

    >>> listeners.append(print)
    >>> with within(0.5, 1.0):
    ...     tell(1, 2)
    0.75
    >>> listeners.clear()
    """
    start, end = _share.get()
    token = _share.set((start + first * (end - start), start + last * (end - start)))
    try:
        yield
    finally:
        _share.reset(token)


@contextmanager
def in_background(cancelled: threading.Event) -> Iterator[None]:
    """Loops in this context have no bar and no listeners. They raise ``CancelledError`` once the event is set."""
    token = _cancelled.set((*_cancelled.get(), cancelled))
    try:
        yield
    finally:
        _cancelled.reset(token)


class Progress:
    """Count the finished items of a loop and estimate the remaining time.

    In a terminal it draws a tqdm bar on stderr. Otherwise it logs a line at most every ``LOG_SECONDS`` seconds, and one
    at the end. Items that were finished before (``skipped``) do not affect the estimate.

    Args:
        total: number of items.
        label: what the loop does, with the name of the video if there is one.
        unit: what an item is, in the plural.
        skipped: number of items finished before this run.
        max_seconds: after which the loop ends, even if items are left.
        clock: returns seconds that never decrease; tests replace it.
    """

    def __init__(
        self,
        total: int,
        label: str,
        *,
        unit: str = "items",
        skipped: int = 0,
        logger: logging.Logger | None = None,
        max_seconds: float = math.inf,
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        self.total, self.done, self._skipped = total, skipped, skipped
        self._label, self._unit, self._max_seconds, self._clock = label, unit, max_seconds, clock
        self._logger = logger or logging.getLogger(__name__)
        self._started = self._last_logged = clock()
        self._bar: Any = None
        if sys.stderr.isatty() and not _cancelled.get():
            from tqdm import tqdm

            self._bar = tqdm(total=total, initial=skipped, desc=label, unit=f" {unit}")

    def advance(self, count: int = 1) -> None:
        """Count ``count`` more finished items."""
        self.done += count
        tell(self.done - self._skipped, self.total - self._skipped)
        if self._bar is not None:
            self._bar.update(count)
        elif self._clock() - self._last_logged >= LOG_SECONDS:
            self._last_logged = self._clock()
            self._logger.info("%s", self.line())

    def skip(self, count: int) -> None:
        """Count ``count`` more items that were finished before this run."""
        if count:
            self._skipped += count
            self.advance(count)

    @contextmanager
    def item(self) -> Iterator[None]:
        """One item, done at the end of this context. Loops in it tell how far the item is."""
        fresh, whole = self.done - self._skipped, self.total - self._skipped
        with within(fresh / whole, (fresh + 1) / whole):
            yield
        self.advance()

    def line(self) -> str:
        """One line with the finished and total items, and the elapsed and remaining time. ``status`` parses it."""
        elapsed = self._clock() - self._started
        fresh = self.done - self._skipped
        left = min(elapsed / max(fresh, 1) * (self.total - self.done), max(self._max_seconds - elapsed, 0))
        rest = duration(left) if fresh else "unknown"
        share = 100 * self.done // max(self.total, 1)
        return f"{self._label}: {self.done} of {self.total} {self._unit} ({share} %), {duration(elapsed)}, {rest} left"

    def __enter__(self) -> Progress:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        if self._bar is not None:
            self._bar.close()
        elif kind is None and not (_cancelled.get() and sys.stderr.isatty()):  # a line would break the bars
            spent = duration(self._clock() - self._started)
            self._logger.info("%s: %d %s in %s", self._label, self.done, self._unit, spent)


def counted(items: Sequence[Any], label: str, unit: str, logger: logging.Logger) -> Iterator[Any]:
    """The items of a loop whose :class:`Progress` is shown."""
    with Progress(len(items), label, unit=unit, logger=logger) as progress:
        for item in items:
            yield item
            progress.advance()


def amount(number: float) -> str:
    """Bytes for people: ``423 MB``."""
    for unit, size in (("TB", 1e12), ("GB", 1e9)):
        if number >= size:
            return f"{number / size:.3g} {unit}"
    return f"{number / 1e6:.1f} MB" if number < 9.95e6 else f"{number / 1e6:.0f} MB"


def duration(seconds: float) -> str:
    """A duration as a short text.

    >>> duration(7), duration(200), duration(7500)
    ('7 s', '3 min 20 s', '2 h 05 min')
    """
    whole = round(seconds)
    if whole < 60:
        return f"{whole} s"
    if whole < 3600:
        return f"{whole // 60} min {whole % 60:02d} s"
    return f"{whole // 3600} h {whole % 3600 // 60:02d} min"
