"""Render the surfaces of a motion model's canonical space as a coloured point cloud.

A model brings what moves to the front, where it hides the background. So far and near surfaces are shown apart.
"""

import cv2
import numpy as np

from everypoint.applications.report.colours import pseudo_depth_colours

PAPER = 255  # the grey where there is no surface
OUTLIERS_PERCENT = 0.5  # of the points on each side, which may lie outside a picture
EDGE_LEVELS = 40  # of nearness among neighbouring cells, above which a cell lies between two surfaces
PIXELS_PER_CELL = 1.25


def views_of(points: np.ndarray, nearness: np.ndarray, colours: np.ndarray, aspect: float) -> dict[str, np.ndarray]:
    """Three pictures uint8 [H, W, 3] of the cloud, by their captions.

    Args:
        points: [frames, h, w, 3], canonical.
        nearness: uint8 [frames, h, w], their pseudo-depth in their own frame.
        colours: uint8 [frames, h, w, 3] of their pixels.
        aspect: height of a picture, divided by its width.
    """
    steps = [cv2.morphologyEx(frame, cv2.MORPH_GRADIENT, np.ones((3, 3), np.uint8)) for frame in nearness]
    on_surface = np.isfinite(points).all(-1) & (np.array(steps) <= EDGE_LEVELS)
    is_near = nearness > cv2.threshold(nearness.reshape(1, -1), 0, 255, cv2.THRESH_OTSU)[0]
    width = max(2, round(PIXELS_PER_CELL * points.shape[2]))
    size, far, near = (max(2, round(width * aspect)), width), on_surface & ~is_near, on_surface & is_near
    from_above = points[on_surface][:, [0, 2, 1]] * (1, -1, 1)
    return {
        "far surfaces": _splat(points[far], colours[far], size, points[on_surface]),
        "near surfaces": _splat(points[near], colours[near], size, points[on_surface]),
        "from above": _splat(from_above, pseudo_depth_colours(nearness[on_surface]), size, from_above),
    }


def _splat(points: np.ndarray, colours: np.ndarray, size: tuple[int, int], framed: np.ndarray) -> np.ndarray:
    """Project points [N, 3] along z into a picture of ``size`` (H, W), which spans the points ``framed``.

    Each point covers 2 x 2 pixels, and a pixel gets the mean colour of its points.
    """
    height, width = size
    picture = np.full((height * width, 3), PAPER, np.uint8)
    if len(points):
        low, high = np.percentile(framed[:, :2], (OUTLIERS_PERCENT, 100 - OUTLIERS_PERCENT), axis=0)
        shares = (points[:, :2] - low) / np.maximum(high - low, 1e-6)
        inside = ((shares >= 0) & (shares <= 1)).all(-1)
        corners = (shares[inside] * (width - 2, height - 2)).round().astype(int)
        pixels = ((corners @ (1, width))[:, None] + (0, 1, width, width + 1)).ravel()
        counts = np.bincount(pixels, minlength=len(picture))
        sums = np.column_stack([np.bincount(pixels, channel.repeat(4), len(picture)) for channel in colours[inside].T])
        picture[counts > 0] = sums[counts > 0] / counts[counts > 0, None]
    return picture.reshape(height, width, 3)
