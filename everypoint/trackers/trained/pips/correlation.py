"""Correlations of PIPs++ between point templates and frames, computed without storing whole correlation volumes.

At each pyramid level, a point is compared with 7 x 7 positions around its estimate, one cell apart. All of them have
the same fractional offset. So 8 x 8 dot products on an integer lattice are enough: interpolating products gives the
same result as interpolating features, and positions outside the frame are zero either way. The lattice's features are
gathered once for all three templates, in blocks that fit the cache. Coarse levels have few more cells than a lattice.
There, all points of a frame are multiplied with the whole frame, and the lattice is selected from the products.

Positions are in cells of the finest level (pixels / 8), integers at the cells' centres.
"""

from __future__ import annotations

from typing import NamedTuple

import torch
import torch.nn.functional as F
from torch import Tensor

from everypoint.base.numerics.bilinear import tensor_corners

LEVELS = 4
RADIUS = 3
SIDE = 2 * RADIUS + 1
LATTICE = (SIDE + 1) ** 2
_FAR = 2.0**20  # cells; far outside every frame, where float32 still resolves a quarter of a cell


class Blocks(NamedTuple):
    """Block sizes of the look-up. They change results only by the rounding of sums."""

    gathered: int  # bytes of gathered features
    held_cells: int  # levels with at most this many cells are multiplied as a whole


BLOCKS = {"cpu": Blocks(2**21, 512), "cuda": Blocks(2**28, 2048)}  # by type of device


class Pyramid:
    """Features of F frames at four levels. Each level has half the size of the one before, rounded down."""

    def __init__(self, features: Tensor) -> None:
        self.rows: list[Tensor] = []  # [F * h * w, C]
        self.sizes: list[tuple[int, int]] = []
        for _ in range(LEVELS):
            self.sizes.append(tuple(features.shape[-2:]))
            self.rows.append(features.permute(0, 2, 3, 1).reshape(-1, features.shape[1]))
            features = F.avg_pool2d(features, 2)

    def sample(self, xy: Tensor, frames: Tensor) -> Tensor:
        """Finest-level features [..., C] at ``xy`` [..., 2] in ``frames`` [...]. Positions outside use the border."""
        h, w = self.sizes[0]
        xy = xy.nan_to_num()  # of a diverging training; on CUDA a wrong index would end the process
        cells, across, down = tensor_corners(xy[..., 0], xy[..., 1], h, w)
        a, b, c, d = (self._rows(frames * (h * w) + cell) for cell in cells)
        return torch.lerp(torch.lerp(a, b, across[..., None]), torch.lerp(c, d, across[..., None]), down[..., None])

    def _rows(self, index: Tensor) -> Tensor:
        return self.rows[0].index_select(0, index.flatten()).view(*index.shape, -1).float()


def windows(pyramid: Pyramid, templates: Tensor, xy: Tensor, frames: Tensor) -> Tensor:
    """Correlations between templates and the surroundings of positions, at all levels.

    Args:
        pyramid: B * S frames.
        templates: [B, N, S, K, C], already divided by sqrt(C).
        xy: [B, N, S, 2], in cells of the finest level.
        frames: long [B, N, S], the pyramid's frame of each position: b * S + s.

    Returns:
        float32 [B, N, S, K, 4 * 49], ordered by level, then x, then y within the window.
    """
    batch, points, length = xy.shape[:3]
    kinds = templates.shape[3]
    blocks = BLOCKS[xy.device.type]
    parts = []
    for level, (h, w) in enumerate(pyramid.sizes):
        centres = (xy / 2**level).nan_to_num().clamp(-_FAR, _FAR)
        low = centres.floor()
        cells, inside = _lattice(low.long(), h, w)  # [B, N, S, 64]
        if h * w <= blocks.held_cells:
            entries = _held(pyramid.rows[level], templates, cells)
        else:
            rows = cells + (frames * (h * w))[..., None]
            entries = _gathered(pyramid.rows[level], templates.flatten(0, 2), rows.flatten(0, 2), blocks.gathered)
        entries = entries.view(batch, points, length, kinds, LATTICE) * inside[..., None, :]
        fraction = (centres - low)[..., None, None, None, :]
        entries = entries.view(*entries.shape[:-1], SIDE + 1, SIDE + 1)
        entries = torch.lerp(entries[..., :-1, :], entries[..., 1:, :], fraction[..., 0])
        entries = torch.lerp(entries[..., :-1], entries[..., 1:], fraction[..., 1])
        parts.append(entries.flatten(-2))
    return torch.cat(parts, -1)


def _lattice(low: Tensor, h: int, w: int) -> tuple[Tensor, Tensor]:
    """Cells [..., 64] of the lattices that start at ``low`` - 3, ordered by x, then y, and which of them lie inside."""
    steps = torch.arange(-RADIUS, RADIUS + 2, device=low.device)
    x, y = low[..., 0, None] + steps, low[..., 1, None] + steps  # [..., 8]
    inside = ((x >= 0) & (x < w))[..., :, None] & ((y >= 0) & (y < h))[..., None, :]
    cells = y.clamp(0, h - 1)[..., None, :] * w + x.clamp(0, w - 1)[..., :, None]
    return cells.flatten(-2), inside.flatten(-2)


def _gathered(features: Tensor, templates: Tensor, rows: Tensor, at_once: int) -> Tensor:
    """Products [I, K, 64] of templates [I, K, C] with features at ``rows`` [I, 64], block by block."""
    channels = features.shape[1]
    step = max(1, at_once // (LATTICE * channels * features.element_size()))
    parts = []
    for start in range(0, len(rows), step):
        part = slice(start, start + step)
        found = features.index_select(0, rows[part].flatten()).view(-1, LATTICE, channels)
        parts.append(torch.bmm(templates[part], found.to(templates.dtype).transpose(1, 2)))
    return torch.cat(parts)


def _held(features: Tensor, templates: Tensor, cells: Tensor) -> Tensor:
    """Products [B, N, S, K, 64], selected from the products of each template [B, N, S, K, C] with its whole frame."""
    batch, points, length, kinds, channels = templates.shape
    maps = features.view(batch * length, -1, channels)
    rows = templates.transpose(1, 2).reshape(batch * length, points * kinds, channels)
    volume = torch.matmul(rows, maps.to(rows.dtype).transpose(1, 2)).view(batch, length, points, kinds, -1)
    index = cells.transpose(1, 2)[:, :, :, None].expand(-1, -1, -1, kinds, -1)
    return volume.gather(-1, index).transpose(1, 2)
