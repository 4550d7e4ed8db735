"""Training of CaDeX++ (kind cadex) on flow matches and long-range matches, with depth maps held near their prior."""

from typing import NamedTuple

import numpy as np
import torch
from torch import Tensor

from everypoint.base.artifacts.matches import Matches
from everypoint.config.models import CadexLosses
from everypoint.config.optimize import OptimizeOptions
from everypoint.geometry import inside_index
from everypoint.motion.cadex import losses
from everypoint.motion.cadex.model import CadexModel
from everypoint.motion.cadex.sampler import CadexSampler
from everypoint.motion.layers.operations import operation
from everypoint.motion.model import Transported
from everypoint.motion.omnimotion.schedules import (
    flow_difference,
)
from everypoint.motion.training.batches import Batch
from everypoint.motion.training.schedules import (
    scale_of,
)
from everypoint.motion.training.setup import Setup
from everypoint.motion.training.trainer import StepSettings, Trainer
from everypoint.motion.training.warm_start import nearer_by_motion

DEPTH_CLIP = 10.0  # largest norm of the depth maps' gradient
SPIKE = 3.0  # largest norm of the bijection's gradient, over its usual norm
LONG_CUT = 2.0  # from step 2,000 on, long-range matches off by more than this many medians do not count
CADEX_STEPS = 22_000
LONG_DEPTH, LONG_DEPTH_PRIOR, LONG_DEPTH_SLOPE = 100, 10, 100  # relative to the weight of all long-range terms
Terms = dict[str, Tensor]


class Given(NamedTuple):
    """Everything random in a step."""

    batch: Batch
    long: Batch | None  # long-range matches


class _Depths(NamedTuple):
    """Depths [2, 3, N] of matches in frame i and in frame j: of their cells, and of the left and upper neighbours."""

    stored: Tensor
    prior: Tensor


class _Ends(NamedTuple):
    """N matches carried into frames j, and the depth maps at their ends."""

    moved: Transported
    depth_j: Tensor  # [N]
    prior_j: Tensor
    slopes: Tensor  # [2, N, 2] in frame i and in frame j: left minus own, upper minus own
    prior_slopes: Tensor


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

    def start_from(self, finished: torch.nn.Module) -> None:
        """Start from a finished model, and bring the prior to the scale of that model's, which its scene box keeps."""
        own = self.model.box_centre[2].clone()
        super().start_from(finished)
        self.prior *= self.model.box_centre[2] / own

    def plan(self, step: int) -> StepSettings:
        """Rates and weights of a step, and whether long-range matches far from the median are ignored."""
        weights = cadex_weights(step, self.options.steps, self.model.options.losses)
        counting = {name: weight for name, weight in weights.items() if weight}
        return StepSettings(self._rates(step), counting, (long_cut(step, self.sampler.scale),))

    def draw(self, step: int) -> Given:
        """The batches of a step."""
        return Given(self.sampler.draw(step), self.sampler.draw_long(step))

    def losses(self, given: Given, plan: StepSettings) -> tuple[dict[str, Tensor], None]:
        """Weighted loss terms (scalars) of dense and long-range matches; errors are not noted."""
        long = given.long if "long_range" in plan.weights else None
        # Both kinds of matches share one pass through the couplings.
        batch = given.batch if long is None else Batch(*map(torch.cat, zip(given.batch, long, strict=True)))
        depths = self._depths(batch)
        moved = self.model.carry(batch.xy_i, depths.stored[0, 0], batch.i, batch.j, self.model.frame_parameters())
        kept = None if long is None else torch.ones_like(long.occluded)
        if long is not None and plan.flags[0]:
            kept = losses.within_medians(moved.xy[-len(long.rows) :], long.xy_j, LONG_CUT)
        return self.weighted(self._terms(given, moved, depths, kept), plan.weights), None

    @operation
    def _terms(self, given: Given, moved: Transported, depths: _Depths, kept: Tensor | None) -> Terms:
        """All terms before their weights. The long-range matches come last, and count where they are ``kept``."""
        dense = len(given.batch.rows)
        terms = self._dense_terms(given.batch, _ends(moved, depths, slice(dense)))
        if given.long is not None and kept is not None:
            terms |= _long_terms(given.long, _ends(moved, depths, slice(dense, None)), kept)
        return terms

    def clip(self) -> None:
        """Limit the norm of the depth maps' gradient, as published, and rare spikes of the bijection's."""
        self.optimizer.clip_spike(self.optimizer.groups[0], SPIKE)
        torch.nn.utils.clip_grad_norm_(self.model.depth.parameters(), DEPTH_CLIP)

    def _dense_terms(self, batch: Batch, ends: _Ends) -> Terms:
        matched, shape = (ends.moved.xy, batch.xy_j, batch.omega), (self.sampler.options.pairs, -1)
        inside = inside_index(ends.moved.xy, *self.model.frame_size)
        inside = inside & (ends.moved.z.abs() >= self.model.options.losses.least_depth)
        return {
            "flow": losses.flow(*matched, inside),
            "flow_difference": losses.flow_difference(*(values.unflatten(0, shape) for values in (*matched, inside))),
        } | _depth_terms(ends, ~batch.occluded, ~batch.occluded, inside)

    @operation
    def _depths(self, batch: Batch) -> _Depths:
        depth = self.model.depth
        rows = torch.cat([*depth.cells(batch.xy_i, batch.i), *depth.cells(batch.xy_j, batch.j)])
        return _Depths(*(maps.reshape(-1).index_select(0, rows).reshape(2, 3, -1) for maps in (depth.map, self.prior)))


def _ends(moved: Transported, depths: _Depths, rows: slice) -> _Ends:
    """The positions, depths and slopes at both ends of some matches."""
    stored, prior = depths.stored[..., rows], depths.prior[..., rows]
    slopes = [(values[:, 1:] - values[:, :1]).transpose(1, 2) for values in (stored, prior)]
    return _Ends(Transported(moved.xy[rows], moved.z[rows]), stored[1, 0], prior[1, 0], *slopes)


def _long_terms(batch: Batch, ends: _Ends, kept: Tensor) -> Terms:
    every = torch.ones_like(kept)
    terms = {f"long_{name}": term for name, term in _depth_terms(ends, kept, every, every).items()}
    return {"long_range": losses.match_distance(ends.moved.xy, batch.xy_j, kept)} | terms


def _depth_terms(ends: _Ends, on_map: Tensor, on_prior: Tensor, inside: Tensor) -> Terms:
    """The depth losses. The masks bool [N] select the points for the depth map, the prior and the slopes."""
    in_i, in_j = (losses.depth_slopes(ends.slopes[k], ends.prior_slopes[k], inside) for k in (0, 1))
    return {
        "depth": losses.depth_agreement(ends.moved.z, ends.depth_j, on_map),
        "depth_prior": losses.depth_agreement(ends.moved.z, ends.prior_j, on_prior),
        "depth_slope": in_i + in_j,
    }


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
