"""Tracks the newest frame of a source, and applies the page's edits between two frames.

One thread reads the source. Another one owns the stream, and runs its steps and the edits in the order of arrival.
"""

from __future__ import annotations

import contextlib
import logging
import threading
from collections import deque
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any, NamedTuple

import numpy as np

from everypoint.config.tracking.stream import HISTORY_FRAMES
from everypoint.errors import EverypointError, InputError
from everypoint.interfaces.viewer.live.recorder import Recorder
from everypoint.interfaces.viewer.live.sources import Frame, Playback, Source
from everypoint.pipeline.clip.queries import grid_points
from everypoint.stream import Positions, Stream

POLL_SECONDS = 10.0  # after which a page gets the same state again

logger = logging.getLogger(__name__)


class State(NamedTuple):
    """The newest tracked frame with its points. ``version`` rises with every change."""

    positions: Positions
    frame: Frame | None = None
    version: int = 0
    tracked: int = 0
    skipped: int = 0
    ended: bool = False
    error: str = ""


class Session:
    """One source with its stream and recorder. Pass the methods that change them to :meth:`edit`."""

    def __init__(self, source: Source, stream: Stream, recorder: Recorder) -> None:
        self.source, self._stream, self.recorder = source, stream, recorder
        self.state = State(stream.positions)
        self._numbers: deque[int] = deque(maxlen=HISTORY_FRAMES + 1)  # in the source, of the last tracked frames
        self._waiting: list[Frame] = []  # the next frame to track, if it has arrived
        self._skipped_times: list[float] = []  # of the frames that it has replaced
        self._changed = threading.Condition()
        self._worker = ThreadPoolExecutor(1, "live tracker")

    def run(self, prepare: Callable[[], object]) -> None:
        """Call ``prepare``, and then follow the source until it ends or fails."""
        try:
            prepare()
            with contextlib.closing(self.source.frames()) as frames:
                self.edit(self._track, next(frames), [])  # never skipped, since a grid starts in it
                for frame in frames:
                    if self.state.ended:
                        return
                    self._submit(frame)
        except Exception as error:  # noqa: BLE001 (reported, with its traceback if it is a bug)
            self.edit(self._end, error)
        else:
            self.edit(self._end)

    def state_after(self, version: int) -> State:
        """Wait for a newer state than this one, but not for long."""
        with self._changed:
            self._changed.wait_for(lambda: self.state.version > version, POLL_SECONDS)
            return self.state

    def edit(self, method: Callable[..., None], *arguments: Any) -> None:
        """Run a method in the stream's thread, and wait until its result is published."""

        def apply() -> None:
            try:
                method(*arguments)
            finally:
                self._publish(positions=self._stream.positions)

        self._worker.submit(apply).result()

    def add(self, xy: Sequence[tuple[float, float]] | np.ndarray, number: int) -> None:
        """Start points in the source's frame with this number. They catch up with the newest one."""
        if number not in self._numbers:
            why = f"it is not among the last {HISTORY_FRAMES} tracked frames"
            raise InputError(f"no point can start in frame {number}", why, "click again")
        ago = len(self._numbers) - 1 - self._numbers.index(number)
        ids = self._stream.add(xy, frame=self._stream.frame - ago)
        queries = Positions(ids, np.reshape(xy, (-1, 2)), np.ones(len(ids), bool), np.ones(len(ids)))
        self.recorder.add_points(self._numbers[-1], self._stream.positions)
        self.recorder.add_points(number, queries)

    def add_grid(self, count: int) -> None:
        """Start a grid in the newest frame, with this many points along the longer side."""
        if frame := self.state.frame:
            self.add(grid_points(frame.image.shape[:2], count), frame.number)

    def remove(self, ids: Sequence[int]) -> None:
        """End points. What has been recorded of them stays."""
        self._stream.remove(ids)

    def play(self, on: bool) -> None:
        """Play or pause a file. A camera always runs."""
        if isinstance(self.source, Playback):
            (self.source.playing.set if on else self.source.playing.clear)()

    def record(self, on: bool) -> None:
        """Start a recording with the newest frame, or save it."""
        if not on or self.state.ended:
            self.recorder.stop()
        elif not self.recorder.is_recording:
            self.recorder.start()
            self._publish(error="")
            if self.state.frame:
                self.recorder.add_frame(self.state.frame, self._stream.positions)

    def _submit(self, frame: Frame) -> None:
        """Make a frame the next to track. One that is still waiting is skipped."""
        with self._changed:
            if self._waiting:
                self._skipped_times.append(self._waiting.pop().seconds)
            else:
                self._worker.submit(self._track_waiting)
            self._waiting.append(frame)

    def _track_waiting(self) -> None:
        with self._changed:
            frame, skipped_times = self._waiting.pop(), self._skipped_times
            self._skipped_times = []
        try:
            if not self.state.ended:
                self._track(frame, skipped_times)
        except Exception as error:  # noqa: BLE001 (reported, with its traceback if it is a bug)
            self._end(error)

    def _track(self, frame: Frame, skipped_times: list[float]) -> None:
        positions = self._stream.step(frame.image)
        self._numbers.append(frame.number)
        try:
            self.recorder.add_frame(frame, positions, skipped_times)
        except EverypointError as error:  # a full disk ends only the recording
            self._report(error)
        tracked, skipped = self.state.tracked + 1, self.state.skipped + len(skipped_times)
        self._publish(frame=frame, positions=positions, tracked=tracked, skipped=skipped)

    def _end(self, error: Exception | None = None) -> None:
        """Save the recording, and track no further frames."""
        if error:
            self._report(error)
        try:
            self.recorder.stop()
        except EverypointError as unsaved:
            self._report(unsaved)
        self._publish(ended=True)

    def _report(self, error: Exception) -> None:
        """Show an error in the terminal and on the page."""
        is_bug = not isinstance(error, EverypointError)
        logger.error("everypoint: %s", error, exc_info=error if is_bug else None)
        self._publish(error="This is a bug in everypoint; the terminal shows its traceback." if is_bug else str(error))

    def _publish(self, **changes: Any) -> None:
        with self._changed:
            self.state = self.state._replace(version=self.state.version + 1, **changes)
            self._changed.notify_all()
