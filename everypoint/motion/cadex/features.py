"""Feature planes and time grids, which are the inputs of a coupling's network.

A plane holds features over two coordinates in [-1, 1]; a time grid holds features over the frames of the video.
"""

from __future__ import annotations

import torch
import torch.nn.functional as F
from torch import Tensor, nn

TIME_FACTORS = (1, 5, 13)  # nodes of the time grids, times T / 20


class Plane(nn.Module):
    """Features [R * R, C] at the nodes of a grid over [-1, 1]^2, whose outer nodes lie on the borders."""

    def __init__(self, resolution: int, channels: int, generator: torch.Generator) -> None:
        super().__init__()
        self.table = nn.Parameter(torch.randn(resolution * resolution, channels, generator=generator) * 1e-4)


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
