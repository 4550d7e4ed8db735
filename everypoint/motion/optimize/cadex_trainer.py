"""Training of CaDeX++ (kind cadex) on flow matches and long-range matches, with depth maps held near their prior."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

import torch
from torch import Tensor

from everypoint.config.optimize import OptimizeOptions
from everypoint.geometry import inside_index
from everypoint.motion.models.base import Transported
from everypoint.motion.models.cadex import CadexModel, Parts
from everypoint.motion.optimize import cadex_losses, omnimotion_losses, ramps
from everypoint.motion.optimize.cadex_sampler import CadexSampler
from everypoint.motion.optimize.draws import Batch
from everypoint.motion.optimize.trainer import Plan, Trainer

DEPTH_CLIP = 10.0  # largest norm of the depth maps' gradient
LONG_CUT = 2.0  # from step 2,000 on, long-range matches off by more than this many medians do not count


class Given(NamedTuple):
    """Everything random in a step."""

    batch: Batch
    long: Batch | None  # long-range matches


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

    def plan(self, step: int) -> Plan:
        """Rates and weights of a step, and whether long-range matches far from the median are ignored."""
        weights = ramps.cadex_weights(step, self.options.steps, self.model.options.losses)
        counting = {name: weight for name, weight in weights.items() if weight}
        return Plan(self._rates(step), counting, (ramps.long_cut(step, self.sampler.scale),))

    def draw(self, step: int) -> Given:
        """The batches of a step."""
        return Given(self.sampler.draw(step), self.sampler.draw_long(step))

    def losses(self, given: Given, plan: Plan) -> tuple[dict[str, Tensor], None]:
        """Weighted loss terms (scalars) of dense and long-range matches; errors are not noted."""
        weights, parts = plan.weights, self.model.parts()
        terms = self._dense_terms(given.batch, weights, parts)
        if given.long is not None and "long_range" in weights:
            terms |= self._long_terms(given.long, weights, parts, cut=plan.flags[0])
        return self.weighted(terms, weights), None

    def clip(self) -> None:
        """Limit the norm of the depth maps' gradient."""
        torch.nn.utils.clip_grad_norm_(self.model.depth.parameters(), DEPTH_CLIP)

    def _dense_terms(self, batch: Batch, weights: Mapping[str, float | Tensor], parts: Parts) -> dict[str, Tensor]:
        least = self.model.options.losses.least_depth
        ends = self._ends(batch, parts)
        counts = ends.moved.z.abs() >= least if least else None
        terms = {"flow": omnimotion_losses.flow(ends.moved.xy, batch.xy_j, batch.omega, self.model.frame_size, counts)}
        if "flow_difference" in weights:
            shape = self.sampler.options.pairs, self.sampler.options.points
            by_pair = (values.unflatten(0, shape) for values in (ends.moved.xy, batch.xy_j, batch.omega))
            terms["flow_difference"] = omnimotion_losses.flow_difference(*by_pair)
        return terms | self._depth_terms(ends, ~batch.occluded, weights, "")

    def _long_terms(
        self, batch: Batch, weights: Mapping[str, float | Tensor], parts: Parts, *, cut: bool
    ) -> dict[str, Tensor]:
        ends = self._ends(batch, parts)
        kept = torch.ones_like(batch.occluded)
        if cut:
            kept = cadex_losses.within_medians(ends.moved.xy, batch.xy_j, LONG_CUT)
        terms = {"long_range": cadex_losses.match_distance(ends.moved.xy, batch.xy_j, kept)}
        return terms | self._depth_terms(ends, kept, weights, "long_")

    def _depth_terms(self, ends: _Ends, seen: Tensor, weights: Mapping, prefix: str) -> dict[str, Tensor]:
        terms = {}
        if f"{prefix}depth" in weights:
            terms["depth"] = cadex_losses.depth_agreement(ends.moved.z, ends.depth_j, seen)
        if f"{prefix}depth_prior" in weights:
            terms["depth_prior"] = cadex_losses.depth_agreement(ends.moved.z, ends.prior_j, seen)
        if f"{prefix}depth_slope" in weights:
            inside = inside_index(ends.moved.xy, *self.model.frame_size)
            in_i, in_j = (cadex_losses.depth_slopes(ends.slopes[k], ends.prior_slopes[k], inside) for k in (0, 1))
            terms["depth_slope"] = in_i + in_j
        return {prefix + name: term for name, term in terms.items()}

    def _ends(self, batch: Batch, parts: Parts) -> _Ends:
        depth = self.model.depth
        rows = torch.cat([*depth.cells(batch.xy_i, batch.i), *depth.cells(batch.xy_j, batch.j)])
        stored, prior = (maps.reshape(-1).index_select(0, rows).reshape(2, 3, -1) for maps in (depth.map, self.prior))
        slopes = [(values[:, 1:] - values[:, :1]).transpose(1, 2) for values in (stored, prior)]
        moved = self.model.carry(batch.xy_i, stored[0, 0], batch.i, batch.j, parts)
        return _Ends(moved, stored[1, 0], prior[1, 0], *slopes)
