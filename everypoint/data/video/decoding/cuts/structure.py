"""Compare the structure of two grey thumbnails by local normalised correlation, which ignores exposure."""

import cv2
import numpy as np

from everypoint.base.numerics import bilinear

NOISE = 9.0  # variance in squared grey levels below which an area counts as flat


def flow_estimator(*, quick: bool) -> cv2.DISOpticalFlow:
    """Dense optical flow (DIS) for thumbnails."""
    estimator = cv2.DISOpticalFlow.create(cv2.DISOPTICAL_FLOW_PRESET_MEDIUM)
    estimator.setUseSpatialPropagation(False)  # otherwise the result depends on OpenCV's number of threads
    if quick:
        estimator.setVariationalRefinementIterations(0)
        estimator.setPatchStride(4)
    return estimator


def change_despite_flow(estimator: cv2.DISOpticalFlow, a: np.ndarray, b: np.ndarray) -> float:
    """The :func:`structural_change` between ``a`` and ``b`` warped onto it, both uint8 [h, w]."""
    flow = estimator.calc(a, b, None)  # type: ignore[call-overload]
    height, width = a.shape
    x = np.arange(width, dtype=np.float32)[None] + flow[..., 0]
    y = np.arange(height, dtype=np.float32)[:, None] + flow[..., 1]
    inside = (x >= 0) & (x <= width - 1) & (y >= 0) & (y <= height - 1)
    return structural_change(a.astype(np.float32), bilinear.read(b, x, y).astype(np.float32), inside)


def structural_change(a: np.ndarray, b: np.ndarray, inside: np.ndarray) -> float:
    """1 - mean local correlation of two aligned images float32 [h, w] in a mask, weighted by contrast."""
    correlation, contrast = _local_correlation(a, b)
    weight = inside * (contrast + 1e-3)
    total = float(weight.sum())
    return 1.0 if total <= 0 else 1.0 - float((correlation.clip(0, 1) * weight).sum()) / total


def _local_correlation(a: np.ndarray, b: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Correlation in Gaussian windows (1 where both are flat), and the larger local standard deviation."""
    mean_a, mean_b = blurred(a), blurred(b)
    variance_a = np.maximum(blurred(a * a) - mean_a**2, 0)
    variance_b = np.maximum(blurred(b * b) - mean_b**2, 0)
    covariance = blurred(a * b) - mean_a * mean_b
    correlation = (covariance + NOISE) / np.sqrt((variance_a + NOISE) * (variance_b + NOISE))
    return correlation, np.sqrt(np.maximum(variance_a, variance_b))


def blurred(image: np.ndarray, sigma: float = 2.0) -> np.ndarray:
    """An image after a Gaussian blur of ``sigma`` pixels."""
    return cv2.GaussianBlur(image, (0, 0), sigma)
