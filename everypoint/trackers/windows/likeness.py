"""Finds the frames in which a track looks most like its query.

The next temporal window knows a point only by the frame in which it enters. A confident track can lie on a plain
occluder there, or on a side of the thing that the query did not show.
"""

from __future__ import annotations

import numpy as np

from everypoint.trackers.alignment.patch_loops import sample
from everypoint.trackers.alignment.patches import grid, warps

RADIUS_SAMPLES, SPACING_PX = 4, 1.75  # of the patches that are compared
TOLERANCE_FACTOR, TOLERANCE_LEVELS = 1.1, 0.5  # by which a difference may exceed the smallest one

_WEIGHTS = np.exp(-(grid(RADIUS_SAMPLES)[:2] ** 2).sum(0) / RADIUS_SAMPLES**2)


def most_like_queries(
    images: np.ndarray, queries: np.ndarray, times: np.ndarray, xy: np.ndarray, allowed: np.ndarray
) -> np.ndarray:
    """Those of each point's ``allowed`` places whose patches differ least from its query's; bool [S, N].

    Args:
        images: uint8 [T, H, W, 3]. Only frames with an allowed place, and those of its query, are read.
        queries: [N, 3] (t, x, y index).
        times: int [S], the frames of the places.
        xy: [S, N, 2], the places.
        allowed: bool [S, N].
    """
    own, has_place = queries[:, 0].astype(int), allowed.any(0)
    wanted = np.zeros((len(queries), 3, len(_WEIGHTS)), np.float32)
    for t in np.unique(own[has_place]):
        wanted[own == t] = _patches(images[t], queries[own == t, 1:])
    difference = np.full(allowed.shape, np.inf)
    for step in np.flatnonzero(allowed.any(1)):
        rows = allowed[step]
        apart = np.linalg.norm(_patches(images[times[step]], xy[step, rows]) - wanted[rows], axis=1)
        difference[step, rows] = np.average(apart, axis=1, weights=_WEIGHTS)
    return allowed & (difference <= TOLERANCE_FACTOR * difference.min(0, initial=np.inf) + TOLERANCE_LEVELS)


def _patches(image: np.ndarray, xy: np.ndarray) -> np.ndarray:
    """The colours [N, 3, P] around index points [N, 2]."""
    return sample(image, warps(xy, SPACING_PX * np.eye(2)), RADIUS_SAMPLES)
