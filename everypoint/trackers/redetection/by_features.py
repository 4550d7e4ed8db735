"""Points that the flows have lost for good, found by their appearance features.

The cells of each frame that are most similar to a point are joined over time into a path with few jumps. Where that
path leaves the track, the point is tracked from its most similar place. Each frame then takes the track on which the
point is more similar to itself, again with few jumps. So features only propose: flows must confirm the place.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

import numpy as np
from scipy.ndimage import uniform_filter1d

from everypoint.base.track_arrays import TrackArrays, cheapest_path
from everypoint.geometry import inside_index, length
from everypoint.trackers.alignment.appearance import Appearance, FeatureVolume
from everypoint.trackers.redetection.loop import REDETECTED_CONFIDENCE, redetect
from everypoint.trackers.redetection.matcher import Matcher

ROUNDS = 3  # each finds one more stretch of a track
CANDIDATE_CELLS = 6  # per frame
SURE_COSINE = 0.7  # from which a visible point is not searched
MIN_COSINE = 0.3  # of a cell that leads the path away from the track
SHOWN_COSINE = 0.5  # of a new track that shows an occluded point
KEEP_COSINE = 0.06  # by which the old track is preferred
JUMP_COSINE, JUMP_PX = 0.6, 60.0  # the price of a jump of this length or more; shorter ones cost their share
ELSEWHERE_PX = 7.0  # between places that differ by more than the size of cells explains


def redetect_by_features(
    found: TrackArrays,
    queries: np.ndarray,
    features: FeatureVolume,
    matcher: Matcher,
    follow: Callable[[np.ndarray], TrackArrays],
    textureless: np.ndarray | None = None,
) -> TrackArrays:
    """The tracks [T, N] of queries [N, 3] (t, x, y index), with what their features find again.

    ``textureless`` points, bool [N], are not searched: their features describe what is around them, or the border.
    """
    rows = np.arange(len(queries)) if textureless is None else np.flatnonzero(~textureless)
    tried = np.zeros(found.visible.shape, bool)
    for _ in range(ROUNDS):
        if len(rows):
            search = _ByFeatures(found, rows, queries[rows], tried, features, matcher)
            found, rows = redetect(search, follow), search.rows[search.best.any(0)]
    return found


@dataclass
class _ByFeatures:
    """One round for the points ``rows``. It notes in ``tried`` [T, N] where a new track has followed the path."""

    found: TrackArrays
    rows: np.ndarray
    _queries: np.ndarray  # of these rows
    _tried: np.ndarray
    _features: FeatureVolume
    _matcher: Matcher

    def __post_init__(self) -> None:
        self._old, self._appearance = self.found.columns(self.rows), Appearance(self._features, self._queries)
        self._typical = self._appearance.typical(self._old)
        self._cosine = self._appearance.likeness(self._typical, self._old.tracks)
        self._cosine[self._queries[:, 0].astype(int), np.arange(len(self.rows))] = len(self._tried)  # keeps the query
        self._path, self.best = _most_similar_path(self._old, self._cosine, self._typical, self._features)
        self.best[self._tried[:, self.rows]] = 0

    def propose(self) -> np.ndarray:
        places, some = np.full(self._queries.shape, np.nan, np.float32), np.flatnonzero(self.best.any(0))
        t, queries = self.best[:, some].argmax(0), self._queries[some]
        cell = self._path[t, some]
        matched = self._matcher.match(queries[:, 0].astype(int), t, queries[:, 1:], cell)
        agrees = (length(matched - cell) < ELSEWHERE_PX) & inside_index(matched, *self._matcher.size)
        places[some] = np.column_stack([t, np.where(agrees[:, None], matched, cell)])
        return places

    def verify(self, gaps: np.ndarray, again: TrackArrays) -> tuple[TrackArrays, np.ndarray]:
        self._tried[:, self.rows[gaps]] |= length(again.tracks - self._path[:, gaps]) < ELSEWHERE_PX
        places, visible, _ = (np.stack(of, 2) for of in zip(self._old.columns(gaps), again, strict=True))
        cosines = np.stack([self._cosine[:, gaps], self._appearance.likeness(self._typical[gaps], again.tracks)], 2)
        accepted = best_path(places, np.where(visible, cosines, SHOWN_COSINE), visible)
        return again._replace(confidence=np.minimum(again.confidence, REDETECTED_CONFIDENCE)), accepted


def _most_similar_path(
    found: TrackArrays, cosine: np.ndarray, typical: np.ndarray, features: FeatureVolume
) -> tuple[np.ndarray, np.ndarray]:
    """The path [T, N, 2] that is most similar to each point, and the cosines [T, N] of its places; 0 on the track."""
    places = found.tracks[:, :, None].repeat(1 + CANDIDATE_CELLS, 2)
    cosines = np.full(places.shape[:3], -1.0)
    cosines[..., 0] = np.maximum(cosine, MIN_COSINE)
    for t, unsure in enumerate(~found.visible | (cosine < SURE_COSINE)):
        if unsure.any():
            places[t, unsure, 1:], cosines[t, unsure, 1:] = features.most_alike(t, typical[unsure], CANDIDATE_CELLS)
    chosen = *np.indices(cosine.shape), best_path(places, cosines, np.ones(cosines.shape, bool))
    away = length(places[chosen] - found.tracks) > ELSEWHERE_PX
    worth = cosines[chosen] * (away | ~found.visible) * (cosines[chosen] > SHOWN_COSINE)
    return places[chosen], np.where(worth > 0, uniform_filter1d(worth, 3, 0), 0)


def best_path(places: np.ndarray, cosines: np.ndarray, visible: np.ndarray) -> np.ndarray:
    """Which of K places [T, N, K, 2] to take, int [T, N]: the largest sum of cosines [T, N, K] less the jumps.

    The first one is preferred. A jump from or to a place that is not ``visible`` [T, N, K] costs half.
    """

    def jumps(t: int) -> np.ndarray:
        jump = np.minimum(length(places[t - 1, :, :, None] - places[t, :, None]) / JUMP_PX, 1)
        return JUMP_COSINE * np.where(visible[t - 1, :, :, None] & visible[t, :, None], jump, jump / 2)

    return cheapest_path(-cosines - KEEP_COSINE * (np.arange(places.shape[2]) == 0), jumps)
