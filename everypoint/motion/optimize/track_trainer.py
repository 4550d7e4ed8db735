"""Training of any motion model on long tracks. Each match is one point on the surface that its frame shows."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any

import torch
from torch import Tensor, nn

from everypoint.config.long_tracks import TrackLosses
from everypoint.config.optimize import OptimizeOptions
from everypoint.geometry import inside_index
from everypoint.motion.models.base import VideoModel
from everypoint.motion.models.lattice import LatticeBijection
from everypoint.motion.optimize import ramps
from everypoint.motion.optimize.draws import Batch
from everypoint.motion.optimize.surface import Surface
from everypoint.motion.optimize.track_sampler import TrackSampler
from everypoint.motion.optimize.trainer import Plan, Trainer

BEHIND = 0.2  # depth by which an occluded point should lie behind the surface
SMOOTH = 0.5  # px below which an error counts as its square


class TrackTrainer(Trainer):
    """Model, surface, optimiser and sampler of one run.

    Depths are -1 (near) to 1 (far) here, and ``model.depth_range`` tells what these are for the model. The surface
    becomes the model's depth maps when the run ends.

    Args:
        model: on its device.
        sampler: on the same device.
        surface: likewise.
        losses: their weights.
        options: of the run.
        more: further parameters with their learning rate.
    """

    model: VideoModel

    def __init__(
        self,
        model: VideoModel,
        sampler: TrackSampler,
        surface: Surface,
        losses: TrackLosses,
        options: OptimizeOptions,
        more: Iterable[tuple[float, Iterable[nn.Parameter]]] = (),
    ) -> None:
        named = dict(model.bijection.named_parameters())
        codes = [named.pop(name) for name in list(named) if name.startswith("code_net.")]
        groups = [(options.learning_rate, named.values()), (options.code_learning_rate, codes), *more]
        super().__init__(model, sampler, options, [*groups, (options.depth_learning_rate, [])], betas=(0.9, 0.99))
        self.surface, self.weights = surface, losses
        near, far = model.depth_range
        self.middle, self.unit = (near + far) / 2, (far - near) / 2

    def plan(self, step: int) -> Plan:
        """Rates; the weights are the same at all steps."""
        return Plan(self._scaled(ramps.cosine(step, self.options.steps)), {})

    def losses(self, given: Any, plan: Plan) -> tuple[dict[str, Tensor], None]:
        """Weighted loss terms (scalars)."""
        return self.surface_terms(given, self.model.parts()), None

    def surface_terms(self, batch: Batch, parts: Any, off: Tensor | float = 0.0) -> dict[str, Tensor]:
        """Weighted loss terms of matches whose points lie on the surface, or ``off`` [B] behind it."""
        surface, weights = self.surface, self.weights
        corners = surface.corners(torch.cat([batch.xy_i, batch.xy_j]), torch.cat([batch.i, batch.j]))
        depth_i, depth_j = surface.learning(corners).chunk(2)
        there = self.model.carry(batch.xy_i, self.middle + self.unit * (depth_i + off), batch.i, batch.j, parts)
        z, xy = (there.z - self.middle) / self.unit - off, there.xy.detach()
        hidden = batch.occluded & inside_index(xy, *self.model.frame_size)
        terms = {
            "flow": self.robust(there.xy, batch),
            "depth": weights.depth * (batch.omega * (z - depth_j).abs()).mean(),
            "occlusion": weights.occlusion
            * (hidden * (BEHIND + surface.at(surface.corners(xy, batch.j)) - z).relu()).mean(),
        }
        if weights.smoothness and isinstance(self.model.bijection, LatticeBijection):
            terms["smoothness"] = weights.smoothness * self.model.bijection.acceleration()
        if weights.prior:
            terms["depth_prior"] = (
                weights.prior * (depth_i - surface.at(corners, surface.first).chunk(2)[0]).abs().mean()
            )
        return terms

    def robust(self, xy: Tensor, batch: Batch) -> Tensor:
        """The mean distance of points [B, 2] to their visible matches in px; far ones count less and less."""
        x, y = (xy - batch.xy_j).unbind(1)
        error = (x * x + y * y + SMOOTH**2).sqrt()
        return self.weights.scale * (batch.omega * (error / self.weights.scale).log1p()).mean()

    def clip(self) -> None:
        """Limit the norm of each group's gradient."""
        for group in self.optimizer.groups if self.options.gradient_clip else ():
            if any(parameter.grad is not None for parameter in group):
                nn.utils.clip_grad_norm_(group, self.options.gradient_clip)

    def update(self, given: Any, plan: Plan) -> dict[str, Tensor]:
        """Also move the surface."""
        found = super().update(given, plan)
        self.surface.step(plan.rates[-1])
        return found

    def predicted(self, batch: Batch, parts: Any) -> Tensor:
        """Points of the surface, carried into the batch's frames j."""
        depth = self.surface.at(self.surface.corners(batch.xy_i, batch.i))
        return self.model.carry(batch.xy_i, self.middle + self.unit * depth, batch.i, batch.j, parts).xy

    @torch.no_grad()
    def settle(self) -> None:
        """Write the surface into the model's depth maps."""
        depth = self.model.depth
        depth.map.copy_((self.middle + self.unit * self.surface.maps(depth.size)).view_as(depth.map))

    def tensors(self) -> Iterator[Tensor]:
        """All floats that the next step depends on."""
        yield from super().tensors()
        yield from self.surface.state().values()

    def state(self) -> dict[str, Any]:
        """Everything that a resumed run needs besides the number of steps done."""
        return super().state() | {"surface": self.surface.state()}

    def load_state(self, state: dict[str, Any]) -> None:
        """Restore a :meth:`state`."""
        super().load_state(state)
        for name, values in self.surface.state().items():
            values.copy_(state["surface"][name])
