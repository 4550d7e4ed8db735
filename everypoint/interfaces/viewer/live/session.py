"""Tracks the newest frame of a source, and applies the page's edits between two frames.

One thread reads the source. Another one owns the stream, and runs its steps and the edits in the order of arrival.
"""

import contextlib
import logging
import threading
from collections import deque
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np

from everypoint.config.tracking.stream import HISTORY_FRAMES
from everypoint.errors import EverypointError, InputError
from everypoint.interfaces.viewer.live.base import Frame, Source
from everypoint.interfaces.viewer.live.inbox import Inbox
from everypoint.interfaces.viewer.live.json_lines import LineWriter, line_of
from everypoint.interfaces.viewer.live.playback import Playback
from everypoint.interfaces.viewer.live.queries import Queries, endless_video
from everypoint.interfaces.viewer.live.recorder import Recorder
from everypoint.pipeline.clip.queries import grid_points
from everypoint.stream import Positions, Stream

POLL_SECONDS = 1.0  # after which a page gets the same state again, and so learns of a stall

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
    problem: str = ""  # with the frame's exposure


class Session:
    """One source with its stream and recorder. Pass the methods that change them to :meth:`edit`.

    Args:
        source: delivers the frames.
        stream: tracks them.
        recorder: gets all frames and positions.
        queries: a file of points to start.
        lines: gets the positions of each tracked frame as JSON.
    """

    def __init__(
        self,
        source: Source,
        stream: Stream,
        recorder: Recorder,
        queries: Path | None = None,
        lines: LineWriter | None = None,
    ) -> None:
        self.source, self._stream, self.recorder, self.lines = source, stream, recorder, lines
        self.state, self.queries, self.every_frame = State(stream.positions), Queries(stream), False
        self._unread_queries = queries  # until the first frame tells the size
        if queries and isinstance(source, Playback):
            self.queries.read(queries, source.video, source.entry)
            self._unread_queries = None
        self._numbers: deque[int] = deque(maxlen=HISTORY_FRAMES + 1)  # in the source, of the last tracked frames
        self._grid = np.zeros((0, 2), np.float32)  # the nodes of the last grid, for a replay
        self._inbox, self._changed = Inbox(), threading.Condition()
        self._worker = ThreadPoolExecutor(1, "live tracker")

    @property
    def can_replay(self) -> bool:
        """Whether the source is a file that has played to its end."""
        return isinstance(self.source, Playback) and self.state.ended and not self.state.error

    def run(self, prepare: Callable[[], object] = lambda: None) -> None:
        """Call ``prepare``, and then follow the source until it ends or fails."""
        try:
            prepare()
            with contextlib.closing(self.source.frames()) as frames:
                for count, frame in enumerate(frames):
                    if self.state.ended:
                        return
                    if path := self._unread_queries:
                        video = endless_video(self.source.name, self.source.fps, frame.image.shape)
                        self.edit(self.queries.read, path, video)
                        self._unread_queries = None
                    is_required = count == 0 or self.every_frame or self.queries.are_due(frame.number)
                    if self._inbox.put(frame, is_required=is_required, keep_image=self.recorder.keeps_video):
                        self._worker.submit(self._track_waiting)
        except Exception as error:  # noqa: BLE001 (reported, with its traceback if it is a bug)
            self.edit(self.end, error)
        else:
            self.edit(self.end)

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
        points = np.reshape(xy, (-1, 2))
        ids = self.queries.add(points, number, ago)
        self._record_points(self._numbers[-1], self._stream.positions)
        self._record_points(number, Positions(ids, points, np.ones(len(ids), bool), np.ones(len(ids))))

    def add_grid(self, count: int) -> None:
        """Replace the grid by one in the newest frame, with this many points along the longer side."""
        if frame := self.state.frame:
            self._grid = grid_points(frame.image.shape[:2], count)
            self._stream.remove(self.queries.grid)
            self._stream.add(self._grid)
            self._record_points(frame.number, self._stream.positions)

    def remove(self, ids: Sequence[int]) -> None:
        """End points. What has been recorded of them stays."""
        self.queries.remove(ids)
        if not self.queries.grid:
            self._grid = self._grid[:0]

    def play(self, on: bool) -> None:
        """Play or pause a file, or replay it with the same queries if it has ended. A camera always runs."""
        if isinstance(self.source, Playback):
            (self.source.playing.set if on else self.source.playing.clear)()
        if on and self.can_replay:
            self.queries.rewind()
            self._numbers.clear()
            self._publish(frame=None, tracked=0, skipped=0, ended=False)
            threading.Thread(target=self.run, daemon=True).start()

    def track_every_frame(self, on: bool) -> None:
        """Let the source wait for the tracker, or else skip frames."""
        self.every_frame = on

    def keep_video(self, on: bool) -> None:
        """Choose whether the next recording keeps its video."""
        if not self.recorder.is_recording:
            self.recorder.keeps_video = on

    def record(self, on: bool) -> None:
        """Start a recording with the newest frame, or save it. A file that has ended is replayed for it."""
        if on and self.can_replay:
            self.play(True)
        if not on or self.state.ended:
            self.recorder.stop()
        elif not self.recorder.is_recording:
            self.recorder.start()
            self._publish(error="")
            if self.state.frame:
                found = self._stream.positions
                self.recorder.add_frame(self.state.frame, found, self.queries.names(found.ids))

    def _record_points(self, number: int, found: Positions) -> None:
        self.recorder.add_points(number, found, self.queries.names(found.ids))

    def _track_waiting(self) -> None:
        frame, skipped, _ = self._inbox.take()
        try:
            if not self.state.ended:
                self._track(frame, skipped)
        except Exception as error:  # noqa: BLE001 (reported, with its traceback if it is a bug)
            self.end(error)

    def _track(self, frame: Frame, skipped: list[Frame]) -> None:
        found = self._step(frame)
        names, problem = self.queries.names(found.ids), self._stream.problem
        if self.lines:
            self.lines.put(line_of(frame, found, names, problem))
        try:
            self.recorder.add_frame(frame, found, names, skipped)
            self.recorder.restart(self._stream.restarted.tolist())
        except EverypointError as error:  # a full disk ends only the recording
            self._report(error)
        counts = {"tracked": self.state.tracked + 1, "skipped": self.state.skipped + len(skipped)}
        self._publish(frame=frame, positions=found, problem=problem, **counts)

    def _step(self, frame: Frame) -> Positions:
        """Move the points into a frame, and start those that belong there."""
        found = self._stream.step(frame.image)
        if not self._numbers:
            if len(found.ids):  # the stream has started a grid by itself
                self._grid = found.xy
            else:
                self._stream.add(self._grid)
        self._numbers.append(frame.number)
        self.queries.start_due(frame.number)
        return self._stream.positions

    def end(self, error: Exception | None = None) -> None:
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
