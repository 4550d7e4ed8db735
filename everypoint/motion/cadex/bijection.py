"""CaDeX++'s bijection: piecewise-linear couplings whose parameters come from feature planes and time grids.

A look-up commutes with the linear layer after it. The first layer is therefore applied to the planes once per step,
and the first hidden layer of a point is one weighted sum of rows: four corners per plane, and the time of its frame.
Coordinates keep their type, and the networks run in the type of their weights.
"""

from __future__ import annotations

import functools
from typing import NamedTuple

import numpy as np
import torch
from torch import Tensor, nn

from everypoint.base.numerics import bilinear
from everypoint.config.models import Cadex, Planes
from everypoint.motion.cadex.features import FractionGrid, Plane, TimeGrid
from everypoint.motion.cadex.monotone import PARAMETERS, piecewise_linear
from everypoint.motion.layers.couplings import Chain, has_compiled_loops
from everypoint.motion.layers.grids import rectified_sum
from everypoint.motion.layers.linear import DrawnLinear, Layer, perceptron
from everypoint.motion.layers.operations import operation

PER_FRAME = {"factors": (2.5, 7.5, 20), "scale": 0.1}  # time grids that tell all frames apart from the first step on
GUARD = 1e-3  # least spacing of the knots, and half of the least outer slope
SLOPE = 0.01  # of the leaky rectifiers
POINTS_AT_ONCE = 16384  # that fit a processor's cache; with fewer, the additional calls cost more than it saves


class BlockWeights(NamedTuple):
    """Weights of one coupling's network; computed once per step."""

    table: Tensor  # [rows, width], first layer of the nodes of all planes, then of the times of all frames
    middle: Tensor  # [width / 2, width]
    middle_bias: Tensor
    last: Tensor  # [10, width / 2]
    last_bias: Tensor


Parts = tuple[BlockWeights, ...]


class PlaneConditioner(nn.Module):
    """The layers that compute a coupling's parameters from the features of two coordinates and of the time."""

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
        self.middle = DrawnLinear(width, width // 2, generator)
        self.last = DrawnLinear(width // 2, PARAMETERS, generator)
        with torch.no_grad():  # so that the chain starts close to the identity
            self.last.weight.mul_(0.1)
            self.last.bias.zero_()

    def forward(self, time: Tensor) -> BlockWeights:
        """The weights, with the first layer already applied to the planes and to the features [T, C] of all frames."""
        columns = self.spatial.weight.split([plane.table.shape[1] for plane in self.planes], 1)
        tables = [plane.table @ weight.T for plane, weight in zip(self.planes, columns, strict=True)]
        table = torch.cat([*tables, self.time(time) + self.spatial.bias])
        return BlockWeights(table, self.middle.weight, self.middle.bias, self.last.weight, self.last.bias)


class Bijection(Chain):
    """Piecewise-linear couplings on feature planes.

    ``time`` may replace the :class:`TimeGrid` by another module with features of all frames.
    """

    def __init__(
        self,
        frames: int,
        options: Planes | Cadex,
        generator: torch.Generator,
        guard: float = 0.1,
        time: nn.Module | None = None,
    ) -> None:
        super().__init__()
        self.draw_axes(options.blocks, generator)
        self.resolutions, self.guard = options.plane_resolutions, guard
        self.time = TimeGrid(frames, options.time_channels, generator) if time is None else time
        self.conditioners = nn.ModuleList(
            PlaneConditioner(self.resolutions, options.plane_channels, self.time.channels, generator)
            for _ in range(options.blocks)
        )

    @operation
    def frame_parts(self) -> Parts:
        """Weights of all blocks, which are the same for all points; computed once per step."""
        time = self.time()
        return tuple(conditioner(time) for conditioner in self.conditioners)

    def couple(self, block: int, value: Tensor, kept: Tensor, frame: Tensor, parts: Parts, inverse: bool) -> Tensor:
        """See :meth:`Chain.couple`."""
        if value.is_cpu and len(value) > POINTS_AT_ONCE:
            pieces = zip(*(values.split(POINTS_AT_ONCE) for values in (value, kept, frame)), strict=True)
            return torch.cat([self.couple(block, *piece, parts, inverse) for piece in pieces])
        own = parts[block]
        hidden = rectified_sum(own.table, *self._look_ups(kept, frame, own.table.dtype), SLOPE)
        raw = perceptron(hidden, [Layer(own.middle, own.middle_bias), Layer(own.last, own.last_bias)], SLOPE)
        return self._moved(value, raw, inverse)

    @operation
    def _look_ups(self, kept: Tensor, frame: Tensor, dtype: torch.dtype) -> tuple[Tensor, Tensor]:
        """The rows [K, N] of a block's table for the kept coordinates [N, 2] of frames [N], and their weights."""
        a, b = kept.to(dtype).tanh().unbind(1)
        rows: list[Tensor] = []
        weights: list[Tensor] = []
        first = 0
        for size in self.resolutions:
            half = (size - 1) / 2
            corners, across, down = bilinear.tensor_corners((b + 1) * half, (a + 1) * half, size, size)
            top_right, low_right = (1 - down) * across, down * across
            rows += (first + corners).unbind()
            weights += [1 - down - top_right, top_right, down - low_right, low_right]
            first += size * size
        return torch.stack([*rows, first + frame]), torch.stack([*weights, torch.ones_like(a)])

    @operation
    def _moved(self, value: Tensor, raw: Tensor, inverse: bool) -> Tensor:
        """A coordinate [N] after the monotone function with these raw parameters [N, 10], or after its inverse."""
        share = raw.T.contiguous().sigmoid().to(value.dtype)
        return piecewise_linear(value, share, self.guard, inverse=inverse)


class CadexBijection(Bijection):
    """M: (local point, frame) <-> canonical point in scene units, where most of the scene lies in [-1, 1]^3.

    Published: 6 blocks, planes of 12^2 and 96^2 nodes with 32 features, networks 112 -> 56 -> 28 -> 10: 1,846,404
    parameters, and 304 q of the time grids.

    Source: Song et al., Track Everything Everywhere Fast and Robustly, ECCV 2024.
    """

    def __init__(self, frames: int, options: Cadex, generator: torch.Generator) -> None:
        grid = FractionGrid if options.time_grids == "published" else functools.partial(TimeGrid, **PER_FRAME)
        super().__init__(frames, options, generator, GUARD, grid(frames, options.time_channels, generator))

    def carry(self, points: Tensor, i: Tensor, j: Tensor, parts: Parts) -> Tensor:
        """Local points [N, 3] of frames i [N] -> local points of frames j [N]. A CPU trains with compiled loops."""
        table = parts[0].table
        if not (torch.is_grad_enabled() and has_compiled_loops(table.device) and table.dtype == torch.float32):
            return self.local(self.canonical(points, i, parts), j, parts)
        from everypoint.motion.cadex.loops import LANES, Couplings, Layout, Route, padded  # slow import

        weights = [torch.stack(of_blocks) for of_blocks in zip(*(padded(*block) for block in parts), strict=True)]
        layout = Layout(self.resolutions, tuple(range(weights[0].shape[2] // LANES)))
        times = torch.stack([i, j]).numpy() + sum(size * size for size in self.resolutions)  # they follow the planes
        route = Route(self.stops(False, True), times, layout, self.guard, np.float32(SLOPE))
        return Couplings.apply(points.T, route, *weights).T
