"""Feature planes and time grids, which are the inputs of a coupling's network.

A plane holds features over two coordinates in [-1, 1]; a time grid holds features over the frames of the video.
"""

from __future__ import annotations

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from everypoint import bilinear

TIME_FACTORS = (1, 5, 13)  # nodes of the time grids, times T / 20


def bilinear_rows(table: Tensor, rows: Tensor, fa: Tensor, fb: Tensor) -> Tensor:
    """Bilinear interpolation between four table rows per point -> [N, C].

    Args:
        table: [R, C].
        rows: int64 [4, N], the corners (0, 0), (0, 1), (1, 0), (1, 1) of each point's cell.
        fa, fb: [N], position inside the cell along the slow and the fast axis, 0..1.
    """
    return _BilinearRows.apply(table, rows, fa, fb)


class _BilinearRows(torch.autograd.Function):
    """:func:`bilinear_rows` with explicit gradients: one ``index_add_`` per corner, and no [4, N, C] copy is kept."""

    @staticmethod
    def forward(ctx, table: Tensor, rows: Tensor, fa: Tensor, fb: Tensor) -> Tensor:  # noqa: ANN001
        v00, v01, v10, v11 = (table.index_select(0, row) for row in rows)
        fa, fb = fa[:, None], fb[:, None]
        top = torch.lerp(v00, v01, fb)
        low = torch.lerp(v10, v11, fb)
        ctx.save_for_backward(rows, fa, fb, low - top, torch.lerp(v01 - v00, v11 - v10, fa))
        ctx.shape = table.shape
        return torch.lerp(top, low, fa)

    @staticmethod
    def backward(ctx, grad: Tensor) -> tuple:  # noqa: ANN001
        rows, fa, fb, along_a, along_b = ctx.saved_tensors
        table = grad.new_zeros(ctx.shape)
        low = grad * fa
        top = grad - low
        low_right, top_right = low * fb, top * fb
        for row, part in zip(rows, (top - top_right, top_right, low - low_right, low_right), strict=True):
            table.index_add_(0, row, part)
        return table, None, (grad * along_a).sum(-1), (grad * along_b).sum(-1)


class Plane(nn.Module):
    """Bilinear look-up in a [R * R, C] table over [-1, 1]^2 (nodes on the borders); initially N(0, 1) * ``scale``."""

    def __init__(self, resolution: int, channels: int, generator: torch.Generator, scale: float = 1e-4) -> None:
        super().__init__()
        self.resolution = resolution
        table = torch.randn(resolution * resolution, channels, generator=generator) * scale
        self.table = nn.Parameter(table)

    def forward(self, ab: Tensor) -> Tensor:
        """Features [N, C] at points ``ab`` [N, 2] of [-1, 1]^2."""
        size = self.resolution
        a, b = ((ab + 1) * ((size - 1) / 2)).unbind(-1)  # in nodes
        rows, fb, fa = bilinear.tensor_corners(b, a, size, size)
        return bilinear_rows(self.table, rows, fa, fb)


class TimeGrid(nn.Module):
    """Features of every frame: 1-D grids of several resolutions, linearly interpolated and concatenated.

    The resolutions of CaDeX++ are q, 5q and 13q with q = T // 20, which requires 20 frames. Here a grid has at least 2
    and at most T nodes, so that clips of any length work.
    """

    def __init__(
        self,
        frames: int,
        channels: int,
        generator: torch.Generator,
        factors: tuple[float, ...] = (),
        scale: float = 1e-3,
    ) -> None:
        super().__init__()
        sizes = [min(max(int(frames * factor // 20), 2), max(frames, 2)) for factor in factors or TIME_FACTORS]
        self.grids = nn.ParameterList(
            nn.Parameter(torch.randn(1, channels, size, generator=generator) * scale) for size in sizes
        )
        self.frames = frames
        self.channels = channels * len(sizes)

    def forward(self) -> Tensor:
        """Features of all frames [T, channels]."""
        rows = [F.interpolate(grid, self.frames, mode="linear", align_corners=True)[0].T for grid in self.grids]
        return torch.cat(rows, -1)


class FractionGrid(nn.Module):
    """Features of every frame as in CaDeX++: 1-D grids over the time t / T of frames t = 0 .. T - 1.

    The grids have q, 5 q and 13 q nodes with q = T // 20, or 1 for short clips. The last node is at time 1, slightly
    after the last frame.
    """

    def __init__(self, frames: int, channels: int, generator: torch.Generator) -> None:
        super().__init__()
        sizes = [max(frames // 20, 1) * factor for factor in TIME_FACTORS]
        self.grids = nn.ParameterList(
            nn.Parameter(torch.randn(size, channels, generator=generator) * 1e-3) for size in sizes
        )
        self.channels = channels * len(sizes)
        time = torch.arange(frames, dtype=torch.float64) / frames
        last = torch.tensor(sizes)[:, None] - 1  # node of each grid
        where = time * last  # [grids, T]
        self.register_buffer("low", where.long(), persistent=False)
        self.register_buffer("inside", where.frac().float()[..., None], persistent=False)

    def forward(self) -> Tensor:
        """Features of all frames [T, channels]."""
        found = []
        for grid, low, inside in zip(self.grids, self.low, self.inside, strict=True):
            high = (low + 1).clamp(max=len(grid) - 1)
            found.append(torch.lerp(grid.index_select(0, low), grid.index_select(0, high), inside))
        return torch.cat(found, -1)
