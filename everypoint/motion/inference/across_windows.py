"""Tracks points through a model that has one temporal window after another.

Each window is tracked like a video of its own, from the place where a point enters it; see ``entries``.
A track fades from one window into the next over the rest of their overlap. At a cut all points are lost.
"""

import functools
import logging
from collections.abc import Callable
from typing import NamedTuple

import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.base.host.progress import Progress, within
from everypoint.base.track_arrays import Follow, TracksWithError, cut
from everypoint.data.video.views import window
from everypoint.geometry import length
from everypoint.motion.inference.entries import Entries, SweepSearch
from everypoint.trackers.blocks import in_blocks, open_and_follow
from everypoint.trackers.windows.ranges import Windows

MIN_DRIFT_PX = 1.0  # from a sweep's place; a nearer track stays, since it was refined at full resolution
MAX_DRIFT_PX = 30.0  # beyond which a track has not drifted, but changed to another thing
MAX_FADED_PX = 8.0  # up to which two windows mean the same point; a larger step corrects a mismatch

logger = logging.getLogger(__name__)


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
    """

    def __init__(
        self,
        images: np.ndarray,
        windows: Windows,
        open_window: Callable[[np.ndarray, int], Follow],
        open_search: Callable[[np.ndarray], SweepSearch] | None = None,
    ) -> None:
        self._images, self.windows, self._open_search = images, windows, open_search
        self._open = functools.lru_cache(1)(lambda of: in_blocks(open_window(window(images, of), of.start)))

    def __call__(self, queries: np.ndarray, frames: range | None = None) -> TracksWithError:
        """Follow queries [N, 3] (t, x, y index) from the window of each outwards, at least through ``frames``."""
        follow = functools.partial(self._through_windows, frames=frames or range(len(self._images)))
        has_state = self._open_search is not None and len(self.windows) > 1  # of the sweeps, for every point
        return TracksWithError.of((in_blocks(follow) if has_state else follow)(queries))

    def within(self, queries: np.ndarray, frames: range) -> TracksWithError:
        """The tracks of queries [N, 3] in some frames around them, for which few windows are opened."""
        return cut(self(queries, frames), frames, np.arange(len(queries)))

    def _through_windows(self, queries: np.ndarray, frames: range) -> TracksWithError:
        if len(self.windows) == 1:
            return self._follow(0, queries)
        search = self._open_search(queries) if self._open_search else None
        points = WindowedPoints(queries, TracksWithError.empty(len(self._images), queries), search)
        home, numbers = self.windows.at(queries[:, 0]), self.windows.covering(frames)
        steps = [(number, 1) for number in numbers if (home <= number).any()]
        steps += [(number, -1) for number in numbers[::-1] if (home > number).any()]
        with Progress(len(steps), "tracks", unit="windows", logger=logger) as progress:
            for number, direction in steps:
                with progress.item():
                    self._extend(points, number, direction)
        return points.tracks

    def _extend(self, points: WindowedPoints, number: int, direction: int) -> None:
        """Track one window for the points that reach it in this direction of time.

        The window of a point's query is tracked once and in both directions, when ``direction`` is 1.
        """
        frames, from_query = self.windows[number], direction * (number - self.windows.at(points.queries[:, 0]))
        beginning, arriving = np.flatnonzero((from_query == 0) & (direction == 1)), np.flatnonzero(from_query > 0)
        count = len(beginning) + len(arriving)
        logger.info("frames %d to %d of %d: %d points", frames.start, frames.stop, len(self._images), count)
        if len(beginning):
            with within(0.0, len(beginning) / count):
                for whole, piece in zip(points.tracks, self._follow(number, points.queries[beginning]), strict=True):
                    whole[frames.start : frames.stop, beginning] = piece
        if len(arriving):
            with within(len(beginning) / count, 1.0):
                self._continue(points, arriving, number, direction)
        atomic.release(self._images)

    def _continue(self, points: WindowedPoints, rows: np.ndarray, number: int, direction: int) -> None:
        """Track some points through a further window. Their entries bound confidence and error."""
        entries, kept_until = self._hand_over(points, rows, number, direction)
        if not (known := entries.is_known).any():
            return
        entries, found = entries.of(known), self._follow(number, entries.places[known])
        confidence, error = np.minimum(found.confidence, entries.confidence), np.hypot(found.error, entries.error)
        found = found._replace(confidence=confidence, error=error)
        self._blend_in(points.tracks, found, rows[known], kept_until[known], number, direction)

    def _follow(self, number: int, places: np.ndarray) -> TracksWithError:
        frames = self.windows[number]
        places = places - np.array([frames.start, 0, 0], np.float32)
        return open_and_follow(lambda: self._open(frames), self._images.shape[1:3], places)

    def _hand_over(
        self, points: WindowedPoints, rows: np.ndarray, number: int, direction: int
    ) -> tuple[Entries, np.ndarray]:
        """Where some points enter a window, and up to which frames int [n] their earlier tracks are kept.

        Those are the frames that their tracks propose, even if a sweep then finds a surer entry in another.
        This also writes into their tracks: lost points stay occluded at their last place, and a drift is undone.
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
        if len(drifted):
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
