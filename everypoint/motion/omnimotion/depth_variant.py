"""OmniMotion's bijection without its field, with one optimisable depth per pixel instead.

A pixel p of frame i is the single point (p, D_i(p)), where D starts from a depth prior. Look-ups are bilinear between
pixel centres, so a gradient reaches the four pixels around a point.
"""

from __future__ import annotations

from typing import NamedTuple

import torch
from torch import Tensor

from everypoint.base.artifacts.matches import Matches
from everypoint.config.models import Pixels
from everypoint.config.optimize import OptimizeOptions
from everypoint.motion.layers.grids import OCCLUSION_DEPTH, DepthGrid, normalise_depth
from everypoint.motion.model import Anchor, Transported
from everypoint.motion.omnimotion import objectives
from everypoint.motion.omnimotion.bijection import FrameParts, NvpBijection
from everypoint.motion.omnimotion.model import BoxModel
from everypoint.motion.omnimotion.sampler import RaySampler
from everypoint.motion.omnimotion.training import RayTrainer
from everypoint.motion.training.batches import Batch
from everypoint.motion.training.schedules import PUBLISHED_STEPS
from everypoint.motion.training.setup import Setup
from everypoint.motion.training.trainer import StepSettings
from everypoint.motion.training.warm_start import nearer_by_motion


class PixelsTraced(NamedTuple):
    """R pixels of frames i carried into frames j; with the shapes of rays that have one sample (K = 1)."""

    local: Tensor  # [R, 1, 3] the point in frame i
    canonical: Tensor  # [R, 1, 3] in the bijection's precision
    mapped: Tensor  # [R, 1, 3] the point in frame j
    xy: Tensor  # [R, 2] its index point in frame j
    z: Tensor  # [R] its depth in frame j, to be compared with ``depth(xy_j, j)``


class PixelDepthModel(BoxModel):
    """Maps pixels between any two frames by their own depth and a bijection."""

    def __init__(self, frames: int, frame_size: tuple[int, int], options: Pixels, seed: int) -> None:
        super().__init__(frames, frame_size, options)
        generator = torch.Generator().manual_seed(seed)
        self.near, self.far = options.near, options.far
        self.bijection = NvpBijection(frames, options.nvp, generator)
        self.point_bytes = 4 * options.nvp.hidden
        self.depth = DepthGrid(frames, self.frame_size, self.frame_size, (self.near + self.far) / 2)

    def set_depth(self, maps: Tensor) -> None:
        """Set the depth maps [T, H, W] in the units of the local space (see :func:`normalise_depth`)."""
        with torch.no_grad():
            self.depth.maps().copy_(maps)

    def lift(self, xy: Tensor, frame: Tensor) -> Tensor:
        """Local points [R, 1, 3] of index points [R, 2] of frames [R]."""
        return self.along_rays(xy, self.depth(xy, frame)[:, None], frame)

    def trace(self, xy: Tensor, i: Tensor, j: Tensor, parts: FrameParts | None = None) -> PixelsTraced:
        """Carry index points [R, 2] of frames i [R] into frames j [R] with everything that the losses need."""
        parts = self.frame_parameters() if parts is None else parts
        local = self.lift(xy, i)
        canonical = self.bijection.canonical(local, i, parts)
        mapped = self.bijection.local(canonical, j, parts).to(xy.dtype)
        return PixelsTraced(local, canonical, mapped, *self.project(mapped[:, 0], j))

    def anchor(self, xy: Tensor, frame: Tensor, parts: FrameParts) -> Anchor:
        points = self.bijection.canonical(self.lift(xy, frame), frame, parts)
        return Anchor(points, torch.ones_like(xy[:, :1]))

    def place(self, anchor: Anchor, frame: Tensor, parts: FrameParts) -> Transported:
        return self.project(self.bijection.local(anchor.points, frame, parts)[:, 0].to(anchor.weights.dtype), frame)

    def visibility(self, xy: Tensor, z: Tensor, frame: Tensor, parts: FrameParts) -> Tensor:
        """A point is hidden when it lies more than ``OCCLUSION_DEPTH`` behind the frame's depth there. The unit is
        half of the range of depths: relative to the scene, whatever its scale, and the unit of the box [0, 2].
        """
        behind = (z - self.depth(xy, frame)) / ((self.far - self.near) / 2)
        return torch.sigmoid(4 * (1 - behind / OCCLUSION_DEPTH))


MODEL = PixelDepthModel


class PixelsTrainer(RayTrainer):
    """Keeps the model close to the depth that it starts with."""

    model: PixelDepthModel

    def __init__(self, model: PixelDepthModel, sampler: RaySampler, options: OptimizeOptions) -> None:
        super().__init__(model, sampler, options, (options.depth_learning_rate, model.depth.parameters()))
        self.prior = model.depth.maps().detach().clone()

    def losses(self, given: Batch, plan: StepSettings) -> tuple[dict[str, Tensor], Tensor]:
        """Weighted loss terms (scalars) and the error [R] in px."""
        batch, weights, parts = given, plan.weights, self.model.frame_parameters()
        traced = self.model.trace(batch.xy_i, batch.i, batch.j, parts)
        terms = objectives.with_depth_maps(self.model, batch, traced, self.prior, parts, weights)
        return self.weighted(terms, weights), (traced.xy - batch.xy_j).detach().norm(dim=-1)


def trainer_for(matches: Matches, setup: Setup) -> PixelsTrainer:
    """The trainer of ``omnimotion-depth``. Without a prior it starts from a constant depth."""
    model, prior = setup.model_of(matches), setup.prior
    if model.options.motion_nearer:
        prior = nearer_by_motion(*(prior or (None, None)), matches, model.options.motion_nearer)
    if prior is not None:
        model.set_depth(normalise_depth(*prior, model.frame_size, model.near, model.far))
    sampler = RaySampler(matches, model.options.sampler, setup.published_run(PUBLISHED_STEPS))
    return PixelsTrainer(model.to(setup.device), sampler, setup.preset.optimize)
