"""Sends the positions to another program, as one line of JSON per tracked frame."""

import json
import logging
import threading
from collections import deque
from collections.abc import Callable

from everypoint.base.host.system import write_all
from everypoint.interfaces.viewer.live.base import Frame
from everypoint.stream import Positions

BACKLOG_BYTES = 2**16  # of lines that wait for a slow reader, besides those in the system's pipe
EVERY_FRAME_BACKLOG_BYTES = 2**28  # if all lines matter more than their age

logger = logging.getLogger(__name__)


def line_of(frame: Frame, found: Positions, names: list[str], problem: str) -> bytes:
    """The line of one frame; see docs/live.md."""
    rows = zip(names, found.xy.tolist(), found.visible.tolist(), found.confidence.tolist(), strict=True)
    points = [
        {"id": name, "x": round(x, 2), "y": round(y, 2), "visible": visible, "confidence": round(confidence, 3)}
        for name, (x, y), visible, confidence in rows
    ]
    height, width = frame.image.shape[:2]
    data = {"frame": frame.number, "time": round(frame.seconds, 6), "width": width, "height": height}
    return json.dumps(data | {"problem": problem or None, "points": points}, separators=(",", ":")).encode() + b"\n"


class LineWriter:
    """Writes lines to a file descriptor in a thread of its own, and drops the oldest beyond ``backlog`` bytes."""

    def __init__(self, descriptor: int, backlog: int = BACKLOG_BYTES) -> None:
        self._descriptor, self._backlog = descriptor, backlog
        self._lines: deque[bytes] = deque()
        self._bytes = 0
        self._is_closed = self._has_dropped = False
        self._changed = threading.Condition()

    def start(self, on_error: Callable[[OSError], object]) -> None:
        """Begin to write. If that fails, as when the reader has ended, the thread calls ``on_error`` and ends."""
        self._thread = threading.Thread(target=self._write, args=[on_error], daemon=True)
        self._thread.start()

    def put(self, line: bytes) -> None:
        """Queue a line, without waiting for the reader."""
        with self._changed:
            while self._bytes > self._backlog:
                self._bytes -= len(self._lines.popleft())
                if not self._has_dropped:
                    logger.warning("the reader of the positions is too slow, so it misses some lines")
                self._has_dropped = True
            self._lines.append(line)
            self._bytes += len(line)
            self._changed.notify()

    def close(self) -> None:
        """Wait until the reader has taken the remaining lines, or has ended."""
        with self._changed:
            self._is_closed = True
            self._changed.notify()
        self._thread.join()

    def _write(self, on_error: Callable[[OSError], object]) -> None:
        try:
            while line := self._take():
                write_all(self._descriptor, line)
        except OSError as error:
            on_error(error)

    def _take(self) -> bytes:
        """Wait for the next line; empty after the last one."""
        with self._changed:
            self._changed.wait_for(lambda: self._lines or self._is_closed)
            line = self._lines.popleft() if self._lines else b""
            self._bytes -= len(line)
            return line
