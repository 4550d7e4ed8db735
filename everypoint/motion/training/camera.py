"""Estimates the camera's motion from matches, by robust fits of OpenCV."""

import cv2
import numpy as np

from everypoint.base.artifacts.matches import Matches, coordinate_scale

AGREEMENT_PX = 0.5  # within which a match agrees with an affine map
LARGEST_STRETCH = 2.0  # a camera map between neighbouring frames that stretches more is a bad fit
LEAST_MATCHES = 12  # a camera map needs at least this many matches between two frames


def ends_of(matches: Matches, pair: int) -> tuple[np.ndarray, np.ndarray]:
    """Both ends of the matches of the pair with this number, as index points float64 [N, 2]."""
    rows, steps = slice(*matches.offsets[pair : pair + 2]), coordinate_scale(matches.size)
    return matches.fixed_i[rows].astype(np.float64) / steps, matches.fixed_j[rows].astype(np.float64) / steps


def camera_affines(matches: Matches) -> np.ndarray:
    """Affine maps [T, 3, 3] from every frame to frame 0, chained over t -> t - 1."""
    enough = np.flatnonzero(np.diff(matches.offsets) >= LEAST_MATCHES)
    pairs = {tuple(matches.pairs[pair].tolist()): int(pair) for pair in enough}
    chained = [np.eye(3)]
    for t in range(1, matches.frames):
        step = np.eye(3)  # without enough matches in either direction, the camera is taken to stand still
        if (t, t - 1) in pairs:
            step = robust_affine(*ends_of(matches, pairs[t, t - 1]))
        elif (t - 1, t) in pairs:
            step = np.linalg.inv(robust_affine(*ends_of(matches, pairs[t - 1, t])))
        chained.append(chained[-1] @ step)
    return np.stack(chained)


def robust_affine(a: np.ndarray, b: np.ndarray) -> np.ndarray:
    """The affine map [3, 3] with b ~ A a for most points [N, 2]; a translation if they lie on a line or in a corner."""
    found = cv2.estimateAffine2D(a, b, ransacReprojThreshold=AGREEMENT_PX)[0]
    if found is not None and np.isfinite(found).all():
        most, least = np.linalg.svd(found[:, :2], compute_uv=False)
        if most <= LARGEST_STRETCH and least >= 1 / LARGEST_STRETCH:
            return np.vstack([found, [0, 0, 1]])
    right, down = np.median(b - a, axis=0)
    return np.array([[1, 0, right], [0, 1, down], [0, 0, 1]])


def distances_from_camera(a: np.ndarray, b: np.ndarray) -> np.ndarray:
    """How far [N] in px matches a -> b [N, 2] are from the homography that most of them follow; 0 if there is none."""
    homography = cv2.findHomography(a, b, cv2.LMEDS)[0] if len(a) >= LEAST_MATCHES else None
    if homography is None:
        return np.zeros(len(a))
    return np.linalg.norm(cv2.perspectiveTransform(a[None], homography)[0] - b, axis=1)
