"""Takes ``quick`` through a video: in a sweep of several steps, or of one if the video is short."""

import contextlib
import functools
import logging
import math
from typing import NamedTuple

import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.folder import sha256_of
from everypoint.base.host.progress import Progress
from everypoint.base.host.threads import thread_count
from everypoint.base.track_arrays import TracksWithError, cut
from everypoint.config.cost import POINTS_PER_SWEEP, SWEPT_POINTS_AT_ONCE
from everypoint.data.video.array import FrameArray
from everypoint.data.video.views import window
from everypoint.trackers import bundled
from everypoint.trackers.blocks import in_blocks, in_saved_blocks, open_and_follow
from everypoint.trackers.live.tracker import weights_digest
from everypoint.trackers.quick.past import Past
from everypoint.trackers.quick.preparation import Preparation
from everypoint.trackers.quick.step_tracker import in_one_step, points_at_once
from everypoint.trackers.quick.steps import Steps
from everypoint.trackers.quick.sweeper import QuickSweeper
from everypoint.trackers.sweep.checkpoint import Checkpoints
from everypoint.trackers.sweep.driver import SweepRun, Sweeps, SweepTracker

SPARE_FRAMES = 16  # that are cached beside those of a step, such as the frames of queries

logger = logging.getLogger(__name__)


class Turn(NamedTuple):
    """One step of one block of points."""

    direction: int
    number: int
    run: SweepRun


class QuickTracker:
    """The tracker of one video. Queries are [N, 3] (t, x, y index).

    Args:
        preparation: computes what the steps read. With its ``job_folder``, another process can continue.
        keep: how many steps stay prepared for further calls, each of which needs memory.
    """

    def __init__(self, preparation: Preparation, keep: int = 0) -> None:
        self._preparation, self._keep, self.length = preparation, max(keep, 1), len(preparation.images)
        frames = preparation.stored_frames
        self.steps = steps = Steps(preparation.key_times, preparation.images.shape[1:3], math.prod(frames.shape[1:]))
        if isinstance(frames, FrameArray):
            at_once = 1 + (len(steps) > 1 and thread_count() > 1)  # steps, since the next is read ahead
            longest = max(len(steps.frames(number)) for number in range(len(steps)))
            frames.cache_at_least(at_once * longest + SPARE_FRAMES)
        kept = max(keep, 1 + preparation.focuses)  # a step stays open until the next has taken over what both need
        self._open = functools.lru_cache(kept)(
            lambda of: preparation.open_step(window(preparation.images, of), of.start)
        )

    def prepare(self) -> None:
        """Prepare all steps now, if they stay so."""
        if self._keep >= len(self.steps):
            with Progress(len(self.steps), "preparation", unit="steps", logger=logger) as progress:
                for number in range(len(self.steps)):
                    with progress.item():
                        self._open(self.steps.frames(number))

    def __call__(self, queries: np.ndarray, frames: range | None = None) -> TracksWithError:
        """Follow queries outwards, at least through some ``frames``. By default, those are all."""
        if len(self.steps) > 1:
            sweep = functools.partial(self._swept, frames=frames or range(self.length))
            return TracksWithError.of(in_blocks(sweep, SWEPT_POINTS_AT_ONCE)(queries))
        follow = in_one_step(functools.partial(self._in_step, 0), self._preparation.whole_frames)
        folder = self._preparation.job_folder
        if folder and len(queries) > (block := points_at_once(self.length)):
            return in_saved_blocks(follow, queries, block, folder)
        return TracksWithError.of(follow(queries))

    def within(self, queries: np.ndarray, frames: range) -> TracksWithError:
        """The tracks of queries in some frames around them, for which few steps are prepared."""
        return cut(self(queries, frames), frames, np.arange(len(queries)))

    def start(self, queries: np.ndarray) -> Sweeps:
        """The sweeps of some queries through a long video, which advance on demand."""
        video, folder = self._preparation.whole_frames, self._preparation.job_folder
        open_sweeper = functools.partial(QuickSweeper, video, self.steps, self._in_step)
        checkpoints = Checkpoints(folder, _weights_digest()) if folder else None
        return SweepTracker(open_sweeper, self.length, POINTS_PER_SWEEP, checkpoints).start(queries)

    def _swept(self, queries: np.ndarray, frames: range) -> TracksWithError:
        """Track queries through some frames of a long video.

        Each block of points has one run per direction of time. All runs take their turn in a step before any begins the
        next, so that each step is prepared only once per direction.
        """
        sweeps, preparation = self.start(queries), self._preparation
        turns = [turn for run in sweeps.runs for turn in self._turns(run, frames)]
        turns.sort(key=lambda turn: (-turn.direction, turn.direction * turn.number))
        due = {(turn.direction, turn.number) for turn in turns}
        with self._spilling(due), Progress(len(turns), "tracks", unit="steps", logger=logger) as progress:
            try:
                for direction, number, run in turns:
                    follows = (direction, number + direction) in due
                    preparation.following = self.steps.frames(number + direction) if follows else None
                    with progress.item():
                        run.advance_to(abs(self.steps.last_decided(number, direction) - run.sweep.frames.start) + 1)
            finally:
                preparation.following = None
                preparation.read_ahead.cancel()
        return sweeps.tracks

    def _turns(self, run: SweepRun, frames: range) -> list[Turn]:
        """The steps that one sweep needs to pass some frames."""
        direction = run.sweep.frames.step
        numbers = self.steps.between(run.sweep.frames[0], frames[::direction][-1], direction)
        return [Turn(direction, number, run) for number in numbers]

    def _spilling(self, due: set[tuple[int, int]]) -> contextlib.AbstractContextManager[None]:
        """Cache the flows and features of the steps that are ``due`` in both directions on disk, unless they stay."""
        twice = [self.steps.frames(number).start for direction, number in due if (-direction, number) in due]
        if self._keep >= len(self.steps) or not twice:
            return contextlib.nullcontext()
        return self._preparation.spilling(range(min(twice), max(twice) + 1))

    def _in_step(self, number: int, queries: np.ndarray, past: Past) -> TracksWithError:
        frames, images = self.steps.frames(number), self._preparation.images
        logger.info("frames %d to %d of %d: %d points", frames.start, frames.stop, self.length, len(queries))
        if self._preparation.focuses:  # flows and features then wait until a point needs them
            found = self._open(frames)(queries, past)
        else:
            found = open_and_follow(lambda: self._open(frames), images.shape[1:3], queries, past)
        atomic.release(images)
        return found


def _weights_digest() -> str:
    """Identifies the weights of the passes and of the selection, for a checkpoint."""
    from everypoint.trackers.selection.network import WEIGHTS  # torch is needed for networks only

    return weights_digest() + sha256_of(bundled.in_use(WEIGHTS))
