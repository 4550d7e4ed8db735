"""Maps from one view of a plane to another, as matrices [3, 3]."""

import cv2
import numpy as np

SPREAD = 0.02  # least singular value, as a share of the largest, at which points still determine a map
MANY = 12  # points, from which on their residuals tell how exact they are
ROUNDS = 6


def mapped(matrix: np.ndarray, xy: np.ndarray) -> np.ndarray:
    """Positions [..., N, 2] through matrices [..., 3, 3]; NaN beyond the horizon."""
    far = _homogeneous(xy) @ matrix.mT
    return far[..., :2] / np.where(far[..., 2:] > 0, far[..., 2:], np.nan)


def fitted(source: np.ndarray, target: np.ndarray, weights: np.ndarray | None = None) -> np.ndarray:
    """The homography of four or more pairs [N, 2] by weighted least squares, which OpenCV does not offer."""
    before, after = _normalising(source), _normalising(target)
    rows = _equations(mapped(before, source), mapped(after, target))
    weighted = rows if weights is None else rows * np.tile(weights, 2)[:, None]
    found = np.linalg.eigh(weighted.T @ rows)[1][:, 0].reshape(3, 3)
    return np.linalg.inv(after) @ (found * np.copysign(1, found[2, 2])) @ before


def similarity(source: np.ndarray, target: np.ndarray, weights: np.ndarray | None = None) -> np.ndarray:
    """The similarity transform of pairs [N, 2] by weighted least squares; a translation if the points coincide."""
    a, b = source @ (1, 1j), target @ (1, 1j)
    start, end = np.average(a, weights=weights), np.average(b, weights=weights)
    spread = np.average(abs(a - start) ** 2, weights=weights)
    turn = np.average((b - end) * np.conj(a - start), weights=weights) / spread if spread > 1 else 1 + 0j
    shift = end - turn * start
    return np.array([[turn.real, -turn.imag, shift.real], [turn.imag, turn.real, shift.imag], [0, 0, 1]])


def robust(source: np.ndarray, target: np.ndarray, tolerance: float) -> np.ndarray:
    """Robustly fit a homography to pairs [N, 2], or an affine map or a similarity if they determine no more.

    It is near the identity. That decides which of a few points is the wrong one, since any four fit a homography.
    """
    rows = _equations(*[mapped(_normalising(source), source)] * 2)
    sizes = np.append(np.linalg.svd(rows, compute_uv=False), np.zeros(8))
    count = int((sizes > SPREAD * sizes[0]).sum())  # of the parameters that these points determine
    fit = fitted if count >= 8 else _affine if count >= 6 else similarity
    if 2 * len(source) <= count:
        return fit(source, target)
    found = None
    if fit is fitted and len(source) >= MANY:
        agree = cv2.findHomography(source, target, cv2.RANSAC, tolerance)[1].ravel() > 0
        found = fit(source[agree], target[agree]) if agree.sum() >= 4 else None
    if found is None:
        start = cv2.estimateAffinePartial2D(source, target, ransacReprojThreshold=tolerance)[0]
        found = np.eye(3) if start is None or not np.isfinite(start).all() else np.vstack([start, (0, 0, 1)])
    for _ in range(ROUNDS):  # soft weights: a point that changes sides makes no jump
        off = np.nan_to_num(np.linalg.norm(mapped(found, source) - target, axis=1), nan=1e4)
        scale = max(3 * np.median(off), tolerance / 40 if len(source) >= MANY else tolerance)
        weights = 1 / (1 + (off / scale) ** 2) ** 2
        found = fit(source, target, weights)
    return found


def _affine(source: np.ndarray, target: np.ndarray, weights: np.ndarray | None = None) -> np.ndarray:
    roots = 1 if weights is None else np.sqrt(weights)[:, None]
    return np.vstack([np.linalg.lstsq(_homogeneous(source) * roots, target * roots)[0].T, (0, 0, 1)])


def _homogeneous(xy: np.ndarray) -> np.ndarray:
    return np.concatenate([xy, np.ones_like(xy[..., :1])], axis=-1)


def _normalising(xy: np.ndarray) -> np.ndarray:
    """The matrix that brings points around the origin, at a distance of about one."""
    middle = xy.mean(axis=0)
    return np.array([[1, 0, -middle[0]], [0, 1, -middle[1]], [0, 0, (xy - middle).std() or 1]])


def _equations(source: np.ndarray, target: np.ndarray) -> np.ndarray:
    """Rows [2 N, 9] whose product with the right homography is zero."""
    points = _homogeneous(source)
    return np.block([[points, 0 * points, -target[:, :1] * points], [0 * points, points, -target[:, 1:] * points]])
