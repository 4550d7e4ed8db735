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

from everypoint.alignment.appearance import SURE, Appearance, FeatureVolume
from everypoint.geometry import index_to_raster, inside_index, length
from everypoint.redetection.matcher import Matcher
from everypoint.track_arrays import Follow, TrackArrays, before_and_after

ABSENT = 16  # frames for which a point must be out of sight to be looked for
EVERY = 16  # frames of an absence are looked at
MOST_CELLS = 8192  # of each frame that are compared, 16 px wide or wider
AROUND = 2  # cells on each side of a point that are its surroundings
SAME_MOTION = 1.5  # cells between the motions of two of them that moved together
TOGETHER = 4  # cells that must have moved together
NEAR = 16.0  # px around the expected place in which something must look like the point, or no match is tried
LIKE_CELL = 0.4  # cosine with the query, of a cell near the expected place
RETURNS = 2.0  # errors of a matcher between a query and the match back to it, at most
SAME_PLACE = 4.0  # px between a visible point and where it is found: its track is right


class Redetector(NamedTuple):
    """Finds points anywhere in other frames.

    Args:
        looks: the features of the frames.
        matcher: of the same frames.
    """

    looks: FeatureVolume
    matcher: Matcher

    def appearance(self, queries: np.ndarray) -> Appearance:
        """How queries [N, 3] look."""
        return Appearance(self.looks, queries)

    def sure(self, found: TrackArrays, queries: np.ndarray) -> np.ndarray:
        """Where the tracks [T, N] of queries [N, 3] are visible and look like themselves, bool [T, N]."""
        appearance = self.appearance(queries)
        return found.visible & (appearance.likeness(appearance.typical(found), found.tracks) >= SURE)

    def find(self, queries: np.ndarray, asked: np.ndarray) -> np.ndarray:
        """One place [N, 3] (t, x, y index) of each point, NaN where none is found.

        Args:
            queries: [N, 3] (t, x, y index).
            asked: bool [T, N], the frames in which each may be looked for.
        """
        size, own, xy = self.looks.size, queries[:, 0].astype(int), queries[:, 1:]
        appearance = self.appearance(queries)
        best, found = np.full(len(queries), LIKE_CELL), np.full((len(queries), 3), np.nan, np.float32)
        for t in np.flatnonzero(asked.any(1)):
            for i in np.unique(own[asked[t]]):
                rows = np.flatnonzero(asked[t] & (own == i))
                there = self._with_surroundings(i, t, xy[rows])
                inside = inside_index(there, *size)
                rows, there = rows[inside], there[inside]
                alike = appearance.best_around(rows, there, t, NEAR)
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
        same = (length(back - xy) < RETURNS * self.matcher.error) & inside_index(there, *self.looks.size)
        same &= self.appearance(queries).similarity(np.arange(len(rows)), there, t) > self.matcher.certain
        found[rows[same]] = np.column_stack([t, there])[same]
        return found

    def _with_surroundings(self, i: int, t: int, xy: np.ndarray) -> np.ndarray:
        """Where points [n, 2] of frame i are in frame t if they go with their surroundings; NaN if that is unknown."""
        source, target = self.looks.cells(i), self.looks.cells(t)
        side = max(2, int(np.ceil(np.sqrt(source[..., 0].size / MOST_CELLS))))
        motion = common_motion(_pooled(source, side), _pooled(target, side))
        cell = np.divide(self.looks.size, source.shape[:2]) * side  # px (down, across)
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
    padded = np.pad(moved.reshape(h, w, 2), (*2 * [(AROUND, AROUND)], (0, 0)), constant_values=np.nan)
    around = sliding_window_view(padded, 2 * [2 * AROUND + 1], (0, 1)).reshape(h * w, 2, -1).swapaxes(1, 2)
    together = length(around[:, :, None] - around[:, None]) < SAME_MOTION  # [h * w, K, K]
    group = together[cells, together.sum(2).argmax(1)]  # [h * w, K]
    count = group.sum(1)[:, None]
    mean = np.where(group[..., None], around, 0).sum(1) / np.maximum(count, 1)
    return np.where(count >= TOGETHER, mean, np.nan).reshape(h, w, 2)


def redetect_globally(found: TrackArrays, queries: np.ndarray, seeker: Redetector, follow: Follow) -> TrackArrays:
    """The tracks of queries [N, 3] (t, x, y index); where a point is found after a long absence, ``follow`` goes on."""
    sure = seeker.sure(found, queries)
    row, absent = absences(sure)
    places = seeker.find(queries[row], absent & (np.arange(len(absent)) % EVERY == 0)[:, None])
    new = np.flatnonzero(np.isfinite(places).all(-1))
    t, row = places[new, 0].astype(int), row[new]
    other = ~found.visible[t, row] | (length(found.tracks[t, row] - places[new, 1:]) > SAME_PLACE)
    new, row = new[other], row[other]
    return joined(found, follow(places[new]), sure, row, absent[:, new]) if len(new) else found


def absences(sure: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Where points [T, N] are out of sight for ``ABSENT`` frames or more on end: their numbers [K], and these frames.

    The frames are bool [T, K], one column for each absence.

    >>> absences(np.arange(40)[:, None] < [3, 30])[0]
    array([0])
    """
    ends = np.diff(np.pad(~sure, ((1, 1), (0, 0))).astype(np.int8), axis=0).T  # [N, T + 1]
    (row, first), (_, last) = np.nonzero(ends == 1), np.nonzero(ends == -1)
    long = last - first >= ABSENT
    times = np.arange(len(sure))[:, None]
    return row[long], (times >= first[long]) & (times < last[long])


def joined(
    found: TrackArrays, again: TrackArrays, sure: np.ndarray, row: np.ndarray, absent: np.ndarray
) -> TrackArrays:
    """Tracks [T, N] with other tracks [T, K] of the points ``row`` [K] in the frames ``absent`` [T, K].

    There the other tracks are written where a frame that shows their point is nearer than one that is ``sure`` [T, N]
    to show it.
    """
    nearer = to_nearest(again.visible) <= to_nearest(sure)[:, row]
    times, column = np.nonzero(absent & nearer)
    out = TrackArrays(*(of.copy() for of in found))
    for whole, part in zip(out, again, strict=True):
        whole[times, row[column]] = part[times, column]
    return out


def to_nearest(visible: np.ndarray) -> np.ndarray:
    """How many frames away [T, N] the nearest is in which each point is visible."""
    times = np.arange(len(visible))[:, None]
    before, after = before_and_after(visible)
    return np.minimum(times - before, after - times)
