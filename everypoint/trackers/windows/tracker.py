"""Long videos and many points, tracked window by window and block by block, so that memory grows with neither.

Each temporal window is tracked like a video of its own. A point passes to the next one in a confident frame of their
overlap. There it is compared with its query, and searched if it is lost. Its track fades from one window to the other
over the rest of the overlap. At a cut all points are lost.
"""

from __future__ import annotations

import functools
import logging
from collections.abc import Callable
from typing import NamedTuple

import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.base.host.progress import Progress, within
from everypoint.base.track_arrays import Follow, TrackArrays, TracksWithError, batches, concatenate_tracks, cut
from everypoint.config.cost import POINTS_AT_ONCE
from everypoint.data.video.views import window
from everypoint.geometry import length
from everypoint.trackers.redetection.at_seam import DRIFT_PX
from everypoint.trackers.redetection.by_template import WIDE_MAX_PX
from everypoint.trackers.redetection.loop import REDETECTED_CONFIDENCE
from everypoint.trackers.windows.checkpoint import Checkpoint
from everypoint.trackers.windows.likeness import most_like_queries
from everypoint.trackers.windows.ranges import Windows

OPENING_POINTS = 3000  # per megapixel, that take as long to follow as the tracker takes to open
MOST_OPENING = 0.75  # share of the time; even a single point may need support points and DINOv2 afterwards
HAND_OVER_SHARE = 0.75  # of its highest confidence in an overlap, which a point needs to pass to the next window
MAX_FADED_PX = 8.0  # up to which two windows mean the same point; a larger step corrects a mismatch

logger = logging.getLogger(__name__)

Search = Callable[[range, np.ndarray, np.ndarray], np.ndarray]  # see everypoint.trackers.redetection.at_seam


def in_blocks(follow: Follow) -> Follow:
    """A tracker that follows at most ``POINTS_AT_ONCE`` queries at a time."""

    def blocks(queries: np.ndarray) -> TrackArrays | TracksWithError:
        if len(queries) <= POINTS_AT_ONCE:
            return follow(queries)  # without a bar: clicks come this way
        parts, found = batches(len(queries), POINTS_AT_ONCE), []
        with Progress(len(parts), "points", unit="blocks", logger=logger) as progress:
            for some in parts:
                found.append(follow(queries[some]))
                progress.advance()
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


class _Entry(NamedTuple):
    """Points that are tracked through one window."""

    rows: np.ndarray  # int [n]
    places: np.ndarray  # [n, 3] (t, x, y index), from which they are tracked; NaN for lost ones
    since: np.ndarray  # int [n], the last frame that the window before has written; -1 for tracks that begin here


class WindowedTracker:
    """Tracks points through a video, one window after another.

    Args:
        images: uint8 [T, H, W, 3], may be memory-mapped.
        windows: that cover them.
        open_window: the tracker of some successive frames, uint8 [t, H, W, 3], and the number of the first of them.
        search: where points enter a window, given its frames, their queries and their tracked places; or None.
        checkpoint: keeps the tracks after every window, or None.
        keep: how many windows stay open for further calls, each of which needs memory.
        lazy: whether a window's tracker does all its work when it is called, and reports its progress.
        undo_drift: whether a drift that the search finds is also undone in the window before.
        by_likeness: whether a point passes on only where it looks most like its query, which reads the overlaps.
    """

    def __init__(
        self,
        images: np.ndarray,
        windows: Windows,
        open_window: Callable[[np.ndarray, int], Follow],
        search: Search | None = None,
        checkpoint: Checkpoint | None = None,
        *,
        keep: int = 0,
        lazy: bool = False,
        undo_drift: bool = False,
        by_likeness: bool = False,
    ) -> None:
        self._images, self.windows, self._search, self._checkpoint = images, windows, search, checkpoint
        self._lazy, self._keep, self._undoes_drift = lazy, max(keep, 1), undo_drift
        self._by_likeness = by_likeness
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
        if len(self.windows) == 1:
            return self._follow(0, queries)
        home, numbers = self.windows.at(queries[:, 0]), self.windows.covering(frames or range(len(self._images)))
        steps = [(number, 1) for number in numbers if (home <= number).any()]
        steps += [(number, -1) for number in numbers[::-1] if (home > number).any()]
        out, done = TracksWithError.empty(len(self._images), queries), 0
        if self._checkpoint is not None:
            out, done = self._checkpoint.load(queries, out)
        with Progress(len(steps), "tracks", unit="windows", skipped=done, logger=logger) as progress:
            for number, direction in steps[done:]:
                with progress.item():
                    self.extend(out, queries, number, direction)
                if self._checkpoint is not None:
                    self._checkpoint.save(queries, out, progress.done)
        return out

    def within(self, queries: np.ndarray, frames: range) -> TracksWithError:
        """The tracks of queries [N, 3] in some frames around them, for which few windows are opened."""
        return cut(self(queries, frames), frames, np.arange(len(queries)))

    def extend(self, out: TracksWithError, queries: np.ndarray, number: int, direction: int) -> None:
        """Write one window of the tracks that come from the one before it in this direction of time, or begin in it."""
        frames, away = self.windows[number], direction * (number - self.windows.at(queries[:, 0]))
        rows = np.flatnonzero(away >= 0 if direction == 1 else away > 0)
        logger.info("frames %d to %d of %d: %d points", frames.start, frames.stop, len(self._images), len(rows))
        entry = _Entry(rows, queries[rows], np.full(len(rows), -1))
        if (come := away[rows] > 0).any():
            _, entry.places[come], entry.since[come] = self._hand_over(out, queries, rows[come], number, direction)
        if (known := np.isfinite(entry.places).all(-1)).any():
            self._enter(out, _Entry(*(of[known] for of in entry)), number, direction)
        atomic.release(self._images)

    def _follow(self, number: int, places: np.ndarray) -> TracksWithError:
        frames = self.windows[number]
        places = places - np.array([frames.start, 0, 0], np.float32)
        if self._lazy:
            return TracksWithError.of(self._open(frames)(places))
        return open_and_follow(lambda: self._open(frames), places, self._images.shape[1:3])

    def _hand_over(
        self, out: TracksWithError, queries: np.ndarray, rows: np.ndarray, number: int, direction: int
    ) -> _Entry:
        """Choose where points enter a window from the one before it. The search may correct that, or find a lost one.

        Each passes in a confident frame, since in a doubtful one it may lie on an occluder, which the next window would
        follow. Among equally good frames it takes the one nearest to the middle, which both windows track best.
        This also writes into ``out``: lost points stay occluded at their last place, and drift may be undone.
        """
        frames, overlap = self.windows[number], np.array(self.windows.overlap(number, number - direction), int)
        seam = overlap[len(overlap) // 2] if len(overlap) else frames[::direction][0] - direction
        visible, confidence = out.visible[overlap][:, rows], out.confidence[overlap][:, rows]
        sure = visible & (confidence >= HAND_OVER_SHARE * confidence.max(0, where=visible, initial=0))
        if self._by_likeness:
            sure = most_like_queries(self._images, queries[rows], overlap, out.tracks[overlap][:, rows], sure)
        away = np.where(sure, np.abs(overlap - seam)[:, None], np.inf)  # [S, n]
        lost = away.min(0, initial=np.inf) == np.inf
        since = np.where(lost, seam, overlap[away.argmin(0)]) if len(overlap) else np.full(len(rows), seam)
        beyond = slice(seam + 1, frames.stop) if direction == 1 else slice(frames.start, seam)
        out.tracks[beyond, rows[lost]] = out.tracks[seam, rows[lost]]
        tracked = np.where(lost[:, None], np.nan, np.column_stack([since, out.tracks[since, rows]])).astype(np.float32)
        entry = _Entry(rows, self._search(frames, queries[rows], tracked) if self._search else tracked, since)
        moved = length(entry.places[:, 1:] - out.tracks[since, rows])
        drifted = (entry.places[:, 0] == since) & (moved > DRIFT_PX) & (moved < WIDE_MAX_PX)
        if self._undoes_drift and drifted.any():
            self._undo_drift(out, queries, _Entry(*(of[drifted] for of in entry)), number - direction, direction)
        return entry

    def _undo_drift(
        self, out: TracksWithError, queries: np.ndarray, right: _Entry, number: int, direction: int
    ) -> None:
        """Fade tracks in the window that they leave into the tracks from their ``right`` places at its end."""
        frames, own, times = np.array(self.windows[number]), self.windows.own(number), queries[right.rows, 0]
        entered = np.where(self.windows.at(times) == number, times, own.start if direction == 1 else own.stop)
        gone = direction * (frames[:, None] - entered) / np.maximum(direction * (right.places[:, 0] - entered), 1)
        at = np.ix_(frames, right.rows)
        step = self._follow(number, right.places).tracks - out.tracks[at]
        out.tracks[at] += (gone.clip(0, 1) * (length(step) < 2 * WIDE_MAX_PX))[..., None] * step

    def _enter(self, out: TracksWithError, entry: _Entry, number: int, direction: int) -> None:
        """Write the tracks of points in a window. None is surer or more exact than where it has entered."""
        (rows, places, since), frames = entry, self.windows[number]
        overlap = self.windows.overlap(number, number - direction) if (since >= 0).any() else range(0)
        fading = np.ix_(np.array(overlap, int), rows[since >= 0])
        before, seen = out.tracks[fading], out.visible[fading]
        found, cases = self._follow(number, places), [since < 0, out.visible[since, rows]]
        trust = np.select(cases, [1, out.confidence[since, rows]], REDETECTED_CONFIDENCE)
        trust = trust if overlap else np.where(since < 0, 1, np.minimum(trust, REDETECTED_CONFIDENCE))
        error = np.hypot(found.error, np.select(cases, [0, out.error[since, rows]], DRIFT_PX))
        found = found._replace(confidence=np.minimum(found.confidence, trust), error=error)
        t, n = np.nonzero((since < 0) | (direction * (np.array(frames)[:, None] - since) > 0))
        for whole, piece in zip(out, found, strict=True):
            whole[frames.start + t, rows[n]] = piece[t, n]
        step = before - out.tracks[fading]
        same = (length(step) < MAX_FADED_PX) & (seen == out.visible[fading])
        end = overlap.stop if direction == 1 else overlap.start - 1
        old_share = (end - fading[0]) / (end - since[since >= 0])  # until a point has passed, its step is 0
        out.tracks[fading] += (old_share * same)[..., None] * step
