"""Shared by the trainers of both models with OmniMotion's bijection: rates, frozen codes, and accumulated errors."""

from __future__ import annotations

from collections.abc import Iterable

from torch import Tensor, nn

from everypoint.config.optimize import OptimizeOptions
from everypoint.motion.models.nvp import FrameParts
from everypoint.motion.optimize import omnimotion_losses, ramps
from everypoint.motion.optimize.draws import Batch
from everypoint.motion.optimize.ray_sampler import RaySampler
from everypoint.motion.optimize.trainer import Plan, Trainer

SWEEP_EVERY = 0.2  # share of the steps between sweeps; a sweep also measures matches that were not drawn
SWEEP_ROWS = 65536  # matches per sweep, at most
SWEEP_COST = 4  # a sweep measures at most a quarter of the matches drawn since the last one


class RayTrainer(Trainer):
    """Base class for models with an :class:`~everypoint.motion.models.nvp.NvpBijection`.

    ``other`` is the learning rate and the parameters of the rest of the model.
    """

    at_once, held_out_matches = 1024, 2048  # rays have many samples

    def __init__(
        self,
        model: nn.Module,
        sampler: RaySampler,
        options: OptimizeOptions,
        other: tuple[float, Iterable[nn.Parameter]],
    ) -> None:
        codes = model.bijection.code_net.parameters()
        rest = [value for name, value in model.bijection.named_parameters() if not name.startswith("code_net.")]
        groups = [(options.learning_rate, rest), (options.code_learning_rate, codes), other]
        super().__init__(model, sampler, options, groups)

    def plan(self, step: int) -> Plan:
        """Rates and weights of a step, and whether the codes are frozen."""
        weights = ramps.loss_weights(step, self.options.steps, self.model.options.losses)
        counting = {name: weight for name, weight in weights.items() if weight}
        return Plan(self._rates(step), counting, (self.model.bijection.codes_frozen,))

    def before(self, step: int) -> None:
        """Freeze the codes if this step is due."""
        bijection, share = self.model.bijection, self.model.options.nvp.freeze_code
        if ramps.code_frozen(step, self.options.steps, share) and not bijection.codes_frozen:
            bijection.freeze()

    def clip(self) -> None:
        """Limit the norm of each group's gradient."""
        if self.options.gradient_clip:
            for group in self.optimizer.groups:
                if any(parameter.requires_grad for parameter in group):  # frozen codes have no gradient
                    nn.utils.clip_grad_norm_(group, self.options.gradient_clip)

    def predicted(self, batch: Batch, parts: FrameParts) -> Tensor:
        """Predicted points [R, 2]; samples of rays are evenly spaced."""
        return self.model.trace(batch.xy_i, batch.i, batch.j, parts).xy

    def note(self, given: Batch, error: Tensor) -> None:
        """Update the running means of the errors."""
        self.sampler.fold(given, error)

    def after(self, step: int) -> None:
        """Update the error-weighted tables and sweep, each if it is due.

        A sweep measures a part of all matches, so that the errors of undrawn ones stay current.
        """
        self.sampler.refresh_after(step)
        options = self.model.options.sampler
        every = ramps.step_of(SWEEP_EVERY, self.options.steps)
        if not (options.hard_share and every) or (step + 1) % every:
            return
        limit = min(SWEEP_ROWS, max(1, int(every * options.pairs * options.points / SWEEP_COST)))
        parts = max(1, -(-len(self.sampler.all_rows) // limit))
        rows = self.sampler.sweep_rows((step + 1) // every % parts, parts)
        self.sampler.note_sweep(rows, self._errors(rows))

    def acceleration(self, batch: Batch, local: Tensor, canonical: Tensor, parts: FrameParts) -> Tensor:
        """Acceleration of samples [R, K, 3] over three frames, for a quarter of the points."""
        return acceleration_of(self.model, batch.i, local, canonical, parts, self.sampler.options.pairs)


def acceleration_of(
    model: nn.Module, i: Tensor, local: Tensor, canonical: Tensor, parts: FrameParts, pairs: int
) -> Tensor:
    """See :meth:`RayTrainer.acceleration`; the rays of frames i [R] belong to so many pairs."""
    frame, here, points = (omnimotion_losses.first_points(values, pairs) for values in (i, local, canonical))
    last = model.frames - 1
    before, after = (
        model.bijection.local(points, (frame + shift).clamp(0, last), parts).to(here.dtype) for shift in (-1, 1)
    )
    return omnimotion_losses.acceleration(before, here, after, (frame > 0) & (frame < last))
