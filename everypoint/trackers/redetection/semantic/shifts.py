"""How the cells of a key frame move to the next one, by the mutual matches of their neighbours.

Flows miss a whole animal that runs fast. Its mutual matches still tell where a foot should be, and so which foot it is.
"""

import numpy as np
from scipy.spatial.distance import cdist
from scipy.special import softmax

from everypoint.correspondences.features.key_frames import KeyFrame
from everypoint.trackers.redetection.semantic.candidates import SHARPNESS, cosines_of

NEAR_PX = 60.0  # standard deviation of the neighbourhood
FAR_COSINE = 0.1  # times the logarithm of a shift, so that of two twins the nearer one matches
SOFTENING_PX, ROUNDS = 5.0, 4  # of Weiszfeld's iteration


def shifts_of(source: KeyFrame, target: KeyFrame, px: float) -> np.ndarray:
    """For each cell [h w, 2], the median shift of the matches that are near and look alike. ``px`` scales lengths."""
    features = np.concatenate(source.features())
    cosines = cosines_of(features, np.concatenate(target.features()))
    centres, ends = source.grid.centres(), target.grid.centres()
    cosines -= FAR_COSINE * np.log1p(cdist(centres, ends).astype(np.float32) / np.float32(NEAR_PX * px))
    best = cosines.argmax(1)
    mutual = np.flatnonzero(cosines.argmax(0)[best] == np.arange(len(best)))
    shifts = ends[best[mutual]] - centres[mutual]
    far = cdist(centres, centres[mutual], "sqeuclidean") / (2 * (NEAR_PX * px) ** 2)
    weights = softmax(SHARPNESS * cosines_of(features, features[mutual]) - far, axis=1)
    median = _mean(shifts, weights)
    for _ in range(ROUNDS):
        median = _mean(shifts, weights / (cdist(median, shifts) + SOFTENING_PX * px))
    return median


def _mean(shifts: np.ndarray, weights: np.ndarray) -> np.ndarray:
    return np.vecdot(weights[:, None], shifts.T.copy()) / weights.sum(1, keepdims=True)
