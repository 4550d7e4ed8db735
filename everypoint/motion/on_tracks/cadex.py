"""What ``cadex-fast`` changes in CaDeX++'s model."""

import functools
from typing import override

import torch
from torch import Tensor

from everypoint.motion.cadex.method import NO_PRIOR, CadexBijection, CadexModel
from everypoint.motion.cadex.networks import TimeGrid
from everypoint.motion.model import Transported
from everypoint.motion.on_tracks.camera import SteadyModel

RELIEF = 0.12  # half of the range of depths in training on long tracks
# Time grids that tell all frames apart from the first step on.
PER_FRAME = functools.partial(TimeGrid, factors=(2.5, 7.5, 20), scale=0.1)


class SteadyCadex(SteadyModel, CadexModel):
    """Needs no depth prior. Its frames follow the camera, and its time grids may have a node per frame."""

    @override
    def new_bijection(self, generator: torch.Generator) -> CadexBijection:
        if self.options.time_grids == "published":
            return super().new_bijection(generator)
        return CadexBijection(self.frames, self.options, generator, PER_FRAME)

    @override
    def start_without_prior(self) -> None:
        """Let the scene box hold the frame between the depths 1 - ``RELIEF`` and 1 + ``RELIEF``."""
        corner = self.camera.lift(torch.zeros(2), torch.ones(())).abs()
        self.box_centre.copy_(torch.tensor([0, 0, NO_PRIOR]))
        self.box_half.copy_(torch.tensor([corner[0].clamp(min=1e-3), corner[1].clamp(min=1e-3), RELIEF]))

    @override
    def into_box(self, xy: Tensor, depth: Tensor, frame: Tensor) -> Tensor:
        return super().into_box(self.steady(xy, frame, z=depth), depth, frame)

    @override
    def into_frames(self, points: Tensor, frame: Tensor, like: Tensor) -> Transported:
        xy, z = super().into_frames(points, frame, like)
        return Transported(self.steady(xy, frame, back=True, z=z), z)
