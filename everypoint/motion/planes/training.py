"""Training of the model of kind planes. Each match is one 3-D point.

A batch has three parts of fixed size: matches of neighbouring frames, matches drawn by motion, and evenly drawn ones.
"""

from __future__ import annotations

import numpy as np
import torch
from torch import Tensor

from everypoint.base.artifacts.matches import Matches
from everypoint.config.models import PlanesDraws
from everypoint.config.optimize import OptimizeOptions
from everypoint.motion.planes.model import PlanesModel
from everypoint.motion.training.batches import Batch, Sampler, SamplingRun, between, random_numbers
from everypoint.motion.training.camera import camera_motion
from everypoint.motion.training.setup import Setup
from everypoint.motion.training.trainer import StepSettings, Trainer
from everypoint.motion.training.warm_start import depth_from_motion, motion_residual

CAMERA_RATE = 1e-5  # learning rate of the camera maps
FLOW_SCALE = 1.0  # px at which the distance of a match turns from square to linear
OCCLUSION_MARGIN = 0.05  # normalised depth by which a hidden point should lie behind what hides it
MOTION_QUANTILE = 0.9  # motion above this quantile is clipped to it: such matches are wrong


class PlanesTrainer(Trainer):
    """Model, optimiser and sampler of one run."""

    def __init__(self, model: PlanesModel, sampler: MatchSampler, options: OptimizeOptions) -> None:
        groups = [
            (options.learning_rate, model.bijection.parameters()),
            (options.depth_learning_rate, model.depth.parameters()),
            (CAMERA_RATE, [model.camera]),
        ]
        super().__init__(model, sampler, options, groups, betas=(0.9, 0.99))

    def clip(self) -> None:
        """Leave the gradients as they are; ``gradient_clip`` does not apply."""

    def losses(self, given: Batch, plan: StepSettings) -> tuple[dict[str, Tensor], Tensor]:
        """Weighted loss terms (scalars) and the error [B] in px."""
        batch, weights = given, self.model.options.losses
        moved = self.model.transport(batch.xy_i, batch.i, batch.j)
        distance = robust_distance(moved.xy, batch.xy_j, FLOW_SCALE)
        terms = {"flow": weights.flow * distance.mean()}
        if weights.depth or weights.occlusion:
            stored = self.model.depth(batch.xy_j, batch.j)
            terms["depth"] = weights.depth * depth_agreement(moved.z, stored, batch.occluded).mean()
            behind = occlusion_order(moved.z, stored, batch.occluded, OCCLUSION_MARGIN)
            terms["occlusion"] = weights.occlusion * behind.mean()
        return terms, (moved.xy - batch.xy_j).detach().norm(dim=-1)


# --------------------------------------------------------------------------- loss terms, one value per match


def robust_distance(predicted: Tensor, target: Tensor, scale: float) -> Tensor:
    """Charbonnier distance [B] of points [B, 2]: |d|^2 / (2 scale) when small, |d| when large (px).

    sqrt(|d|^2 + scale^2) - scale.
    """
    squared = (predicted - target).square().sum(-1)
    return torch.sqrt(squared + scale**2) - scale


def depth_agreement(mapped: Tensor, stored: Tensor, occluded: Tensor) -> Tensor:
    """|mapped - stored| [B] if the point is seen in both frames, 0 if it is occluded."""
    return (mapped - stored).abs() * ~occluded


def occlusion_order(mapped: Tensor, stored: Tensor, occluded: Tensor, margin: float) -> Tensor:
    """Hinge [B]: a hidden point should lie at least ``margin`` behind the surface that frame j shows."""
    return torch.relu(margin - (mapped - stored)) * occluded


class MatchSampler(Sampler):
    """``motion`` [M] is the distance of each match from the camera's motion (see warmstart), in any unit."""

    adjacent_share = 0.2  # share of draws from pairs of neighbouring frames
    motion_share = 0.4  # share of draws in proportion to ``motion``

    def __init__(self, matches: Matches, options: PlanesDraws, run: SamplingRun, motion: np.ndarray) -> None:
        super().__init__(matches, options, run)
        gap = np.abs(matches.pairs[:, 0] - matches.pairs[:, 1])[matches.rows_pair]
        self.adjacent_rows = self._tensor(np.flatnonzero(self._trainable & (gap == 1)))
        self._motion_table = _cumulated(self._tensor(motion.astype(np.float32)), self._tensor(self._trainable))
        adjacent = round(options.batch * self.adjacent_share) if len(self.adjacent_rows) else 0
        moving = min(round(options.batch * self.motion_share), options.batch - adjacent)
        self._parts = [adjacent, moving, options.batch - adjacent - moving]

    def candidates(self, step: int, factor: int) -> tuple[Batch, int]:
        uniform = random_numbers(self.seed, step, factor * self.options.batch, self.device)
        return self.gather(self.all_rows[between(0, len(self.all_rows), uniform)]), 1

    def draw(self, step: int) -> Batch:
        """The batch of a step."""
        adjacent, motion, even = random_numbers(self.seed, step, self.options.batch, self.device).split(self._parts)
        parts = (
            self.all_rows[between(0, len(self.all_rows), even)],
            self.adjacent_rows[between(0, len(self.adjacent_rows), adjacent)],
            torch.searchsorted(self._motion_table, motion, right=True),  # skips rows of weight zero
        )
        return self.gather(torch.cat(parts))


def _cumulated(weight: Tensor, trainable: Tensor) -> Tensor:
    """Cumulative distribution [M] float64 of the ``trainable`` rows by clipped weight [M]."""
    sample = weight[:: max(1, len(weight) // 100_000)]
    limit = torch.quantile(sample, MOTION_QUANTILE).clamp(min=1e-6)
    clipped = torch.minimum(weight, limit) + 0.02 * limit  # the floor keeps every row reachable
    total = torch.cumsum((clipped * trainable).double(), 0)
    return total / total[-1]


def trainer_for(matches: Matches, setup: Setup) -> PlanesTrainer:
    """The trainer of ``planes``, which starts from the camera's motion and a depth from independent motion."""
    model, camera, options = setup.model_of(matches), camera_motion(matches, setup.seed), setup.preset.optimize
    residual = motion_residual(matches, camera)
    model.set_camera(camera)
    if model.options.motion_depth:
        model.set_depth(depth_from_motion(matches, residual, model.depth.size, model.options.motion_depth))
    sampler = MatchSampler(matches, model.options.sampler, setup.run(options.steps), residual)
    return PlanesTrainer(model.to(setup.device), sampler, options)
