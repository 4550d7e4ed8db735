"""RAFT's correlation lookup, with or without storing the correlations of all pairs of cells.

Level l of the pyramid contains <f1(p), f2(q)> / sqrt(C) for all cells p of the source and all cells q of the target
after l average poolings. Pooling these correlations over q equals pooling the features f2, so each of them can also be
computed from the features when it is needed. An iteration reads a window of (2r + 1)^2 positions around each centre,
for which it needs (2r + 2)^2 cells.

The full volume grows with the fourth power of the frame's side: 0.2 GiB per pair at 480p, 5 GiB at 1080p. Three
quarters of it belong to the finest level. So we store the coarsest levels that fit within a limit, and compute the
finer ones during lookup:

* :class:`TiledLevel` (CPU) divides the source into tiles. The windows of a tile overlap, so one small matrix product
  computes all their correlations.
* :class:`GatheredLevel` (CUDA) gathers the features of each window and multiplies them. Its shapes do not depend on the
  positions, so it never waits for the device.

The results differ only in the order of float32 sums. Outside the target, the correlation is zero. AllTracker's rules
differ (``border``): outside, the correlation is that of the nearest cell, and where a side is odd, three cells become
one instead of dropping the last.

Source: Teed and Deng, RAFT, ECCV 2020, section 3.2 and the memory-efficient variant of its appendix.
"""

from __future__ import annotations

import itertools
from typing import Protocol

import torch
import torch.nn.functional as F
from torch import Tensor

from everypoint.base.numerics.reproducible import linear
from everypoint.geometry import xy_like

TILE = 8  # side of a tile in cells at the finest level; TILE * 2^l at level l
GATHER_BYTES = 2**27  # gathered features in memory at once
FLOAT = 4  # bytes
SAMPLED_AT_ONCE = 2**15  # cuDNN's grid_sample takes fewer than 65,536 images


class Level(Protocol):
    """One level of the pyramid."""

    def windows(self, centres: Tensor) -> Tensor:
        """Correlations around ``centres`` [B, h, w, 2] (x, y in cells of this level) -> [B, h, w, (2r + 1)^2].

        Within a window, y changes fastest.
        """
        ...


class HeldLevel:
    """A level whose correlations are stored."""

    def __init__(self, volume: Tensor, radius: int, *, border: bool = False) -> None:
        self.volume, self.border = volume, border  # volume: [B * h * w, 1, hl, wl]
        self.offsets = _offsets(radius, volume.device)

    def windows(self, centres: Tensor) -> Tensor:
        """See :class:`Level`."""
        found = _sample(self.volume, centres.reshape(-1, 2), self.offsets, self.border)
        return found.reshape(*centres.shape[:3], -1)


class TiledLevel:
    """A level whose correlations are computed for one tile of source cells at a time, and only where they are needed.

    A tile needs at most TILE^2 * h * w floats at every level.
    """

    def __init__(self, f1: Tensor, f2: Tensor, radius: int, level: int, *, border: bool = False) -> None:
        self.f1, self.f2 = f1, f2  # [B, h, w, C], divided by sqrt(C); [B, hl, wl, C], contiguous
        self.radius, self.side, self.border = radius, TILE << level, border
        self.offsets = _offsets(radius, f1.device)

    def windows(self, centres: Tensor) -> Tensor:
        """See :class:`Level`."""
        batch, h, w, _ = centres.shape
        result = centres.new_empty(batch, h, w, self.offsets[..., 0].numel())
        corners = itertools.product(range(batch), range(0, h, self.side), range(0, w, self.side))
        for (b, y, x), box in zip(corners, self._boxes(centres), strict=True):
            tile = b, slice(y, y + self.side), slice(x, x + self.side)
            result[tile] = self._tile(self.f1[tile], self.f2[b], centres[tile], box)
        return result

    def _boxes(self, centres: Tensor) -> list[list[int]]:
        """Bounding boxes (x0, y0, x1, y1), inclusive, of the target cells that each tile of [B, h, w, 2] needs."""
        size = centres.new_tensor([self.f2.shape[2] - 1, self.f2.shape[1] - 1])
        signed = torch.cat([-centres, centres], -1).nan_to_num().permute(0, 3, 1, 2)
        extremes = F.max_pool2d(signed, self.side, ceil_mode=True).permute(0, 2, 3, 1).reshape(-1, 4)
        least, most = -extremes[:, :2], extremes[:, 2:]
        low = (least.floor() - self.radius).minimum(size - 1).clamp(min=0)  # at least two cells, if possible
        high = (most.floor() + self.radius + 1).minimum(size).maximum(low + 1)
        return torch.cat([low, high], 1).long().tolist()

    def _tile(self, f1: Tensor, f2: Tensor, centres: Tensor, box: list[int]) -> Tensor:
        """Windows [th, tw, (2r + 1)^2] of a tile [th, tw, C] that needs only the ``box`` of f2 [hl, wl, C]."""
        x0, y0, x1, y1 = box
        part = f2[y0 : y1 + 1, x0 : x1 + 1]
        channels = part.shape[-1]
        volume = f1.reshape(-1, channels) @ part.reshape(-1, channels).T
        places = (centres - centres.new_tensor([x0, y0])).reshape(-1, 2)
        volume = volume.reshape(-1, 1, *part.shape[:2])
        return _sample(volume, places, self.offsets, self.border).reshape(*centres.shape[:2], -1)


class GatheredLevel:
    """A level whose features are gathered and multiplied, ``GATHER_BYTES`` at a time."""

    def __init__(self, f1: Tensor, f2: Tensor, radius: int, *, border: bool = False) -> None:
        self.f1, self.f2 = f1.flatten(0, 2), f2.flatten(0, 2)  # [B * h * w, C], divided by sqrt(C); [B * hl * wl, C]
        self.size = tuple(f2.shape[1:3])
        self.radius, self.border = radius, border

    def windows(self, centres: Tensor) -> Tensor:
        """See :class:`Level`."""
        batch, h, w, _ = centres.shape
        first = torch.arange(batch, device=centres.device) * (self.size[0] * self.size[1])
        first = first[:, None].expand(-1, h * w).reshape(-1)  # first row of f2 for the target of each cell
        flat, side = centres.reshape(-1, 2), 2 * self.radius + 2
        step = max(1, GATHER_BYTES // (side * side * self.f1.shape[1] * FLOAT))
        parts = [slice(start, start + step) for start in range(0, len(flat), step)]
        return torch.cat([self._windows(self.f1[p], flat[p], first[p]) for p in parts]).reshape(batch, h, w, -1)

    def _windows(self, f1: Tensor, centres: Tensor, first: Tensor) -> Tensor:
        """Windows [n, (2r + 1)^2] of cells with features [n, C], centres [n, 2] and first rows of their targets [n]."""
        hl, wl = self.size
        far = 2.0**24  # far outside every frame, but still exact in float32
        centres = centres.nan_to_num().clamp(-far, far)
        low = centres.floor()
        lattice = torch.arange(-self.radius, self.radius + 2, device=f1.device)
        x, y = (low.long()[:, i, None] + lattice for i in (0, 1))  # [n, 2r + 2]
        inside = ((x >= 0) & (x < wl))[:, :, None] & ((y >= 0) & (y < hl))[:, None, :]
        rows = first[:, None, None] + y.clamp(0, hl - 1)[:, None, :] * wl + x.clamp(0, wl - 1)[:, :, None]
        gathered = self.f2[rows.flatten(1)]  # [n, (2r + 2)^2, C]
        entries = torch.matmul(gathered, f1[:, :, None]).reshape(inside.shape)
        if not self.border:
            entries = entries * inside
        fx, fy = (centres - low).reshape(-1, 2, 1, 1).unbind(1)
        entries = torch.lerp(entries[:, :-1], entries[:, 1:], fx)
        return torch.lerp(entries[:, :, :-1], entries[:, :, 1:], fy).flatten(1)


class Lookup:
    """The correlation lookup of one network call, with all levels."""

    def __init__(self, levels: list[Level]) -> None:
        self.levels = levels

    def windows(self, centres: Tensor) -> Tensor:
        """Windows around ``centres`` [B, 2, h, w] at all levels -> [B, levels * (2r + 1)^2, h, w], channels last."""
        centres = centres.permute(0, 2, 3, 1)
        return torch.cat([level.windows(centres / 2**i) for i, level in enumerate(self.levels)], -1).permute(0, 3, 1, 2)


def build_lookup(
    f1: Tensor, f2: Tensor, levels: int, radius: int, first_held: int, *, gathered: bool, border: bool = False
) -> Lookup:
    """Create the lookup from ``f1`` into ``f2`` [B, C, h, w] (float32).

    Args:
        f1: features of the source frames.
        f2: features of the target frames.
        levels: number of levels.
        radius: radius of the windows.
        first_held: the finest level that is stored; ``levels`` for none.
        gathered: whether finer levels use :class:`GatheredLevel` instead of :class:`TiledLevel`.
        border: whether the border's correlations continue outside, see the top of this file.
    """
    rows1 = (f1 / f1.shape[1] ** 0.5).permute(0, 2, 3, 1).contiguous()  # [B, h, w, C]
    pyramid: list[Level] = []
    volume: Tensor | None = None
    for level in range(levels):
        if level >= first_held:
            if volume is None:
                volume = _correlations(rows1, f2).reshape(-1, 1, *f2.shape[2:])
            else:
                volume = _halved(volume, border)
            pyramid.append(HeldLevel(volume, radius, border=border))
            continue
        rows2 = f2.permute(0, 2, 3, 1).contiguous()
        if gathered:
            pyramid.append(GatheredLevel(rows1, rows2, radius, border=border))
        else:
            pyramid.append(TiledLevel(rows1, rows2, radius, level, border=border))
        f2 = _halved(f2, border)
    return Lookup(pyramid)


def _correlations(rows: Tensor, maps: Tensor) -> Tensor:
    """Products [B, h w, hl wl] of all cells of ``rows`` [B, h, w, C] with those of ``maps`` [B, C, hl, wl]."""
    if len(rows) > 1:
        return rows.flatten(1, 2) @ maps.flatten(2)
    return linear(rows[0].flatten(0, 1), maps[0].flatten(1).T)[None]  # which is faster on a CPU


def _halved(maps: Tensor, border: bool) -> Tensor:
    """Means over 2 x 2 cells of [B, C, h, w]. With ``border``, three cells become one where a side is odd."""
    h, w = maps.shape[-2:]
    return F.adaptive_avg_pool2d(maps, (h // 2, w // 2)) if border and (h % 2 or w % 2) else F.avg_pool2d(maps, 2)


def level_bytes(batch: int, h: int, w: int, levels: int) -> list[int]:
    """Bytes of the stored correlations of each level, for ``batch`` pairs of maps (h, w)."""
    return [batch * h * w * (h >> level) * (w >> level) * FLOAT for level in range(levels)]


def looked_up_bytes(batch: int, h: int, w: int, channels: int, radius: int, first_held: int, *, gathered: bool) -> int:
    """Working memory in bytes for the levels that are not stored, for ``batch`` pairs of maps (h, w)."""
    if first_held == 0:
        return 0
    if not gathered:
        return 2 * TILE**2 * h * w * FLOAT  # a tile that needs the whole target, and the operands of the product
    lattice = batch * h * w * (2 * radius + 2) ** 2 * FLOAT * channels
    return min(lattice, GATHER_BYTES) * 9 // 8  # plus indices and masks


def first_held_level(mode: str, limit: float, batch: int, h: int, w: int, levels: int) -> int:
    """The finest level to store: 0 for mode ``volume``, ``levels`` (none) for ``sampled``.

    ``auto`` stores the coarsest levels that fit in ``limit`` bytes together.
    """
    if mode != "auto":
        return 0 if mode == "volume" else levels
    sizes = level_bytes(batch, h, w, levels)
    return next((level for level in range(levels) if sum(sizes[level:]) <= limit), levels)


def _offsets(radius: int, device: torch.device) -> Tensor:
    """Positions in a window relative to its centre, [2r + 1, 2r + 1, 2]; y changes fastest."""
    offset = torch.arange(-radius, radius + 1, dtype=torch.float32, device=device)
    return torch.stack(torch.meshgrid(offset, offset, indexing="ij"), -1)


def _sample(volume: Tensor, centres: Tensor, offsets: Tensor, border: bool) -> Tensor:
    """Bilinear values of [n, 1, h, w] at ``offsets`` [k, k, 2] from ``centres`` [n, 2] (x, y in cells).

    Outside they are the border's, or zero; then h and w must be above 1.
    """
    scale = 2 / xy_like(centres, max(volume.shape[-1] - 1, 1), max(volume.shape[-2] - 1, 1))
    positions = (centres * scale - 1)[:, None, None] + offsets * scale  # from -1 to 1
    outside = "border" if border else "zeros"
    parts = zip(volume.split(SAMPLED_AT_ONCE), positions.split(SAMPLED_AT_ONCE), strict=True)
    found = [F.grid_sample(part, at, align_corners=True, padding_mode=outside) for part, at in parts]
    return found[0] if len(found) == 1 else torch.cat(found)
