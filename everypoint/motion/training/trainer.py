"""The base class of all trainers: the parts of a step, the held-out error, and the state of a run."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

import torch
from torch import Tensor, nn

from everypoint.base.numerics.reproducible import subnormals_flushed
from everypoint.config.optimize import OptimizeOptions
from everypoint.errors import ResourceError, first_line
from everypoint.motion.backends import choice
from everypoint.motion.backends.check import Trial
from everypoint.motion.inference.pixel_map import PixelMap
from everypoint.motion.restoring import load_weights
from everypoint.motion.training import schedules
from everypoint.motion.training.adam import Adam
from everypoint.motion.training.batches import Batch
from everypoint.motion.training.cuda_graph import captured_step
from everypoint.motion.training.moving import errors_by_motion
from everypoint.motion.training.plugins import TrainingPlugins


class StepSettings(NamedTuple):
    """What the host decides about a step before anything is computed."""

    rates: Sequence[float | Tensor]  # learning rates of the optimiser's groups
    weights: Mapping[str, float | Tensor]  # of the loss terms that this step computes; none is 0
    flags: tuple[bool, ...] = ()  # whatever else decides which operations the step consists of

    @property
    def phase(self) -> tuple[tuple[str, ...], tuple[bool, ...]]:
        """Steps of the same phase run the same operations on different numbers."""
        return tuple(self.weights), self.flags


def _matches_of(given: Any) -> Batch:
    """The matches in the result of :meth:`Trainer.draw`."""
    return given if isinstance(given, Batch) else given[0]


class Trainer:
    """Base class: model, optimiser and sampler of one run. A step depends only on (seed, step) and :meth:`state`.

    A step is planned by the host (:meth:`plan`), its batch is drawn (:meth:`draw`), and :meth:`update` does the rest.
    ``update`` is a function of tensors with fixed shapes and does not know the step, so on CUDA it can be recorded once
    and replayed as a graph (:mod:`everypoint.motion.training.cuda_graph`).

    Args:
        model: on its device.
        sampler: of matches, on the same device.
        options: schedule and weights.
        groups: parameters by learning rate.
        betas: of Adam.
    """

    held_out_matches = 8192  # matches that measure the held-out error; up to twice as many
    at_once = 16_384  # matches per pass without gradients
    warm_started = False  # whether it has started from a finished model
    max_loss_rise = math.inf  # factor over a phase's first loss; unlimited if one outlier can raise the loss
    rate_factor = 1.0  # on all learning rates; it falls after a collapse
    last_matches: Batch  # of the last step
    fall = 20_000, 0.5  # published steps after which the learning rates fall, and by which factor

    def __init__(
        self,
        model: Any,
        sampler: Any,
        options: OptimizeOptions,
        groups: Iterable[tuple[float, Iterable[nn.Parameter]]],
        betas: tuple[float, float] = (0.9, 0.999),
    ) -> None:
        self.model, self.sampler, self.options = model, sampler, options
        self.device: torch.device = sampler.device
        self._base_rates, parameters = zip(*groups, strict=True)
        self.optimizer = Adam(parameters, betas)
        self.rates: Sequence[float] = self._base_rates  # of the last step
        self.plugins = TrainingPlugins(options, sampler, model)
        self.last_phase: Any = None
        self.backend = choice.uncompiled(options, self.device)
        self.captured = captured_step(self._from_tensors, self.plugins.capture(), self.device)  # None: no graphs

    # ------------------------------------------------------------------------------------------------ the step

    @subnormals_flushed()
    def step(self, step: int) -> dict[str, Tensor]:
        """Run one optimiser step; returns detached scalars, still on the device: ``loss`` and its terms."""
        with self.backend.running():
            return self._step(step)

    def _step(self, step: int) -> dict[str, Tensor]:
        self.before(step)
        plan, given = self.plan(step), self.draw(step)
        plan = plan._replace(rates=[rate * self.rate_factor for rate in plan.rates])
        self.rates, self.last_phase = plan.rates, plan.phase
        found = None
        with self.plugins.during(step):
            if self.plugins.rule and self.learns_motion(plan):
                given = self._resampled(given, step)
            self.last_matches = _matches_of(given)
            if self.captured is not None:
                found = self.captured(plan.phase, given, [*plan.rates, *plan.weights.values()])
            if found is None:
                found = self._unrecorded(given, plan)
        self.after(step)
        return found

    def _unrecorded(self, given: Any, plan: StepSettings) -> dict[str, Tensor]:
        """:meth:`update` without a graph. A failed recording can leave CUDA's generator and memory unusable."""
        try:
            return self.update(given, plan)
        except RuntimeError as error:
            if self.captured is None or not self.captured.has_failed:
                raise
            what = "a step has failed after its CUDA graph could not be recorded"
            raise ResourceError(what, first_line(error), "set optimize.capture: never") from error

    @torch.no_grad()
    def _resampled(self, given: Any, step: int) -> Any:
        """The result of :meth:`draw`, with matches that follow the weights of a plug-in."""
        matches = self.plugins.resampled(step, self.pixel_map())
        return matches if isinstance(given, Batch) else type(given)(matches, *given[1:])

    def update(self, given: Any, plan: StepSettings) -> dict[str, Tensor]:
        """Compute the losses of a batch and their gradients, and move the parameters."""
        with self.backend.step():
            terms, error = self.losses(given, plan)
        if self.plugins.losses:
            terms |= self.plugins.terms(_matches_of(given) if self.learns_motion(plan) else None, self.pixel_map())
        loss = torch.stack(list(terms.values())).sum()
        self.optimizer.zero_grad()
        loss.backward()
        self.clip()
        self.optimizer.step(plan.rates)
        if self.plugins.parameters.trained:  # their rate follows the schedule of the bijection's
            self.plugins.parameters.step(plan.rates[0] * (self.options.loss_learning_rate / self._base_rates[0]))
        self.note(given, error)
        return {"loss": loss.detach(), **{name: term.detach() for name, term in terms.items()}}

    def _from_tensors(
        self, phase: tuple[tuple[str, ...], tuple[bool, ...]], given: Any, numbers: Tensor
    ) -> dict[str, Tensor]:
        """:meth:`update` with the numbers of the plan [groups + terms] on the device."""
        names, flags = phase
        rates, weights = numbers.split([len(self._base_rates), len(names)])
        return self.update(
            given, StepSettings(rates.unbind(), dict(zip(names, weights.float().unbind(), strict=True)), flags)
        )

    # --------------------------------------------------------------------------------------------- the back end

    def accelerate(self, *, allows_half: bool = True) -> None:
        """Change to a faster back end, if the options ask for one and it passes its check on :meth:`trial`."""
        self.backend = choice.choose(self.options, self.device, self.trial(), allows_half=allows_half)

    def trial(self) -> Trial:
        """The losses on which back ends are compared: those of the last step, for the first batch."""

        def losses() -> dict[str, Tensor]:
            with self.plugins.during(0):
                weights = self.plan(self.options.steps - 1).weights
                return self.losses(self.draw(0), self.plan(0)._replace(weights=weights))[0]

        return Trial(losses, [values for values in self.model.parameters() if values.requires_grad])

    def release(self) -> None:
        """Free the memory of the recorded step. A later step is recorded again."""
        if self.captured is not None:
            self.captured.forget()

    # ------------------------------------------------------------------------------- what a trainer must define

    def losses(self, given: Any, plan: StepSettings) -> tuple[dict[str, Tensor], Tensor | None]:
        """Weighted loss terms (scalars) and the errors [B] in px, from the result of :meth:`draw`."""
        raise NotImplementedError

    # ----------------------------------------------------------------------------------------- and what it may

    def plan(self, step: int) -> StepSettings:
        """Learning rates and loss weights of a step: by default a cosine, and weights that never change."""
        return StepSettings(self._scaled(schedules.cosine(step, self.options.steps)), {})

    def draw(self, step: int) -> Any:
        """Everything random in a step: a :class:`Batch`, or a named tuple of tensors that begins with one."""
        return self.sampler.draw(step)

    def predicted(self, batch: Any, parts: Any) -> Tensor:
        """Predicted points [B, 2] in the batch's frames j; ``parts`` comes from the model."""
        return self.inferred_points(batch, parts)

    def learns_motion(self, plan: StepSettings) -> bool:
        """Whether a step trains the bijection. Plug-ins act only in such steps, unless they read the rays."""
        return True

    def pixel_map(self) -> PixelMap:
        """The present model, as plug-ins see it."""
        return PixelMap(self.model, self.original_size)

    @property
    def original_size(self) -> tuple[int, int]:
        """(H, W) of the video's own frames."""
        return self.model.video.original_size if self.model.video else self.model.frame_size

    def before(self, step: int) -> None:
        """Occasional work before a step."""

    def clip(self) -> None:
        """Limit the norm of each group's gradient. Frozen groups have none."""
        for group in self.optimizer.groups if self.options.gradient_clip else ():
            if any(parameter.grad is not None for parameter in group):
                nn.utils.clip_grad_norm_(group, self.options.gradient_clip)

    def note(self, given: Any, error: Any) -> None:
        """Remember the errors of a batch."""

    def after(self, step: int) -> None:
        """Occasional work after a step."""

    def write_depth_maps(self) -> None:
        """Bring the model up to date before it is looked at or saved."""

    def weighted(self, terms: Mapping[str, Tensor], weights: Mapping[str, float | Tensor]) -> dict[str, Tensor]:
        """Terms times their weights, without terms that have none."""
        return {name: weights[name] * term for name, term in terms.items() if name in weights}

    def _rates(self, step: int) -> list[float]:
        """The learning rates of a step by the option ``decay``."""
        if self.options.decay == "steps":
            return self._scaled(schedules.rate(step, self.sampler.scale, *self.fall))
        return self._scaled(schedules.cosine(step, self.options.steps))

    def _scaled(self, multiplier: float) -> list[float]:
        """All learning rates times ``multiplier``."""
        return [rate * multiplier for rate in self._base_rates]

    # --------------------------------------------------------------------------------------------- held-out error

    @property
    def lowers_error(self) -> bool:
        """Whether the last step's loss aimed at a low held-out error. Without the flow loss, that error may rise."""
        terms = self.last_phase[0] if self.last_phase else ()
        return not terms or "flow" in terms

    @torch.no_grad()
    def held_out_errors(self) -> dict[str, float]:
        """The median ``error`` in px of a fixed sample of held-out matches or NaN, and :func:`errors_by_motion`."""
        sampler, rows = self.sampler, self.sampler.held_out
        if not len(rows):
            return {"error": float("nan")}
        rows = rows[:: max(1, len(rows) // self.held_out_matches)]
        error = self._errors(rows, self.held_out_points)
        apart = errors_by_motion(sampler.gather(rows), error, sampler.camera, self.model.frame_size)
        return {"error": float(error.median())} | apart

    @torch.no_grad()
    def _errors(self, rows: Tensor, predict: Callable[[Batch, Any], Tensor] | None = None) -> Tensor:
        """Current errors [R] in px of rows [R] of the table, by ``predict`` or else by :meth:`predicted`."""
        predict = predict or self.predicted
        with self.backend.step():
            parts = self.model.frame_parameters()
            batches = map(self.sampler.gather, rows.split(self.at_once))
            return torch.cat([(predict(batch, parts) - batch.xy_j).norm(dim=-1) for batch in batches])

    def held_out_points(self, batch: Batch, parts: Any) -> Tensor:
        """The points [B, 2] in the frames j whose error the log shows."""
        return self.predicted(batch, parts)

    def inferred_points(self, batch: Batch, parts: Any) -> Tensor:
        """Points [B, 2] in the frames j, computed as for tracks. A subclass may compute :meth:`predicted` otherwise."""
        return self.model.transport(batch.xy_i, batch.i, batch.j, parts).xy

    # ------------------------------------------------------------------------------------------------ the state

    def start_from(self, finished: nn.Module) -> None:
        """Take the weights of a finished model of the same shape, before step 0."""
        load_weights(self.model, finished.state_dict())
        self.plugins.parameters.load_values(getattr(finished, "loss_state", None) or {})
        self.warm_started = True

    def tensors(self) -> Iterator[Tensor]:
        """All floats that the next step depends on."""
        yield from self.model.parameters()
        yield from self.plugins.parameters.trained
        for moments in self.optimizer.state_dict()["state"].values():
            yield from moments.values()
        yield from self.sampler.state().values()

    def is_finite(self) -> bool:
        """Whether all of these are finite."""
        floats = [tensor for tensor in self.tensors() if tensor.is_floating_point() and tensor.numel()]
        return bool(nn.utils.get_total_norm(floats, math.inf).isfinite())

    def state(self) -> dict[str, Any]:
        """Everything that a resumed run needs besides the number of steps done."""
        return {
            "model": self.model.state_dict(),
            "optimizer": self.optimizer.state_dict(),
            "sampler": self.sampler.state(),
        } | ({"losses": self.plugins.parameters.state()} if self.plugins.parameters.modules else {})

    def load_state(self, state: dict[str, Any]) -> None:
        """Restore a :meth:`state`."""
        self.model.load_state_dict(state["model"])
        self.optimizer.load_state_dict(state["optimizer"])
        self.sampler.load_state(state["sampler"])
        if "losses" in state:
            self.plugins.parameters.load_state(state["losses"])
        self.release()  # the optimiser's moments have moved
