"""OmniMotion's bijection without its field, with one optimisable depth per pixel instead.

A pixel p of frame i is the single point (p, D_i(p)), where D starts from a depth prior. Look-ups are bilinear between
pixel centres, so a gradient reaches the four pixels around a point.
"""

from collections.abc import Container
from typing import NamedTuple, override

import torch
from torch import Tensor

from everypoint.base.artifacts.matches import Matches
from everypoint.config.models import Pixels
from everypoint.config.optimize import OptimizeOptions
from everypoint.motion.layers.grids import OCCLUSION_DEPTH, DepthGrid, normalise_depth
from everypoint.motion.model import Anchor, Transported
from everypoint.motion.omnimotion import losses
from everypoint.motion.omnimotion.method import BoxModel, FrameParts, Terms, acceleration_of, by_pair
from everypoint.motion.omnimotion.sampler import RaySampler
from everypoint.motion.omnimotion.training import RayTrainer
from everypoint.motion.omnimotion.variants.bijection import VariantBijection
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

    bijection_type = VariantBijection

    def __init__(self, frames: int, frame_size: tuple[int, int], options: Pixels, seed: int) -> None:
        super().__init__(frames, frame_size, options, torch.Generator().manual_seed(seed))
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

    @override
    def anchor(self, xy: Tensor, frame: Tensor, parts: FrameParts) -> Anchor:
        points = self.bijection.canonical(self.lift(xy, frame), frame, parts)
        return Anchor(points, torch.ones_like(xy[:, :1]))

    @override
    def place(self, anchor: Anchor, frame: Tensor, parts: FrameParts) -> Transported:
        return self.project(self.bijection.local(anchor.points, frame, parts)[:, 0].to(anchor.weights.dtype), frame)

    @override
    def visibility(self, xy: Tensor, z: Tensor, frame: Tensor, parts: FrameParts) -> Tensor:
        """A point is hidden when it lies more than ``OCCLUSION_DEPTH`` behind the frame's depth there. The unit is
        half of the range of depths: relative to the scene, whatever its scale, and the unit of the box [0, 2].
        """
        behind = (z - self.depth(xy, frame)) / ((self.far - self.near) / 2)
        return torch.sigmoid(4 * (1 - behind / OCCLUSION_DEPTH))


MODEL = PixelDepthModel


def objective(
    model: PixelDepthModel, batch: Batch, traced: PixelsTraced, prior: Tensor, parts: FrameParts, active: Container[str]
) -> Terms:
    """The terms of the loss before their weights. Nothing is rendered, so depth terms replace L_pho."""
    pairs, points = model.options.sampler.pairs, model.options.sampler.points
    terms = {"flow": point_distance(*by_pair(pairs, traced.xy, batch.xy_j, (batch.omega > 0).float()))}  # L_flo
    if "depth" in active:
        terms["depth"] = depth_agreement(traced.z, model.depth(batch.xy_j, batch.j), ~batch.occluded, points)
    if "depth_prior" in active:
        frames = batch.j[::points]
        terms["depth_prior"] = depth_prior(model.depth.maps()[frames], prior[frames])
    if "acceleration" in active:  # L_reg
        terms["acceleration"] = acceleration_of(model, batch.i, traced, parts, pairs)
    terms["depth_range"] = losses.depth_range(traced.mapped[..., 2], model.near, model.far)
    return terms


def point_distance(predicted: Tensor, target: Tensor, weight: Tensor) -> Tensor:
    """|predicted - target| in px of points [B, P, 2], summed over all and both axes, divided by P.

    ``weight`` [B, P] is 1 in the paper. 0 removes points without a match in this direction.
    """
    return ((predicted - target).abs().sum(-1) * weight).sum() / predicted.shape[1]


def depth_agreement(mapped: Tensor, stored: Tensor, seen: Tensor, points: int) -> Tensor:
    """|mapped depth - depth of frame j at the match| [R], summed over all points, divided by the ``points`` of a pair.

    The published code reads frame j's depth at the pixel indices of frame i, mostly of the first pair. Here it is read
    at the match. If frame j hides a point, its depth differs from the visible surface, so only ``seen`` points count.
    """
    return ((mapped - stored).abs() * seen).sum() / points


def depth_prior(depth: Tensor, prior: Tensor) -> Tensor:
    """Whole depth maps [N, H, W] against their prior: squared error of the slopes along x and y, and |difference|."""
    off = depth - prior
    slopes = [slope.square().mean() for slope in (off.diff(dim=-1), off.diff(dim=-2)) if slope.numel()]
    return sum(slopes, start=off.abs().mean())


class PixelsTrainer(RayTrainer):
    """Keeps the model close to the depth that it starts with."""

    model: PixelDepthModel

    def __init__(self, model: PixelDepthModel, sampler: RaySampler, options: OptimizeOptions) -> None:
        super().__init__(model, sampler, options, (options.depth_learning_rate, model.depth.parameters()))
        self.prior = model.depth.maps().detach().clone()

    @override
    def losses(self, given: Batch, plan: StepSettings) -> tuple[dict[str, Tensor], Tensor]:
        """Weighted loss terms (scalars) and the error [R] in px."""
        batch, weights, parts = given, plan.weights, self.model.frame_parameters()
        traced = self.model.trace(batch.xy_i, batch.i, batch.j, parts)
        terms = objective(self.model, batch, traced, self.prior, parts, weights)
        return self.weighted(terms, weights), (traced.xy - batch.xy_j).detach().norm(dim=-1)


def trainer_for(matches: Matches, setup: Setup) -> PixelsTrainer:
    """The trainer of ``omnimotion-depth``. Without a prior it starts from a constant depth."""
    model, prior = setup.model_of(matches), setup.prior
    if model.options.motion_nearer:
        depth, known = prior or (None, None)
        prior = nearer_by_motion(depth, known, matches, model.options.motion_nearer)
    if prior is not None:
        model.set_depth(normalise_depth(*prior, model.frame_size, model.near, model.far))
    sampler = RaySampler(matches, model.options.sampler, setup.published_run(PUBLISHED_STEPS))
    return PixelsTrainer(model.to(setup.device), sampler, setup.preset.optimize)
