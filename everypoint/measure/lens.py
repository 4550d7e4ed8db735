"""Applies and removes the distortion of a lens, as OpenCV models it."""

from __future__ import annotations

import cv2
import numpy as np

from everypoint import geometry
from everypoint.config.measure import Lens

STEPS = (cv2.TERM_CRITERIA_COUNT | cv2.TERM_CRITERIA_EPS, 200, 1e-12)  # the usual five are too few for wide lenses
EXACT_PX = 0.01


def distorted(xy: np.ndarray, lens: Lens | None) -> np.ndarray:
    """Where a lens shows the raster positions [..., 2] of a pinhole camera."""
    if lens is None or not xy.size:
        return xy
    rays = np.insert((geometry.raster_to_index(xy.reshape(-1, 2)) - lens.centre) / lens.focal, 2, 1.0, axis=1)
    shown = cv2.projectPoints(rays, np.zeros(3), np.zeros(3), np.eye(3), _coefficients(lens))[0].reshape(-1, 2)
    return geometry.index_to_raster(shown * lens.focal + lens.centre).reshape(xy.shape)


def undistorted(xy: np.ndarray, lens: Lens | None) -> np.ndarray:
    """Where a pinhole camera would show raster positions [..., 2]; NaN where the lens shows nothing."""
    if lens is None or not xy.size:
        return xy
    shown = (geometry.raster_to_index(xy.reshape(-1, 1, 2)) - lens.centre) / lens.focal
    undistort = getattr(cv2, "undistortPointsIter", cv2.undistortPoints)  # one function since OpenCV 5
    rays = undistort(shown, np.eye(3), _coefficients(lens), R=np.eye(3), P=np.eye(3), criteria=STEPS)
    found = geometry.index_to_raster(rays * lens.focal + lens.centre).reshape(xy.shape)
    found[geometry.length(distorted(found, lens) - xy) > EXACT_PX] = np.nan
    return found


def _coefficients(lens: Lens) -> np.ndarray:
    return np.pad(np.array(lens.distortion, float), (0, 14 - len(lens.distortion)))
