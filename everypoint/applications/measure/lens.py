"""Applies and removes the distortion of a lens, as OpenCV models it."""

import cv2
import numpy as np

from everypoint import geometry
from everypoint.config.applications.measure import Lens

STEPS = (cv2.TERM_CRITERIA_COUNT | cv2.TERM_CRITERIA_EPS, 200, 1e-12)  # the usual five are too few for wide lenses
EXACT_PX = 0.01
AT_ONCE = 65536  # points; OpenCV also computes 400 bytes of derivatives for each


def distorted(xy: np.ndarray, lens: Lens | None) -> np.ndarray:
    """Where a lens shows the raster positions [..., 2] of a pinhole camera."""
    if lens is None or not xy.size:
        return xy
    rays = np.insert((geometry.raster_to_index(xy.reshape(-1, 2)) - lens.centre) / lens.focal, 2, 1.0, axis=1)
    camera, parts = (
        (np.zeros(3), np.zeros(3), np.eye(3), _coefficients(lens)),
        np.array_split(rays, len(rays) // AT_ONCE + 1),
    )
    shown = np.concatenate([cv2.projectPoints(part, *camera)[0].reshape(-1, 2) for part in parts])
    return geometry.index_to_raster(shown * lens.focal + lens.centre).reshape(xy.shape)


def undistorted(xy: np.ndarray, lens: Lens | None) -> np.ndarray:
    """Where a pinhole camera would show raster positions [..., 2]; NaN where the lens shows nothing."""
    if lens is None or not xy.size:
        return xy
    shown = (geometry.raster_to_index(xy.reshape(-1, 1, 2)) - lens.centre) / lens.focal
    rays = cv2.undistortPoints(shown, np.eye(3), _coefficients(lens), R=np.eye(3), P=np.eye(3), criteria=STEPS)
    found = geometry.index_to_raster(rays * lens.focal + lens.centre).reshape(xy.shape)
    found[geometry.length(distorted(found, lens) - xy) > EXACT_PX] = np.nan
    return found


def widest_ray(lens: Lens) -> float:
    """The tangent of the angle beyond which the lens's polynomial would fold rays back into the picture."""
    tangents = np.geomspace(0.1, 100, 400)
    shown = distorted(geometry.index_to_raster(np.outer(tangents, (lens.focal[0], 0)) + lens.centre), lens)[:, 0]
    return float(tangents[np.append(np.diff(shown) <= 0, True).argmax()])


def _coefficients(lens: Lens) -> np.ndarray:
    return np.pad(np.array(lens.distortion, float), (0, 14 - len(lens.distortion)))
