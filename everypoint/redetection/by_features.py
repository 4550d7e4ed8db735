"""Points that the flows have lost for good, found by their looks.

The cells of each frame that look most like a point are joined over time into a path with few jumps. Where that path
leaves the track, the point is followed from its most alike place, both ways in time. Each frame then takes the track
on which the point looks more like itself, again with few jumps. So looks only propose: flows must confirm the place.
"""

from __future__ import annotations

import numpy as np
from scipy.ndimage import uniform_filter1d

from everypoint.alignment.appearance import Appearance, FeatureVolume
from everypoint.geometry import inside_index, length
from everypoint.redetection.matcher import Matcher
from everypoint.track_arrays import Follow, TrackArrays, cheapest_path

ROUNDS = 3  # each finds one more stretch of a track
CELLS = 6  # of a frame that may show the point
SURE = 0.7  # likeness (cosine) from which on a visible point is not looked for
ABSENT = 0.3  # a cell must be more alike than this to lead the path away from the track ...
HIDDEN = 0.5  # ... and a new track more than this to show a point that was hidden
KEEP = 0.06  # likeness by which the track that is there is preferred
JUMP, FAR = 0.6, 60.0  # the price in likeness of a jump over so many px or more; shorter ones cost their share
ELSEWHERE = 7.0  # px between places that differ by more than the size of cells explains


def redetect_by_features(
    found: TrackArrays,
    queries: np.ndarray,
    looks: FeatureVolume,
    matcher: Matcher,
    follow: Follow,
    plain: np.ndarray | None = None,
) -> TrackArrays:
    """The tracks [T, N] of queries [N, 3] (t, x, y index), with what their looks find again.

    Args:
        found: the tracks so far.
        queries: their points.
        looks: of all frames.
        matcher: places a point within its cell.
        follow: tracks points from where they are found.
        plain: bool [N], points that are not looked for: their features describe what is around them, or the border.
    """
    out = TrackArrays(*(of.copy() for of in found))
    rows = np.arange(len(queries)) if plain is None else np.flatnonzero(~plain)
    tried = np.zeros(found.visible.shape, bool)
    for _ in range(ROUNDS if len(rows) else 0):
        old, own = out.columns(rows), queries[rows, 0].astype(int)
        appearance = Appearance(looks, queries[rows])
        typical = appearance.typical(old)
        alike = appearance.likeness(typical, old.tracks)
        alike[own, np.arange(len(rows))] = len(alike)  # no path passes the query by
        path, worth = _proposed(old, alike, typical, looks)
        worth[tried[:, rows]] = 0
        some = np.flatnonzero(worth.any(0))
        if not len(some):
            break
        t, rows = worth[:, some].argmax(0), rows[some]
        cell = path[t, some]
        matched = matcher.match(own[some], t, queries[rows, 1:], cell)
        agrees = (length(matched - cell) < ELSEWHERE) & inside_index(matched, *matcher.size)
        new = follow(np.column_stack([t, np.where(agrees[:, None], matched, cell)]).astype(np.float32))
        new = new._replace(confidence=np.minimum(new.confidence, 0.5))
        tried[:, rows] |= length(new.tracks - path[:, some]) < ELSEWHERE
        visible = np.stack([old.visible[:, some], new.visible], 2)
        both = np.stack([alike[:, some], appearance.likeness(typical[some], new.tracks)], 2)
        places = np.stack([old.tracks[:, some], new.tracks], 2)
        t, n = np.nonzero(best_path(places, np.where(visible, both, HIDDEN), visible))
        for whole, part in zip(out, new, strict=True):
            whole[t, rows[n]] = part[t, n]
    return out


def _proposed(
    found: TrackArrays, alike: np.ndarray, typical: np.ndarray, looks: FeatureVolume
) -> tuple[np.ndarray, np.ndarray]:
    """The path [T, N, 2] that looks most like each point, and what its places [T, N] are worth: 0 on the track."""
    places, likeness = found.tracks[:, :, None].repeat(1 + CELLS, 2), np.full((*alike.shape, 1 + CELLS), -1.0)
    likeness[..., 0] = np.maximum(alike, ABSENT)
    for t, doubted in enumerate(~found.visible | (alike < SURE)):
        if doubted.any():
            places[t, doubted, 1:], likeness[t, doubted, 1:] = looks.most_alike(t, typical[doubted], CELLS)
    chosen = *np.indices(alike.shape), best_path(places, likeness, np.ones(likeness.shape, bool))
    away = length(places[chosen] - found.tracks) > ELSEWHERE
    worth = likeness[chosen] * (away | ~found.visible) * (likeness[chosen] > HIDDEN)
    return places[chosen], np.where(worth > 0, uniform_filter1d(worth, 3, 0), 0)


def best_path(places: np.ndarray, likeness: np.ndarray, visible: np.ndarray) -> np.ndarray:
    """Which of K places [T, N, K, 2] to take, int [T, N]: the largest sum of likeness [T, N, K] less the jumps.

    The first one is preferred. A jump from or to a place that is not ``visible`` [T, N, K] costs half.
    """

    def jumps(t: int) -> np.ndarray:
        jump = np.minimum(length(places[t - 1, :, :, None] - places[t, :, None]) / FAR, 1)
        return JUMP * np.where(visible[t - 1, :, :, None] & visible[t, :, None], jump, jump / 2)

    return cheapest_path(-likeness - KEEP * (np.arange(places.shape[2]) == 0), jumps)
