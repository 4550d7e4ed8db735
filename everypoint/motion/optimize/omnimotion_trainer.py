"""Training of OmniMotion (kind field): rays through a canonical field, with the published losses."""

from __future__ import annotations

from typing import NamedTuple

import torch
from torch import Tensor

from everypoint import bilinear
from everypoint.config.optimize import OptimizeOptions
from everypoint.geometry import inside_index
from everypoint.motion.models.omnimotion import OmniMotionModel, Traced
from everypoint.motion.optimize import omnimotion_losses, ramps
from everypoint.motion.optimize.draws import Batch, mix
from everypoint.motion.optimize.ray_sampler import RaySampler
from everypoint.motion.optimize.ray_trainer import RayTrainer
from everypoint.motion.optimize.trainer import Plan

_JITTER = 2**61  # random stream of the positions of samples along rays


class Given(NamedTuple):
    """Everything random in a step."""

    batch: Batch
    places: Tensor  # [R, K] position of each sample in its interval


class FieldTrainer(RayTrainer):
    """Also takes ``images`` uint8 [T, H, W, 3], the working frames, on the device of the model."""

    model: OmniMotionModel

    def __init__(self, model: OmniMotionModel, sampler: RaySampler, images: Tensor, options: OptimizeOptions) -> None:
        super().__init__(model, sampler, options, (options.field_learning_rate, model.field.parameters()))
        self.images = images
        self._jitter = mix(sampler.seed, _JITTER)

    def plan(self, step: int) -> Plan:
        """The plan of all ray trainers, and whether the nearest samples are empty."""
        plan = super().plan(step)
        near = ramps.near_masked(step, self.options.steps, self.model.options.losses.mask_near)
        return plan._replace(flags=(*plan.flags, near))

    def draw(self, step: int) -> Given:
        """The batch of a step with the positions of its samples."""
        batch = self.sampler.draw(step)
        return Given(batch, self._places(len(batch.rows), step))

    def note(self, given: Given, error: Tensor) -> None:
        """Update the running means of the errors."""
        super().note(given.batch, error)

    def losses(self, given: Given, plan: Plan) -> tuple[dict[str, Tensor], Tensor]:
        """Weighted loss terms (scalars) and the error [R] in px."""
        batch, weights, (_, near) = given.batch, plan.weights, plan.flags
        parts, shape = self.model.parts(), (self.sampler.options.pairs, self.sampler.options.points)
        traced = self.model.trace(batch.xy_i, batch.i, batch.j, parts, given.places, near)
        terms = {"flow": omnimotion_losses.flow(traced.xy, batch.xy_j, batch.omega, self.model.frame_size)}
        if "flow_difference" in weights:
            by_pair = (values.unflatten(0, shape) for values in (traced.xy, batch.xy_j, batch.omega))
            terms["flow_difference"] = omnimotion_losses.flow_difference(*by_pair)
        if "colour" in weights:
            terms["colour"] = self._colour(batch, traced, shape)
        terms["depth_range"] = omnimotion_losses.depth_range(traced.mapped[..., 2], self.model.near, self.model.far)
        if "distortion" in weights:
            terms["distortion"] = omnimotion_losses.distortion(traced.masked, traced.depths)
        if "acceleration" in weights:
            terms["acceleration"] = self.acceleration(batch, traced.local, traced.canonical, parts)
        return self.weighted(terms, weights), (traced.xy - batch.xy_j).detach().norm(dim=-1)

    def _places(self, rays: int, step: int) -> Tensor:
        """Position [R, K] of each sample in its interval; depends only on (seed, step)."""
        generator = torch.Generator(self.device).manual_seed(mix(self._jitter, step))
        return torch.rand(rays, self.model.samples, generator=generator, device=self.device)

    def _colour(self, batch: Batch, traced: Traced, shape: tuple[int, int]) -> Tensor:
        """Loss of the rendered colours and of their consecutive differences."""
        truth = frame_colours(self.images, batch.xy_i, batch.i).reshape(*shape, 3)
        rendered = traced.colour.reshape(*shape, 3)
        inside = inside_index(batch.xy_i, *self.model.frame_size).reshape(shape)
        return omnimotion_losses.colour(rendered, truth, inside) + omnimotion_losses.colour_difference(
            rendered, truth, inside
        )


def frame_colours(frames: Tensor, xy: Tensor, frame: Tensor) -> Tensor:
    """Colours float32 [R, 3] in 0..1 of frames uint8 [T, H, W, 3], at index points [R, 2] of the frames [R]."""
    cells, across, down = bilinear.tensor_corners(*xy.float().T, *frames.shape[1:3])
    (a, b, c, d), across, down = frames.flatten(1, 2)[frame, cells], across[:, None], down[:, None]
    return ((a * (1 - across) + b * across) * (1 - down) + (c * (1 - across) + d * across) * down) / 255
