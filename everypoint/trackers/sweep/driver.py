"""Leads a tracker through a video, frame by frame. Points join it in the frames of their queries."""

import contextlib
import itertools
import logging
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import NamedTuple, Protocol

import numpy as np

from everypoint.base.host.progress import Progress
from everypoint.base.track_arrays import TracksWithError, batches
from everypoint.trackers.causal import Estimates
from everypoint.trackers.sweep.checkpoint import Checkpoints, State

logger = logging.getLogger(__name__)


class Sweep(NamedTuple):
    """Some points on their way in one direction of time."""

    queries: np.ndarray  # [N, 3] (t, x, y index)
    frames: range  # from that of the earliest query on; it falls in a backward sweep

    @classmethod
    def of(cls, queries: np.ndarray, direction: int, length: int) -> Sweep:
        """The sweep to the end (1) or to the start (-1) of a video with ``length`` frames."""
        times = queries[:, 0].astype(int)
        if direction == 1:
            return cls(queries, range(times.min(initial=length), length))
        return cls(queries, range(times.max(initial=-1), -1, -1))


class Sweeper(Protocol):
    """The points of one :class:`Sweep`. It reads the frames itself, so it may look ahead and decide after a lag."""

    def step(self, t: int) -> Estimates:
        """Move into the sweep's next frame, and return the points that have begun, in that order."""

    def begin(self, rows: np.ndarray) -> None:
        """Start the points of some queries, which lie in the frame of the last step."""

    def state(self) -> State:
        """All that further steps depend on. Its size must not grow with the number of steps."""

    def restore(self, state: State) -> None:
        """Continue from the state of another sweeper of the same sweep."""


def steps(sweeper: Sweeper, sweep: Sweep, done: int = 0) -> Iterator[tuple[int, np.ndarray, Estimates]]:
    """Yield each frame after the first ``done``, with the rows of the points that began before it, and their places."""
    starts = np.abs(sweep.queries[:, 0].astype(int) - sweep.frames.start)
    rows = np.argsort(starts, kind="stable")
    begun = np.searchsorted(starts[rows], np.arange(len(sweep.frames) + 1))
    for number, t in enumerate(sweep.frames[done:], done):
        estimates = sweeper.step(t)
        if len(new := rows[begun[number] : begun[number + 1]]):
            sweeper.begin(new)
        yield t, rows[: begun[number]], estimates


@dataclass(frozen=True)
class SweepTracker:
    """Tracks queries both ways through a video."""

    open_sweeper: Callable[[Sweep], Sweeper]
    length: int  # of the video, in frames
    batch: int  # the most points of one sweep
    checkpoints: Checkpoints | None = None
    shows_progress: bool = True

    def __call__(self, queries: np.ndarray) -> TracksWithError:
        """The tracks of queries [N, 3] (t, x, y index)."""
        sweeps = self.start(queries)
        total = sum(len(run.sweep.frames) for run in sweeps.runs)
        bar = Progress(total, "tracks", unit="frames", logger=logger) if self.shows_progress else None
        with bar or contextlib.nullcontext():
            for run in sweeps.runs:
                run.advance_to(len(run.sweep.frames), bar)
        return sweeps.tracks

    def start(self, queries: np.ndarray) -> Sweeps:
        """The sweeps of these queries, none of which has begun."""
        tracks = TracksWithError.empty(self.length, queries)
        tracks.error[:] = 0
        runs = [
            SweepRun(self, sweep, some, tracks.columns(some))
            for some in batches(len(queries), self.batch)
            for direction in (1, -1)
            if len((sweep := Sweep.of(queries[some], direction, self.length)).frames) > 1
        ]
        return Sweeps(tracks, runs)


class Sweeps(NamedTuple):
    """The sweeps of N queries, which advance on demand. Where none has come yet, the ``tracks`` are occluded."""

    tracks: TracksWithError
    runs: list[SweepRun]

    def reach(self, frames: range, rows: np.ndarray) -> None:
        """Sweep the points of some rows to the end of these frames: forwards, or backwards if the range falls."""
        for run in self.runs:
            own = run.sweep.frames
            if own.step == frames.step and ((rows >= run.rows.start) & (rows < run.rows.stop)).any():
                run.advance_to(len(range(own.start, frames.stop, own.step)))


class SweepRun:
    """One sweep of a ``tracker``, which writes the tracks ``out`` of some ``rows`` of all queries."""

    def __init__(self, tracker: SweepTracker, sweep: Sweep, rows: slice, out: TracksWithError) -> None:
        self.sweep, self.rows = sweep, rows
        self._open_sweeper, self._out, self._done = tracker.open_sweeper, out, 0
        self._checkpoint = tracker.checkpoints and tracker.checkpoints.of(*sweep)
        self._sweeper: Sweeper | None = None

    def advance_to(self, count: int, bar: Progress | None = None) -> None:
        """Continue until so many of the sweep's frames are written."""
        if count <= self._done:
            return
        sweeper = self._sweeper = self._sweeper or self._resumed(bar)
        remaining = steps(sweeper, self.sweep, self._done)
        for t, rows, estimates in itertools.islice(remaining, max(count - self._done, 0)):
            for whole, values in zip(self._out, estimates, strict=True):
                whole[t, rows] = values
            self._done += 1
            if self._checkpoint and self._checkpoint.is_due(is_end=self._done == count):
                self._checkpoint.save(self._out, self._done, sweeper.state)
            if bar:
                bar.advance()
        if self._done == len(self.sweep.frames):
            self._sweeper = None  # frees the points' state

    def _resumed(self, bar: Progress | None) -> Sweeper:
        """A new sweeper, with the state of the checkpoint if there is one."""
        sweeper = self._open_sweeper(self.sweep)
        if self._checkpoint:
            self._done = self._checkpoint.load(self._out, sweeper.restore)
        if bar:
            bar.skip(self._done)
        return sweeper
