"""Bilinear look-ups at index points. Points outside take the values of the edge."""

from collections.abc import Callable
from typing import TYPE_CHECKING

import numpy as np

if TYPE_CHECKING:
    from torch import Tensor

MAX_REMAP_SIDE = 32766  # OpenCV's limit on the rows and on the columns of one call


def read(image: np.ndarray, x: np.ndarray, y: np.ndarray | None = None) -> np.ndarray:
    """An image at points x and y, float32 [a, b], or x [a, b, 2]. Fast, but positions may be rounded to 1/32 px."""
    import cv2

    for axis in (0, 1):
        if x.shape[axis] > MAX_REMAP_SIDE:
            cuts = range(MAX_REMAP_SIDE, x.shape[axis], MAX_REMAP_SIDE)
            xs = np.split(x, cuts, axis)
            ys = [None] * len(xs) if y is None else np.split(y, cuts, axis)
            return np.concatenate([read(image, *part) for part in zip(xs, ys, strict=True)], axis)
    return cv2.remap(image, x, y, cv2.INTER_LINEAR, borderMode=cv2.BORDER_REPLICATE)  # type: ignore[arg-type]


def corners(xy: np.ndarray, sides: np.ndarray) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    """The cells int [4, N] around points [N, 2], numbered row by row, and how far across and down [N] these lie.

    ``sides`` are (w, h) of the grid, one for all points or [N, 2]. NaN counts as 0.
    """
    x, y = np.fmin(np.fmax(xy, 0), sides - 1).T
    left, top, width = x.astype(np.int64), y.astype(np.int64), sides[..., 0]
    cell, right, low = top * width + left, left + 1 < width, (top + 1 < sides[..., 1]) * width
    return np.array([cell, cell + right, cell + low, cell + low + right]), x - left, y - top


def mixed(values: Callable[[np.ndarray], np.ndarray], xy: np.ndarray, sides: np.ndarray) -> np.ndarray:
    """Interpolate a table bilinearly to [N, C]. ``values`` maps the cells of :func:`corners` to float32 [4, N, C]."""
    cells, *inside = corners(xy, sides)
    (a, b, c, d), (across, down) = values(cells), (of.astype(np.float32)[:, None] for of in inside)
    above, below = a + (b - a) * across, c + (d - c) * across
    return above + (below - above) * down


def tensor_corners(x: Tensor, y: Tensor, h: int, w: int) -> tuple[Tensor, Tensor, Tensor]:
    """:func:`corners` for torch, with gradients. NaN stays a value and never becomes an index."""
    import torch

    x, y = x.clamp(0, w - 1), y.clamp(0, h - 1)
    left, top = (at.detach().floor().nan_to_num_(0).clamp_(0, max(side - 2, 0)) for at, side in ((x, w), (y, h)))
    cell, right, low = top.long() * w + left.long(), min(w - 1, 1), w * min(h - 1, 1)
    return torch.stack([cell, cell + right, cell + low, cell + low + right]), x - left, y - top
