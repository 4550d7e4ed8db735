"""Draw discs and rings at sub-pixel positions, with exact soft edges.

OpenCV's small anti-aliased circles are off by up to 0.13 px. Here, the opacity of a pixel depends on its distance to
the centre, so that a disc lies exactly on its point.
"""

from __future__ import annotations

import numpy as np

RIM = (16, 16, 20)


def draw_discs(
    picture: np.ndarray, centres: np.ndarray, colours: np.ndarray, radius: float, rim: float, *, half: bool = False
) -> None:
    """Draw discs with a dark rim into ``picture`` uint8 [H, W, 3], later ones over earlier ones.

    Args:
        picture: changed in place.
        centres: [N, 2], finite index coordinates (x, y).
        colours: uint8 [N, 3].
        radius: radius of the coloured part in pixels.
        rim: width of the rim around it in pixels.
        half: the lower half is as dark as the rim.
    """
    corners, distance = _patches(centres, radius + rim + 1)
    outer, inner = (np.clip(edge + 0.5 - distance, 0, 1)[..., None] for edge in (radius + rim, radius))
    if half:
        below = corners[:, 1:] + np.arange(distance.shape[1]) - centres[:, 1:]
        inner = inner * np.clip(0.5 - below, 0, 1)[:, :, None, None]
    colour = inner * colours[:, None, None].astype(np.float32) + (outer - inner) * np.array(RIM, np.float32)
    _blend(picture, corners, outer, colour)


def draw_rings(
    picture: np.ndarray, centres: np.ndarray, colours: np.ndarray, radius: float, width: float, strength: float
) -> None:
    """Draw rings with a line of this ``width`` and opacity ``strength``; other arguments as in :func:`draw_discs`."""
    corners, distance = _patches(centres, radius + width + 1)
    cover = strength * np.clip(width / 2 + 0.5 - np.abs(distance - radius), 0, 1)[..., None]
    _blend(picture, corners, cover, cover * colours[:, None, None].astype(np.float32))


def _patches(centres: np.ndarray, reach: float) -> tuple[np.ndarray, np.ndarray]:
    """Squares around the centres: upper left pixels int [N, 2] (x, y), distances to the centre float32 [N, k, k]."""
    corners = np.floor(centres - reach).astype(np.int64)
    offset = np.arange(int(np.ceil(2 * reach)) + 2, dtype=np.float32)
    x, y = ((corners - centres)[:, axis, None].astype(np.float32) + offset for axis in (0, 1))
    return corners, np.hypot(x[:, None, :], y[:, :, None])


def _blend(picture: np.ndarray, corners: np.ndarray, cover: np.ndarray, colour: np.ndarray) -> None:
    """Draw patches [N, k, k, 3], premultiplied with their opacity [N, k, k, 1], over the image."""
    height, width = picture.shape[:2]
    side = cover.shape[1]
    keep = 1 - cover
    for n, (x, y) in enumerate(corners.tolist()):
        left, top, right, bottom = max(x, 0), max(y, 0), min(x + side, width), min(y + side, height)
        if left < right and top < bottom:
            part = slice(top - y, bottom - y), slice(left - x, right - x)
            under = picture[top:bottom, left:right]
            under[...] = under * keep[n][part] + (colour[n][part] + 0.5)
