"""Training of CaDeX++ (kind cadex) on flow matches and long-range matches, with depth maps held near their prior."""

from typing import NamedTuple, override

import numpy as np
import torch
from torch import Tensor

from everypoint.base.artifacts.matches import Matches
from everypoint.config.models import CadexLosses
from everypoint.config.optimize import OptimizeOptions
from everypoint.motion.cadex.method import CadexModel, objective
from everypoint.motion.cadex.sampler import CadexSampler
from everypoint.motion.training.batches import Batch
from everypoint.motion.training.schedules import scale_of
from everypoint.motion.training.setup import Setup
from everypoint.motion.training.trainer import StepSettings, Trainer
from everypoint.motion.training.warm_start import nearer_by_motion

DEPTH_CLIP = 10.0  # largest norm of the depth maps' gradient
SPIKE = 3.0  # largest norm of the bijection's gradient, over its usual norm
CADEX_STEPS = 22_000
LONG_DEPTH, LONG_DEPTH_PRIOR, LONG_DEPTH_SLOPE = 100, 10, 100  # relative to the weight of all long-range terms


class Given(NamedTuple):
    """Everything random in a step."""

    batch: Batch
    long: Batch | None  # long-range matches


class CadexTrainer(Trainer):
    """The depth maps that the model starts from are their prior, so they must be set before."""

    fall = 5000, 0.33

    def __init__(self, model: CadexModel, sampler: CadexSampler, options: OptimizeOptions) -> None:
        groups = [
            (options.learning_rate, model.bijection.parameters()),
            (options.depth_learning_rate, model.depth.parameters()),
        ]
        super().__init__(model, sampler, options, groups)
        self.prior = model.depth.map.detach().clone()

    @override
    def start_from(self, finished: torch.nn.Module) -> None:
        """Start from a finished model, and bring the prior to the scale of that model's, which its scene box keeps."""
        own = self.model.box_centre[2].clone()
        super().start_from(finished)
        self.prior *= self.model.box_centre[2] / own

    @override
    def plan(self, step: int) -> StepSettings:
        """Rates and weights of a step, and whether long-range matches far from the median are ignored."""
        weights = cadex_weights(step, self.options.steps, self.model.options.losses)
        counting = {name: weight for name, weight in weights.items() if weight}
        return StepSettings(self._rates(step), counting, (long_cut(step, self.sampler.scale),))

    @override
    def draw(self, step: int) -> Given:
        """The batches of a step."""
        return Given(self.sampler.draw(step), self.sampler.draw_long(step))

    @override
    def losses(self, given: Given, plan: StepSettings) -> tuple[dict[str, Tensor], None]:
        """Weighted loss terms (scalars) of dense and long-range matches; errors are not noted."""
        long = given.long if "long_range" in plan.weights else None
        terms = objective(self.model, self.prior, given.batch, long, cut_outliers=plan.flags[0])
        return self.weighted(terms, plan.weights), None

    @override
    def clip(self) -> None:
        """Limit the norm of the depth maps' gradient, as published, and rare spikes of the bijection's."""
        self.optimizer.clip_spike(self.optimizer.groups[0], SPIKE)
        torch.nn.utils.clip_grad_norm_(self.model.depth.parameters(), DEPTH_CLIP)


def flow_difference(step: int, scale: float, weight: float) -> float:
    """CaDeX++: weight of the flow differences, which rises evenly to ``weight`` at step 50,000."""
    return min(step / scale / 500_000, 0.1) * weight / 0.1


def long_range(step: int, scale: float = 1.0, weight: float = 1.0) -> float:
    """CaDeX++: weight of long-range matches. 1 before step 1000, 0.1 before 2000, 0.01 before 24,000, then 0."""
    at = step / scale + 1e-6  # as _periods
    return weight * (1.0 if at < 1000 else 0.1 if at < 2000 else 0.01 if at < 24_000 else 0.0)


def long_cut(step: int, scale: float = 1.0) -> bool:
    """CaDeX++: whether long-range matches far from the median are ignored, which starts at step 2000."""
    return step / scale + 1e-6 >= 2000


def cadex_weights(step: int, steps: int, options: CadexLosses) -> dict[str, float]:
    """Weights of all terms at a step of a run of ``steps``, by the names of :class:`CadexLosses`."""
    scale = scale_of(steps, options.ramp_steps, CADEX_STEPS)
    far = long_range(step, scale, options.long_range)
    return {
        "flow": options.flow,
        "flow_difference": flow_difference(step, scale, options.flow_difference),
        "depth": options.depth,
        "depth_prior": options.depth_prior,
        "depth_slope": options.depth_slope,
        "long_range": far,
        "long_depth": far * LONG_DEPTH,
        "long_depth_prior": far * LONG_DEPTH_PRIOR,
        "long_depth_slope": far * LONG_DEPTH_SLOPE,
    }


def trainer_for(matches: Matches, setup: Setup) -> CadexTrainer:
    """The trainer of ``cadex``. Without a prior it starts from a constant depth."""
    model, depth = setup.model_of(matches), None if setup.prior is None else setup.prior[0]
    if model.options.median_depth and depth is not None:
        depth = depth * (model.options.median_depth / np.median(depth[:, ::4, ::4].astype(np.float32)))
    if model.options.motion_nearer:
        depth = nearer_by_motion(depth, None, matches, model.options.motion_nearer)[0]
    if depth is not None:
        model.set_depth(depth)
    sampler = CadexSampler(matches, model.options.sampler, setup.published_run(CADEX_STEPS))
    return CadexTrainer(model.to(setup.device), sampler, setup.preset.optimize)
