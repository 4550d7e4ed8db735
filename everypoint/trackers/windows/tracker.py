"""Long videos and many points, tracked window by window and block by block, so that memory grows with neither.

Each temporal window is tracked like a video of its own, from the place where a point enters it; see ``entries``.
A track fades from one window into the next over the rest of their overlap. At a cut all points are lost.
"""

from __future__ import annotations

import functools
import logging
from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext
from typing import NamedTuple

import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.base.host.progress import Progress, within
from everypoint.base.track_arrays import Follow, TrackArrays, TracksWithError, batches, concatenate_tracks, cut
from everypoint.config.cost import POINTS_AT_ONCE
from everypoint.data.video.views import window
from everypoint.geometry import length
from everypoint.trackers.windows.checkpoint import Checkpoints
from everypoint.trackers.windows.entries import Entries, SweepSearch
from everypoint.trackers.windows.ranges import Windows

OPENING_POINTS = 3000  # per megapixel, that take as long to follow as the tracker takes to open
MOST_OPENING = 0.75  # share of the time; even a single point may need support points and DINOv2 afterwards
MIN_DRIFT_PX = 1.0  # from a sweep's place; a nearer track stays, since it was refined at full resolution
MAX_DRIFT_PX = 30.0  # beyond which a track has not drifted, but changed to another thing
MAX_FADED_PX = 8.0  # up to which two windows mean the same point; a larger step corrects a mismatch
ALL = slice(None)

logger = logging.getLogger(__name__)


def in_blocks(follow: Follow) -> Follow:
    """A tracker that follows at most ``POINTS_AT_ONCE`` queries at a time."""

    def blocks(queries: np.ndarray) -> TrackArrays | TracksWithError:
        if len(queries) <= POINTS_AT_ONCE:
            return follow(queries)  # without a bar: clicks come this way
        parts, found = batches(len(queries), POINTS_AT_ONCE), []
        with Progress(len(parts), "points", unit="blocks", logger=logger) as progress:
            for some in parts:
                with progress.item():
                    found.append(follow(queries[some]))
        return concatenate_tracks(found)

    return blocks


def open_and_follow(open_tracker: Callable[[], Follow], queries: np.ndarray, size: tuple[int, int]) -> TracksWithError:
    """Open a tracker of frames of ``size`` (H, W), follow queries, and tell how far both are together."""
    opening = OPENING_POINTS * size[0] * size[1] / 1e6
    opened = MOST_OPENING * opening / (opening + len(queries))
    with within(0.0, opened):
        follow = open_tracker()
    with within(opened, 1.0):
        return TracksWithError.of(follow(queries))


class WindowedPoints(NamedTuple):
    """Some points on their way through the windows."""

    queries: np.ndarray  # [N, 3] (t, x, y index)
    tracks: TracksWithError  # [T, N], so far
    search: SweepSearch | None


class WindowedTracker:
    """Tracks points through a video, one window after another.

    Args:
        images: uint8 [T, H, W, 3], may be memory-mapped.
        windows: that cover them.
        open_window: the tracker of some successive frames, uint8 [t, H, W, 3], and the number of the first of them.
        open_search: given queries, opens what corrects their entries and finds lost ones again; or None.
        checkpoints: keep the tracks after every step, or None. They do not cover ``undo_drift``.
        keep: how many windows stay open for further calls, each of which needs memory.
        lazy: whether a window's tracker does all its work when it is called, and reports its progress.
        undo_drift: whether a drift that the search finds is also undone in the window before.
        merge: whether the tracks of the search's sweeps are merged into those of each window.
        away_from_query: the context in which points are followed through other windows than that of their query.
    """

    def __init__(
        self,
        images: np.ndarray,
        windows: Windows,
        open_window: Callable[[np.ndarray, int], Follow],
        open_search: Callable[[np.ndarray], SweepSearch] | None = None,
        checkpoints: Checkpoints | None = None,
        *,
        keep: int = 0,
        lazy: bool = False,
        undo_drift: bool = False,
        merge: bool = False,
        away_from_query: Callable[[], AbstractContextManager[None]] = nullcontext,
    ) -> None:
        self._images, self.windows, self._open_search, self._checkpoints = images, windows, open_search, checkpoints
        self._lazy, self._keep, self._undoes_drift = lazy, max(keep, 1), undo_drift
        self._merges, self._away_from_query = merge, away_from_query
        kept = max(keep, 1 + lazy)  # the window before stays open until the next has taken over what both need
        self._open = functools.lru_cache(kept)(lambda of: in_blocks(open_window(window(images, of), of.start)))

    def prepare(self) -> None:
        """Open all windows now, if they stay open."""
        if self._keep >= len(self.windows):
            with Progress(len(self.windows), "preparation", unit="windows", logger=logger) as progress:
                for frames in self.windows:
                    with progress.item():
                        self._open(frames)

    def __call__(self, queries: np.ndarray, frames: range | None = None) -> TracksWithError:
        """Follow queries [N, 3] (t, x, y index) from the window of each outwards, at least through ``frames``."""
        follow = functools.partial(self._through_windows, frames=frames or range(len(self._images)))
        has_state = self._open_search is not None and len(self.windows) > 1  # of the sweeps, for every point
        return TracksWithError.of((in_blocks(follow) if has_state else follow)(queries))

    def _through_windows(self, queries: np.ndarray, frames: range) -> TracksWithError:
        per_step = self._checkpoints.points_per_step if self._checkpoints else max(len(queries), 1)
        if len(self.windows) == 1 and len(queries) <= per_step:
            return self._follow(0, queries)
        points, steps = self.start(queries), self._steps(queries, frames, per_step)
        checkpoint = self._checkpoints and self._checkpoints.of(queries, frames)
        done = checkpoint.load(points.tracks) if checkpoint else 0
        unit = "windows" if len(queries) <= per_step else "blocks of points"
        with Progress(len(steps), "tracks", unit=unit, skipped=done, logger=logger) as progress:
            for number, direction, some in steps[done:]:
                with progress.item():
                    self.extend(points, number, direction, some)
                if checkpoint:
                    checkpoint.save(points.tracks, self.windows[number], some)
        return points.tracks

    def _steps(self, queries: np.ndarray, frames: range, per_step: int) -> list[tuple[int, int, slice]]:
        """The number of a window, a direction of time and a block of points, for each step through some frames."""
        home, numbers = self.windows.at(queries[:, 0]), self.windows.covering(frames)
        blocks = batches(len(queries), per_step)
        forward = [(number, 1, some) for number in numbers for some in blocks if (home[some] <= number).any()]
        backward = [(number, -1, some) for number in numbers[::-1] for some in blocks if (home[some] > number).any()]
        return forward + backward

    def within(self, queries: np.ndarray, frames: range) -> TracksWithError:
        """The tracks of queries [N, 3] in some frames around them, for which few windows are opened."""
        return cut(self(queries, frames), frames, np.arange(len(queries)))

    def start(self, queries: np.ndarray) -> WindowedPoints:
        """The points of queries [N, 3], which have passed no window yet."""
        search = self._open_search(queries) if self._open_search and len(self.windows) > 1 else None
        return WindowedPoints(queries, TracksWithError.empty(len(self._images), queries), search)

    def extend(self, points: WindowedPoints, number: int, direction: int, some: slice = ALL) -> None:
        """Track one window for those of ``some`` points that reach it in this direction of time.

        The window of a point's query is tracked once and in both directions, when ``direction`` is 1.
        """
        frames, rows = self.windows[number], np.arange(len(points.queries))[some]
        windows_from_query = direction * (number - self.windows.at(points.queries[rows, 0]))
        beginning, arriving = rows[(windows_from_query == 0) & (direction == 1)], rows[windows_from_query > 0]
        count = len(beginning) + len(arriving)
        logger.info("frames %d to %d of %d: %d points", frames.start, frames.stop, len(self._images), count)
        if len(beginning):
            with within(0.0, len(beginning) / count):
                self._begin(points, beginning, number)
        if len(arriving):
            with within(len(beginning) / count, 1.0), self._away_from_query():
                self._continue(points, arriving, number, direction)
        atomic.release(self._images)

    def _begin(self, points: WindowedPoints, rows: np.ndarray, number: int) -> None:
        """Track some points through the window of their queries."""
        frames, found = self.windows[number], self._follow(number, points.queries[rows])
        if self._merges and points.search:
            for direction in (1, -1):
                points.search.merge(found, rows, frames, direction)
        for whole, piece in zip(points.tracks, found, strict=True):
            whole[frames.start : frames.stop, rows] = piece

    def _continue(self, points: WindowedPoints, rows: np.ndarray, number: int, direction: int) -> None:
        """Track some points through a further window. Until the merge, their entries bound confidence and error."""
        entries, kept_until = self._hand_over(points, rows, number, direction)
        if not (known := entries.is_known).any():
            return
        entries, found = entries.of(known), self._follow(number, entries.places[known])
        confidence, error = np.minimum(found.confidence, entries.confidence), np.hypot(found.error, entries.error)
        found = found._replace(confidence=confidence, error=error)
        if self._merges and points.search:
            points.search.merge(found, rows[known], self.windows[number], direction)
        self._blend_in(points.tracks, found, rows[known], kept_until[known], number, direction)

    def _follow(self, number: int, places: np.ndarray) -> TracksWithError:
        frames = self.windows[number]
        places = places - np.array([frames.start, 0, 0], np.float32)
        if self._lazy:
            return TracksWithError.of(self._open(frames)(places))
        return open_and_follow(lambda: self._open(frames), places, self._images.shape[1:3])

    def _hand_over(
        self, points: WindowedPoints, rows: np.ndarray, number: int, direction: int
    ) -> tuple[Entries, np.ndarray]:
        """Where some points enter a window, and up to which frames int [n] their earlier tracks are kept.

        Those are the frames that their tracks propose, even if a sweep then finds a surer entry in another.
        This also writes into their tracks: lost points stay occluded at their last place, and drift may be undone.
        """
        frames, overlap = self.windows[number][::direction], self.windows.overlap(number, number - direction)
        seam = overlap[len(overlap) // 2] if overlap else frames[0] - direction  # at a cut, windows do not overlap
        out, beyond = points.tracks, range(seam + direction, frames.stop, direction)
        entries = Entries.most_confident(out, rows, overlap, seam)
        kept_until = np.nan_to_num(entries.places[:, 0], nan=seam).astype(int)
        lost = rows[~entries.is_known]
        out.tracks[np.ix_(beyond, lost)] = out.tracks[seam, lost]
        if points.search is None:
            return entries, kept_until
        entries = points.search.entries(rows, entries, range(seam, frames.stop, direction) if overlap else frames)
        shared = np.flatnonzero(np.isin(entries.places[:, 0], overlap))
        there = entries.places[shared, 0].astype(int), rows[shared]
        drift = np.where(out.visible[there], length(entries.places[shared, 1:] - out.tracks[there]), np.inf)
        stays = drift < MIN_DRIFT_PX
        entries.places[shared[stays], 1:] = out.tracks[there][stays]
        entries.error[shared[stays]] = np.minimum(entries.error[shared], out.error[there])[stays]
        drifted = shared[~stays & (drift < MAX_DRIFT_PX)]
        if self._undoes_drift and len(drifted):
            self._undo_drift(points, rows[drifted], entries.places[drifted], number - direction, direction)
        return entries, kept_until

    def _undo_drift(
        self, points: WindowedPoints, rows: np.ndarray, right: np.ndarray, number: int, direction: int
    ) -> None:
        """Fade drifted tracks in the window that they leave into those from their ``right`` places [n, 3] in it."""
        frames, own, times = np.array(self.windows[number]), self.windows.own(number), points.queries[rows, 0]
        entered = np.where(self.windows.at(times) == number, times, own.start if direction == 1 else own.stop)
        gone = direction * (frames[:, None] - entered) / np.maximum(direction * (right[:, 0] - entered), 1)
        xy, at = points.tracks.tracks, np.ix_(frames, rows)
        step = self._follow(number, right).tracks - xy[at]
        xy[at] += (gone.clip(0, 1) * (length(step) < 2 * MAX_DRIFT_PX))[..., None] * step

    def _blend_in(
        self,
        out: TracksWithError,
        found: TracksWithError,
        rows: np.ndarray,
        kept_until: np.ndarray,
        number: int,
        direction: int,
    ) -> None:
        """Write what a window has ``found`` beyond the frames ``kept_until``.

        In the rest of the overlap, a track fades from its earlier positions into the new ones, if both agree.
        """
        frames, overlap = np.array(self.windows[number]), self.windows.overlap(number, number - direction)
        shared = np.ix_(np.array(overlap, int), rows)
        earlier_xy, earlier_visible = out.tracks[shared], out.visible[shared]
        t, n = np.nonzero(direction * (frames[:, None] - kept_until) > 0)
        for whole, piece in zip(out, found, strict=True):
            whole[frames[t], rows[n]] = piece[t, n]
        difference = earlier_xy - out.tracks[shared]  # 0 in the frames that are kept
        agree = (length(difference) < MAX_FADED_PX) & (earlier_visible == out.visible[shared])
        end = overlap[::direction].stop
        earlier_share = (end - np.array(overlap)[:, None]) / (end - kept_until)
        out.tracks[shared] += (earlier_share * agree)[..., None] * difference
