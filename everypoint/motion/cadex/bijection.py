"""CaDeX++'s bijection: piecewise-linear couplings on feature planes, in a plain form and as one fused operation."""

from __future__ import annotations

import functools

import torch
from torch import Tensor, nn

from everypoint.config.models import Cadex, Planes
from everypoint.motion.cadex import fused
from everypoint.motion.cadex.features import FractionGrid, Plane, TimeGrid
from everypoint.motion.cadex.fused import BlockWeights, Route, Stop
from everypoint.motion.cadex.monotone import MonotonePiecewiseLinear
from everypoint.motion.layers.couplings import Chain
from everypoint.motion.layers.linear import DrawnLinear

PER_FRAME = {"factors": (2.5, 7.5, 20), "scale": 0.1}  # time grids that tell all frames apart from the first step on
GUARD = 1e-3  # least spacing of the knots, and half of the least outer slope


class PlaneConditioner(nn.Module):
    """A small network that computes a coupling's parameters from two coordinates and the frame.

    Its inputs are features of planes and of the time. The time half of the first layer (``time``) is evaluated once per
    frame, not once per point.
    """

    def __init__(
        self, outputs: int, resolutions: tuple[int, ...], channels: int, time_channels: int, generator: torch.Generator
    ) -> None:
        super().__init__()
        self.planes = nn.ModuleList(Plane(size, channels, generator) for size in resolutions)
        spatial = channels * len(resolutions)
        inputs = spatial + time_channels
        width = inputs // 2
        self.spatial = DrawnLinear(spatial, width, generator, fan_in=inputs)
        self.time = DrawnLinear(time_channels, width, generator, fan_in=inputs, bias=False)
        self.middle = DrawnLinear(width, width // 2, generator)
        self.last = DrawnLinear(width // 2, outputs, generator)
        with torch.no_grad():  # so that the chain starts close to the identity
            self.last.weight.mul_(0.1)
            self.last.bias.zero_()

    def forward(self, kept: Tensor, time_part: Tensor) -> Tensor:
        """Raw parameters [N, outputs] from kept coordinates [N, 2] and the gathered time part [N, width]."""
        ab = torch.tanh(kept)
        features = torch.cat([plane(ab) for plane in self.planes], -1)
        hidden = nn.functional.leaky_relu(self.spatial(features) + time_part)
        hidden = nn.functional.leaky_relu(self.middle(hidden))
        return self.last(hidden)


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
        self.coupling = MonotonePiecewiseLinear(guard)
        self.time = TimeGrid(frames, options.time_channels, generator) if time is None else time
        self.conditioners = nn.ModuleList(
            PlaneConditioner(
                self.coupling.count, options.plane_resolutions, options.plane_channels, self.time.channels, generator
            )
            for _ in range(options.blocks)
        )

    def frame_parts(self) -> list[Tensor]:
        """The time half of each block's first layer for all frames [T, width]; computed once per step."""
        time = self.time()
        return [conditioner.time(time) for conditioner in self.conditioners]

    def couple(self, block: int, value: Tensor, kept: Tensor, frame: Tensor, parts: list, inverse: bool) -> Tensor:
        raw = self.conditioners[block](kept, parts[block].index_select(0, frame))
        return self.coupling.invert(value, raw) if inverse else self.coupling.evaluate(value, raw)


class CadexBijection(Bijection):
    """M: (local point, frame) <-> canonical point in scene units, where most of the scene lies in [-1, 1]^3.

    The methods of :class:`Bijection` are the plain reference.

    Published: 6 blocks, planes of 12^2 and 96^2 nodes with 32 features, networks 112 -> 56 -> 28 -> 10: 1,846,404
    parameters, and 304 q of the time grids.

    Source: Song et al., Track Everything Everywhere Fast and Robustly, ECCV 2024.
    """

    def __init__(self, frames: int, options: Cadex, generator: torch.Generator) -> None:
        grid = FractionGrid if options.time_grids == "published" else functools.partial(TimeGrid, **PER_FRAME)
        super().__init__(frames, options, generator, GUARD, grid(frames, options.time_channels, generator))
        self.resolutions, self.guard = options.plane_resolutions, GUARD

    def frame_parts(self) -> tuple[BlockWeights, ...]:
        """Weights of all blocks, which are the same for all points; computed once per step."""
        time = self.time()
        return tuple(_ready(conditioner, time) for conditioner in self.conditioners)

    def canonical(self, points: Tensor, frame: Tensor, parts: tuple[BlockWeights, ...]) -> Tensor:
        """Local points [N, 3] of frames [N] -> canonical points [N, 3]."""
        return fused.run(self._route(to=True), points.t(), frame[None], parts).t()

    def local(self, points: Tensor, frame: Tensor, parts: tuple[BlockWeights, ...]) -> Tensor:
        """Canonical points [N, 3] -> local points [N, 3] of frames [N]."""
        return fused.run(self._route(back=True), points.t(), frame[None], parts).t()

    def carry(self, points: Tensor, i: Tensor, j: Tensor, parts: tuple[BlockWeights, ...]) -> Tensor:
        """Local points [N, 3] of frames i [N] -> local points of frames j [N]."""
        return fused.run(self._route(to=True, back=True), points.t(), torch.stack([i, j]), parts).t()

    def _route(self, *, to: bool = False, back: bool = False) -> Route:
        stops = [Stop(block, axis, False, 0) for block, axis in enumerate(self.axes)] if to else []
        if back:
            stops += [Stop(block, axis, True, int(to)) for block, axis in reversed(list(enumerate(self.axes)))]
        return Route(tuple(stops), self.resolutions, self.guard)


def _ready(conditioner: PlaneConditioner, time: Tensor) -> BlockWeights:
    """Weights of one block, with the first layer already applied to the planes and to the time."""
    columns = conditioner.spatial.weight.split([plane.table.shape[1] for plane in conditioner.planes], 1)
    tables = [plane.table @ weight.T for plane, weight in zip(conditioner.planes, columns, strict=True)]
    return BlockWeights(
        torch.cat([*tables, conditioner.time(time) + conditioner.spatial.bias]),
        conditioner.middle.weight,
        conditioner.middle.bias,
        conditioner.last.weight,
        conditioner.last.bias,
    )
