"""The network of a coupling, and its inputs: feature planes and time grids.

A plane holds features over two coordinates in [-1, 1]; a time grid holds features over the frames of the video.
"""

from __future__ import annotations

from typing import NamedTuple

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from everypoint.motion.layers.linear import DrawnLinear, Layer

PARAMETERS = 10  # of a piecewise-linear function: eight spacings of knots, and two outer slopes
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
    after the last frame. The authors' checkpoints count their frames from ``first`` = 1.
    """

    def __init__(self, frames: int, channels: int, generator: torch.Generator, first: int = 0) -> None:
        super().__init__()
        sizes = [max(frames // 20, 1) * factor for factor in TIME_FACTORS]
        self.grids = nn.ParameterList(
            nn.Parameter(torch.randn(size, channels, generator=generator) * 1e-3) for size in sizes
        )
        self.channels = channels * len(sizes)
        time = torch.arange(first, first + frames, dtype=torch.float64) / frames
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


class BlockWeights(NamedTuple):
    """Weights of one coupling's network; computed once per step."""

    table: Tensor  # [rows, width], first layer of the nodes of all planes, then of the times of all frames
    layers: list[Layer]  # the later ones: width -> width / 2 -> 10


class PlaneConditioner(nn.Module):
    """The layers that compute a coupling's parameters from the features of two coordinates and of the time.

    A look-up commutes with the linear layer after it. The first layer is therefore applied to the planes once per step,
    and the first hidden layer of a point is one weighted sum of rows: four corners per plane, and its frame's time.
    """

    def __init__(
        self, resolutions: tuple[int, ...], channels: int, time_channels: int, generator: torch.Generator
    ) -> None:
        super().__init__()
        self.planes = nn.ModuleList(Plane(size, channels, generator) for size in resolutions)
        spatial = channels * len(resolutions)
        inputs = spatial + time_channels
        width = inputs // 2
        self.spatial = DrawnLinear(spatial, width, generator, fan_in=inputs)
        self.time = DrawnLinear(time_channels, width, generator, fan_in=inputs, bias=False)
        self.middle = DrawnLinear(width, width // 2, generator)  # a checkpoint may have none
        self.last = DrawnLinear(width // 2, PARAMETERS, generator)
        with torch.no_grad():  # so that the chain starts close to the identity
            self.last.weight.mul_(0.1)
            self.last.bias.zero_()

    def forward(self, time: Tensor) -> BlockWeights:
        """The weights, with the first layer already applied to the planes and to the features [T, C] of all frames."""
        columns = self.spatial.weight.split([plane.table.shape[1] for plane in self.planes], 1)
        tables = [plane.table @ weight.T for plane, weight in zip(self.planes, columns, strict=True)]
        table = torch.cat([*tables, self.time(time) + self.spatial.bias])
        return BlockWeights(table, [linear.layer for linear in (self.middle, self.last) if linear])
