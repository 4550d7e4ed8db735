"""Matches of single points by correlation in appearance features, which need no flow network."""

import numpy as np

from everypoint.base.track_arrays import batches
from everypoint.geometry import length
from everypoint.trackers.alignment.appearance import FeatureVolume
from everypoint.trackers.alignment.patches import grid

REACH_PX, CELL_PX = 48, 8  # around the expected place that are searched, and between the places that are tried first
FAR_COSINE = 0.1  # by which a place at that reach must be more similar
CANDIDATES = 4  # of these places, whose surroundings are compared too
POINTS_AT_ONCE = 64  # more would leave the processor's cache

_CROSS = CELL_PX * np.array([[0, 0], [1, 0], [0, 1], [-1, 0], [0, -1]], np.float32)  # a point and its surroundings ...
_WEIGHTS = np.array([1, 0.125, 0.125, 0.125, 0.125], np.float32)[:, None]  # ... and how much they count


class FeatureMatcher:
    """Finds single points in other frames, at the places whose features are most like theirs."""

    error = CELL_PX / 2  # px by which a match is off

    def __init__(self, features: FeatureVolume) -> None:
        self._features = features

    def match(self, i: np.ndarray, j: np.ndarray, xy: np.ndarray, expected: np.ndarray) -> np.ndarray:
        """Where index points [N, 2] of frames i [N] lie in frames j [N], near the ``expected`` places [N, 2]."""
        found = np.empty((len(xy), 2), np.float32)
        for part in batches(len(xy), POINTS_AT_ONCE):
            found[part] = self._match(_WEIGHTS * self._at(i[part], xy[part, None] + _CROSS), j[part], expected[part])
        return found

    def _match(self, own: np.ndarray, t: np.ndarray, expected: np.ndarray) -> np.ndarray:
        """The same for points with these weighted features [n, 5, C]: the best cells, then ever smaller steps."""
        rows, offsets = np.arange(len(own)), CELL_PX * _square(REACH_PX // CELL_PX)
        price = FAR_COSINE * length(offsets) / REACH_PX
        best = np.argsort(price - np.matvec(self._at(t, expected[:, None] + offsets), own[:, 0]), 1)[:, :CANDIDATES]
        places, price = expected[:, None] + offsets[best], price[best]
        for step in (CELL_PX / 2, CELL_PX / 4, CELL_PX / 8, 0):
            alike = np.einsum("nkoc,noc->nk", self._at(t, places[:, :, None] + _CROSS), own)
            places, price = places[rows, (alike - price).argmax(1), None] + step * _square(1), np.zeros(1)
        return places[:, 0]

    def _at(self, t: np.ndarray, xy: np.ndarray) -> np.ndarray:
        """Features [n, ..., C] at points [n, ..., 2] of frames [n]."""
        return self._features.at(t.repeat(xy[0].size // 2), xy.reshape(-1, 2)).reshape(*xy.shape[:-1], -1)


def _square(radius: int) -> np.ndarray:
    return grid(radius)[1::-1].T
