"""Points that come back after a long absence: found where their surroundings are, and followed from there.

The flows and the matches of lost points expect a point near where it was last. After the camera has turned away and
back it may be anywhere. So some frames are compared as a whole with the frame of its query: where the surroundings of
the point are found, and something there looks like it, a match from there must lead back to the query.

Points that look unlike themselves for long count as absent, too: their tracks may have gone over to something else.
"""

from __future__ import annotations

from typing import NamedTuple

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view

from everypoint.base.track_arrays import TrackArrays, before_and_after
from everypoint.geometry import index_to_raster, inside_index, length
from everypoint.trackers.alignment.appearance import SURE_COSINE, Appearance, FeatureVolume
from everypoint.trackers.redetection.matcher import FeatureMatcher, Matcher

MIN_ABSENT_FRAMES, SEARCH_EVERY_FRAMES = 16, 16
MAX_CELLS = 8192  # of each frame that are compared, 16 px wide or wider
AROUND_CELLS = 2  # on each side of a point, that are its surroundings
SAME_MOTION_CELLS = 1.5  # between the motions of two of them that moved together
MIN_GROUP_CELLS = 4  # that must have moved together
NEAR_PX, MIN_COSINE = 16.0, 0.4  # a match is tried only if a cell so near the expected place is so similar
MAX_CYCLE_ERRORS = 2.0  # between a query and the match back to it, in errors of the matcher
SAME_PLACE_PX = 4.0  # between a visible point and where it is found: its track is right


class Redetector(NamedTuple):
    """Finds points anywhere in other frames, given their ``features`` and a ``matcher`` of the same frames."""

    features: FeatureVolume
    matcher: Matcher

    @classmethod
    def by_correlation(cls, features: FeatureVolume) -> Redetector:
        """The one that matches points by the correlation of their features."""
        return cls(features, FeatureMatcher(features))

    def sure(self, found: TrackArrays, queries: np.ndarray) -> np.ndarray:
        """Where the tracks [T, N] of queries [N, 3] are visible and look like themselves, bool [T, N]."""
        appearance = Appearance(self.features, queries)
        return found.visible & (appearance.likeness(appearance.typical(found), found.tracks) >= SURE_COSINE)

    def find(self, queries: np.ndarray, asked: np.ndarray) -> np.ndarray:
        """One place [N, 3] (t, x, y index) of each point, NaN where none is found.

        Args:
            queries: [N, 3] (t, x, y index).
            asked: bool [T, N], the frames in which each may be looked for.
        """
        size, own, xy = self.features.size, queries[:, 0].astype(int), queries[:, 1:]
        appearance = Appearance(self.features, queries)
        best, found = np.full(len(queries), MIN_COSINE), np.full((len(queries), 3), np.nan, np.float32)
        for t in np.flatnonzero(asked.any(1)).tolist():
            for i in np.unique(own[asked[t]]):
                rows = np.flatnonzero(asked[t] & (own == i))
                there = self._with_surroundings(i, t, xy[rows])
                inside = inside_index(there, *size)
                rows, there = rows[inside], there[inside]
                alike = appearance.best_around(rows, there, t, NEAR_PX)
                better = alike > best[rows]
                best[rows[better]] = alike[better]
                found[rows[better]] = np.column_stack([np.full(better.sum(), t), there[better]])
        return self.match(queries, found)

    def match(self, queries: np.ndarray, expected: np.ndarray) -> np.ndarray:
        """The exact places [N, 3] of points that are expected at about ``expected`` [N, 3].

        NaN where nothing is expected, where the match does not lead back to the query, and where it looks different.
        """
        found, rows = np.full_like(expected, np.nan), np.flatnonzero(np.isfinite(expected).all(-1))
        queries, expected = queries[rows], expected[rows]
        own, xy, t = queries[:, 0].astype(int), queries[:, 1:], expected[:, 0].astype(int)
        there = self.matcher.match(own, t, xy, expected[:, 1:])
        back = self.matcher.match(t, own, there, xy)
        same = (length(back - xy) < MAX_CYCLE_ERRORS * self.matcher.error) & inside_index(there, *self.features.size)
        same &= Appearance(self.features, queries).similarity(np.arange(len(rows)), there, t) > self.matcher.certain
        found[rows[same]] = np.column_stack([t, there])[same]
        return found

    def _with_surroundings(self, i: int, t: int, xy: np.ndarray) -> np.ndarray:
        """Where points [n, 2] of frame i are in frame t if they go with their surroundings; NaN if that is unknown."""
        source, target = self.features.cells(i), self.features.cells(t)
        side = max(2, int(np.ceil(np.sqrt(source[..., 0].size / MAX_CELLS))))
        motion = common_motion(_pooled(source, side), _pooled(target, side))
        cell = np.divide(self.features.size, source.shape[:2]) * side  # px (down, across)
        row, column = np.minimum(index_to_raster(xy)[:, ::-1] // cell, np.array(motion.shape[:2]) - 1).astype(int).T
        return (xy + motion[row, column] * cell[::-1]).astype(np.float32)


def _pooled(features: np.ndarray, side: int) -> np.ndarray:
    """Unit features float32 of squares of so many cells of [h, w, C] on each side."""
    sums = features.astype(np.float32)
    for axis in (0, 1):
        sums = np.add.reduceat(sums, np.arange(0, sums.shape[axis], side), axis)
    return sums / np.maximum(np.linalg.norm(sums, axis=-1, keepdims=True), 1e-6)


def common_motion(source: np.ndarray, target: np.ndarray) -> np.ndarray:
    """By how many cells (x, y) the surroundings of every cell of a frame have moved in another, [h, w, 2].

    The cells around one vote, if they and those most like them in the other frame choose each other. The largest group
    that has moved together wins. NaN where it is too small.

    Args:
        source, target: unit features [h, w, C] of the frames.
    """
    (h, w), cells = source.shape[:2], np.arange(source[..., 0].size)
    alike = source.reshape(h * w, -1) @ target.reshape(h * w, -1).T
    there, back = alike.argmax(1), alike.argmax(0)
    moved = np.stack([there % w - cells % w, there // w - cells // w], -1).astype(np.float32)
    moved[back[there] != cells] = np.nan
    padded = np.pad(moved.reshape(h, w, 2), (*2 * [(AROUND_CELLS, AROUND_CELLS)], (0, 0)), constant_values=np.nan)
    around = sliding_window_view(padded, 2 * [2 * AROUND_CELLS + 1], (0, 1)).reshape(h * w, 2, -1).swapaxes(1, 2)
    together = length(around[:, :, None] - around[:, None]) < SAME_MOTION_CELLS  # [h * w, K, K]
    group = together[cells, together.sum(2).argmax(1)]  # [h * w, K]
    count = group.sum(1)[:, None]
    mean = np.where(group[..., None], around, 0).sum(1) / np.maximum(count, 1)
    return np.where(count >= MIN_GROUP_CELLS, mean, np.nan).reshape(h, w, 2)


class BySurroundings:
    """A :class:`Search` for queries [N, 3] in their long absences."""

    def __init__(self, found: TrackArrays, queries: np.ndarray, redetector: Redetector) -> None:
        self.found, self._redetector, self._sure = found, redetector, redetector.sure(found, queries)
        self.rows, self._absent = absences(self._sure)
        self._queries = queries[self.rows]

    def propose(self) -> np.ndarray:
        """Places at which a track does not show its point already."""
        searched = self._absent & (np.arange(len(self._absent)) % SEARCH_EVERY_FRAMES == 0)[:, None]
        places = self._redetector.find(self._queries, searched)
        at = np.nan_to_num(places[:, 0]).astype(int), self.rows
        places[self.found.visible[at] & (length(self.found.tracks[at] - places[:, 1:]) <= SAME_PLACE_PX)] = np.nan
        return places

    def verify(self, gaps: np.ndarray, again: TrackArrays) -> tuple[TrackArrays, np.ndarray]:
        """A frame takes the new track if the nearest frame that shows the point does so on that track."""
        return again, self._absent[:, gaps] & (to_nearest(again.visible) <= to_nearest(self._sure)[:, self.rows[gaps]])


def absences(sure: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Where points [T, N] are out of sight for ``MIN_ABSENT_FRAMES`` on end: their numbers [K], and these frames.

    The frames are bool [T, K], one column for each absence.

    >>> absences(np.arange(40)[:, None] < [3, 30])[0]
    array([0])
    """
    ends = np.diff(np.pad(~sure, ((1, 1), (0, 0))).astype(np.int8), axis=0).T  # [N, T + 1]
    (row, first), (_, last) = np.nonzero(ends == 1), np.nonzero(ends == -1)
    long = last - first >= MIN_ABSENT_FRAMES
    times = np.arange(len(sure))[:, None]
    return row[long], (times >= first[long]) & (times < last[long])


def to_nearest(visible: np.ndarray) -> np.ndarray:
    """How many frames away [T, N] the nearest is in which each point is visible."""
    times = np.arange(len(visible))[:, None]
    before, after = before_and_after(visible)
    return np.minimum(times - before, after - times)
