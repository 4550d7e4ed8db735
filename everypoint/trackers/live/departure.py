"""Notices that a small thing has flown away from its point, which then rests on the background.

The network misses that, because descriptors and templates are mostly of the thing's surroundings, and these still fit.
"""

import numpy as np

from everypoint.trackers.alignment.patches import grid
from everypoint.trackers.live.templates import RADIUS

NOISE_LEVELS, SURROUND_FACTOR = 10.0, 5.0  # the middle must change by this, plus so many times the change around it
CONTRAST_SHARE = 0.6  # of its contrast with the surroundings, below which the middle has blended in
LASTING_FRAMES = 4  # after which only the return of the thing ends its absence, since a bare point soon drifts
_AWAY = np.hypot(*grid(RADIUS)[:2])  # of each sample from the point
_MIDDLE, _RING, _SURROUND = _AWAY <= 3, (_AWAY > 3) & (_AWAY < 7), _AWAY >= 5


def frames_departed(query: np.ndarray, now: np.ndarray, so_far: np.ndarray) -> np.ndarray:
    """Continue the counts [N] of successive frames in which things are gone from their patches [N, 3, P].

    A thing has departed if only the middle of its patch has changed since the query, and has lost its contrast.
    """
    change = np.linalg.norm(now - query, axis=1)
    weight = change[:, _MIDDLE] ** 2
    weight /= weight.sum(1, keepdims=True) + 1e-6
    usual = NOISE_LEVELS + SURROUND_FACTOR * np.median(change[:, _SURROUND], 1)
    middle_change = np.vecdot(change[:, _MIDDLE], weight)
    departed = middle_change > usual
    if len(rows := np.flatnonzero(departed)):
        departed[rows] = _contrast(now[rows], weight[rows]) < CONTRAST_SHARE * _contrast(query[rows], weight[rows])
    is_still_away = (so_far >= LASTING_FRAMES) & (middle_change > NOISE_LEVELS)
    return np.where(departed | is_still_away, so_far + 1, 0)


def _contrast(patches: np.ndarray, weight: np.ndarray) -> np.ndarray:
    background = np.median(patches[..., _RING], -1, keepdims=True)
    return np.vecdot(np.linalg.norm(patches[..., _MIDDLE] - background, axis=1), weight)
