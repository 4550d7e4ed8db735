"""CaDeX++'s bijection: all couplings of a chain as one differentiable operation."""

from __future__ import annotations

import functools

import torch
from torch import Tensor

from everypoint.config.models import Cadex
from everypoint.motion.models import fused_couplings
from everypoint.motion.models.bijection import Bijection, PlaneConditioner
from everypoint.motion.models.dense import dense
from everypoint.motion.models.fused_couplings import BlockWeights, Route, Stop
from everypoint.motion.models.planes import FractionGrid, TimeGrid

PER_FRAME = {"factors": (2.5, 7.5, 20), "scale": 0.1}  # time grids that tell all frames apart from the first step on
GUARD = 1e-3  # least spacing of the knots, and half of the least outer slope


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
        return fused_couplings.run(self._route(to=True), points.t(), frame[None], parts).t()

    def local(self, points: Tensor, frame: Tensor, parts: tuple[BlockWeights, ...]) -> Tensor:
        """Canonical points [N, 3] -> local points [N, 3] of frames [N]."""
        return fused_couplings.run(self._route(back=True), points.t(), frame[None], parts).t()

    def carry(self, points: Tensor, i: Tensor, j: Tensor, parts: tuple[BlockWeights, ...]) -> Tensor:
        """Local points [N, 3] of frames i [N] -> local points of frames j [N]."""
        return fused_couplings.run(self._route(to=True, back=True), points.t(), torch.stack([i, j]), parts).t()

    def _route(self, *, to: bool = False, back: bool = False) -> Route:
        stops = [Stop(block, axis, False, 0) for block, axis in enumerate(self.axes)] if to else []
        if back:
            stops += [Stop(block, axis, True, int(to)) for block, axis in reversed(list(enumerate(self.axes)))]
        return Route(tuple(stops), self.resolutions, self.guard)


def _ready(conditioner: PlaneConditioner, time: Tensor) -> BlockWeights:
    """Weights of one block, with the first layer already applied to the planes and to the time."""
    columns = conditioner.spatial.weight.split([plane.table.shape[1] for plane in conditioner.planes], 1)
    tables = [
        dense(plane.table, weight.contiguous()) for plane, weight in zip(conditioner.planes, columns, strict=True)
    ]
    return BlockWeights(
        torch.cat([*tables, conditioner.time(time) + conditioner.spatial.bias]),
        conditioner.middle.weight,
        conditioner.middle.bias,
        conditioner.last.weight,
        conditioner.last.bias,
    )
