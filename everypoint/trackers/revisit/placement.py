"""Predicts points of an earlier view from the matches around them."""

import cv2
import numpy as np

from everypoint.trackers.revisit.keypoints import Keypoints, match

NEAREST_KEYPOINTS = 160  # of a point, which are matched
NEAREST_MATCHES, MIN_INLIERS = 24, 6  # among these, to which its map is fitted
INLIER_PX = 2.5
MAX_ZOOM, MAX_STRETCH = 3.0, 2.5  # between two views; wrong matches often agree on a map that collapses the plane


def carried(warps: np.ndarray, before: Keypoints, after: Keypoints) -> tuple[np.ndarray, np.ndarray]:
    """Carry the warps [N, 2, 3] of points from one view into another, and count the matches [N] that agree.

    A point that is not found has none. Each point gets the affine map of its nearest matches, so parallax and
    things that have moved apart do no harm.
    """
    found, counts = warps.copy(), np.zeros(len(warps), int)
    dx, dy = (before.xy[:, axis] - warps[:, axis, 2:] for axis in (0, 1))
    neighbours = (dx * dx + dy * dy).argsort(1)[:, :NEAREST_KEYPOINTS]
    partner = match(before, after, neighbours)
    for n in np.flatnonzero((partner[neighbours] >= 0).sum(1) >= MIN_INLIERS):
        near = neighbours[n, partner[neighbours[n]] >= 0][:NEAREST_MATCHES]
        affine, inliers = cv2.estimateAffine2D(
            before.xy[near], after.xy[partner[near]], ransacReprojThreshold=INLIER_PX, maxIters=200, refineIters=2
        )
        if affine is not None and inliers.sum() >= MIN_INLIERS and _is_plausible(affine[:, :2]):
            found[n], counts[n] = affine @ np.vstack([warps[n], (0, 0, 1)]), inliers.sum()
    return found, counts


def _is_plausible(linear: np.ndarray) -> bool:
    """Whether a map [2, 2] neither mirrors, nor zooms or stretches more than keypoints can match."""
    (a, b), (c, d) = linear.tolist()
    turn, mirror = abs(complex(a + d, c - b)) / 2, abs(complex(a - d, c + b)) / 2
    longest, shortest = turn + mirror, turn - mirror  # its singular values
    return 1 / MAX_ZOOM < turn < MAX_ZOOM and longest < MAX_STRETCH * shortest
