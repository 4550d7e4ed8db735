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


class _Stored(NamedTuple):
    """Values of the depth maps at both ends of N matches."""

    depth_i: Tensor  # [N] at the match in frame i
    depth_j: Tensor  # [N] in frame j
    slope_i: Tensor  # [N, 2] left minus own, upper minus own
    slope_j: Tensor


class CadexTrainer(Trainer):
    """Model, optimiser and sampler of one run. The depth maps that the model starts from are their prior.

    Args:
        model: on its device, with its depth set.
        sampler: of matches, on the same device.
        options: schedule and weights.
    """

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
        stored, prior = self._stored(batch)
        moved = self.model.carry(batch.xy_i, stored.depth_i, batch.i, batch.j, parts)
        counts = moved.z.abs() >= least if least else None
        terms = {"flow": omnimotion_losses.flow(moved.xy, batch.xy_j, batch.omega, self.model.frame_size, counts)}
        if "flow_difference" in weights:
            shape = self.sampler.options.pairs, self.sampler.options.points
            by_pair = (values.unflatten(0, shape) for values in (moved.xy, batch.xy_j, batch.omega))
            terms["flow_difference"] = omnimotion_losses.flow_difference(*by_pair)
        return terms | self._depth_terms(moved, stored, prior, ~batch.occluded, weights, "")

    def _long_terms(
        self, batch: Batch, weights: Mapping[str, float | Tensor], parts: Parts, *, cut: bool
    ) -> dict[str, Tensor]:
        stored, prior = self._stored(batch)
        moved = self.model.carry(batch.xy_i, stored.depth_i, batch.i, batch.j, parts)
        kept = torch.ones_like(batch.occluded)
        if cut:
            kept = cadex_losses.within_medians(moved.xy, batch.xy_j, LONG_CUT)
        terms = {"long_range": cadex_losses.match_distance(moved.xy, batch.xy_j, kept)}
        return terms | self._depth_terms(moved, stored, prior, kept, weights, "long_")

    def _depth_terms(
        self,
        moved: Transported,
        stored: _Stored,
        prior: _Stored,
        seen: Tensor,
        weights: Mapping[str, float | Tensor],
        prefix: str,
    ) -> dict[str, Tensor]:
        terms = {}
        if f"{prefix}depth" in weights:
            terms["depth"] = cadex_losses.depth_agreement(moved.z, stored.depth_j, seen)
        if f"{prefix}depth_prior" in weights:
            terms["depth_prior"] = cadex_losses.depth_agreement(moved.z, prior.depth_j, seen)
        if f"{prefix}depth_slope" in weights:
            inside = inside_index(moved.xy, *self.model.frame_size)
            terms["depth_slope"] = cadex_losses.depth_slopes(
                stored.slope_i, prior.slope_i, inside
            ) + cadex_losses.depth_slopes(stored.slope_j, prior.slope_j, inside)
        return {prefix + name: term for name, term in terms.items()}

    def _stored(self, batch: Batch) -> tuple[_Stored, _Stored]:
        """The model's depth and the prior at both ends of matches."""
        depth = self.model.depth
        rows = torch.stack([*depth.cells(batch.xy_i, batch.i), *depth.cells(batch.xy_j, batch.j)])  # [6, N]
        found = []
        for maps in (depth.map, self.prior):
            values = maps.reshape(-1).index_select(0, rows.reshape(-1)).reshape(2, 3, -1)
            own, around = values[:, 0], values[:, 1:]
            slopes = (around - own[:, None]).transpose(1, 2)  # [2, N, 2]
            found.append(_Stored(own[0], own[1], slopes[0], slopes[1]))
        return found[0], found[1]
