"""Drift: a point at an occluder's edge is carried on with the occluder.

Near an edge a flow network gives what is about to be covered the motion of what covers it. There and back it agrees
with itself, since what moves so is the occluder, and from then on the track follows that. Only its appearance tells: it
falls away from the query's in one step, in the features and in the pixels. Either alone also happens to points
that are seen (features to thin and turning parts, pixels to fine texture half a pixel off), so both are asked.
"""

import numpy as np

from everypoint.trackers.chaining.boundary import CONTRAST_SHARE, NOISE_LEVELS, contrast, difference, patches

MIN_FALL = 0.3  # of the cosine with the query, in one step


def drifted(
    images: np.ndarray,
    frames: tuple[int | np.ndarray, int | np.ndarray],
    before: np.ndarray,
    after: np.ndarray,
    fall: np.ndarray,
) -> np.ndarray:
    """Whether steps of points [N, 2] from frames i to j [N, 2] ended on another surface, bool [N].

    Args:
        images: uint8 [T, H, W, 3].
        frames: i and j, the same for all points or int [N].
        before, after: finite index points.
        fall: of the similarity [N] with the queries, see :class:`everypoint.trackers.alignment.appearance.Compared`.
    """
    found = fall > MIN_FALL
    rows = np.flatnonzero(found)
    if len(rows):
        i, j = (np.broadcast_to(t, len(before))[rows] for t in frames)
        start = patches(images, i, before[rows])
        differs = difference(start, patches(images, j, after[rows]))
        found[rows] = differs > CONTRAST_SHARE * (contrast(start) + NOISE_LEVELS)
    return found
