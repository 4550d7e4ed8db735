"""Training of the model of kind planes. Each match is one 3-D point."""

from __future__ import annotations

import torch
from torch import Tensor

from everypoint.config.optimize import OptimizeOptions
from everypoint.motion.models.planes_model import MotionModel
from everypoint.motion.optimize import ramps
from everypoint.motion.optimize.draws import Batch
from everypoint.motion.optimize.sampler import MatchSampler
from everypoint.motion.optimize.trainer import Plan, Trainer

CAMERA_RATE = 1e-5  # learning rate of the camera maps
FLOW_SCALE = 1.0  # px at which the distance of a match turns from square to linear
OCCLUSION_MARGIN = 0.05  # normalised depth by which a hidden point should lie behind what hides it


class PlanesTrainer(Trainer):
    """Model, optimiser and sampler of one run."""

    def __init__(self, model: MotionModel, sampler: MatchSampler, options: OptimizeOptions) -> None:
        groups = [
            (options.learning_rate, model.bijection.parameters()),
            (options.depth_learning_rate, model.depth.parameters()),
            (CAMERA_RATE, [model.camera]),
        ]
        super().__init__(model, sampler, options, groups, betas=(0.9, 0.99))

    def plan(self, step: int) -> Plan:
        """Rates; the weights are the same at all steps."""
        return Plan(self._scaled(ramps.cosine(step, self.options.steps)), {})

    def losses(self, given: Batch, plan: Plan) -> tuple[dict[str, Tensor], Tensor]:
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
