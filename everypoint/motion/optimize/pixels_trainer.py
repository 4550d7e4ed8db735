"""Training of the model with one depth per pixel (kind pixels): OmniMotion's bijection without its field."""

from __future__ import annotations

from torch import Tensor

from everypoint.config.optimize import OptimizeOptions
from everypoint.motion.models.pixels import PixelDepthModel
from everypoint.motion.optimize import omnimotion_losses
from everypoint.motion.optimize.draws import Batch
from everypoint.motion.optimize.ray_sampler import RaySampler
from everypoint.motion.optimize.ray_trainer import RayTrainer
from everypoint.motion.optimize.trainer import Plan


class PixelsTrainer(RayTrainer):
    """Keeps the model close to the depth that it starts with."""

    model: PixelDepthModel

    def __init__(self, model: PixelDepthModel, sampler: RaySampler, options: OptimizeOptions) -> None:
        super().__init__(model, sampler, options, (options.depth_learning_rate, model.depth.parameters()))
        self.prior = model.depth.maps().detach().clone()

    def losses(self, given: Batch, plan: Plan) -> tuple[dict[str, Tensor], Tensor]:
        """Weighted loss terms (scalars) and the error [R] in px."""
        batch, weights, parts, sampler = given, plan.weights, self.model.parts(), self.sampler.options
        shape = (sampler.pairs, sampler.points)
        traced = self.model.trace(batch.xy_i, batch.i, batch.j, parts)
        by_pair = (values.unflatten(0, shape) for values in (traced.xy, batch.xy_j, (batch.omega > 0).float()))
        terms = {"flow": omnimotion_losses.point_distance(*by_pair)}
        if "depth" in weights:
            stored = self.model.depth(batch.xy_j, batch.j)
            terms["depth"] = omnimotion_losses.depth_agreement(traced.z, stored, ~batch.occluded, sampler.points)
        if "depth_prior" in weights:
            frames = batch.j.reshape(shape)[:, 0]
            terms["depth_prior"] = omnimotion_losses.depth_prior(self.model.depth.maps()[frames], self.prior[frames])
        terms["depth_range"] = omnimotion_losses.depth_range(traced.mapped[..., 2], self.model.near, self.model.far)
        if "acceleration" in weights:
            terms["acceleration"] = self.acceleration(batch, traced.local, traced.canonical, parts)
        return self.weighted(terms, weights), (traced.xy - batch.xy_j).detach().norm(dim=-1)
