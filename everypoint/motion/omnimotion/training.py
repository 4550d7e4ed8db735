"""OmniMotion's training on matches, as published. The variant with depth maps shares its base class."""

from collections.abc import Iterable
from functools import partial
from typing import Any, NamedTuple, override

import torch
from torch import Tensor, nn

from everypoint.base.artifacts.matches import Matches
from everypoint.base.numerics import bilinear
from everypoint.config.optimize import OptimizeOptions
from everypoint.motion.inference.pixel_map import PixelMap
from everypoint.motion.layers.operations import operation
from everypoint.motion.model import Anchor
from everypoint.motion.omnimotion import schedules as omnimotion_schedules
from everypoint.motion.omnimotion.method import FrameParts, OmniMotionModel, objective
from everypoint.motion.omnimotion.sampler import DRAWN_PER_MEASURED, RaySampler
from everypoint.motion.training import schedules
from everypoint.motion.training.batches import Batch, mix
from everypoint.motion.training.schedules import PUBLISHED_STEPS
from everypoint.motion.training.setup import Setup
from everypoint.motion.training.trainer import StepSettings, Trainer

SWEEP_EVERY = 0.2  # share of the steps between sweeps; a sweep also measures matches that were not drawn
SWEEP_ROWS = 65536  # matches per sweep, at most
_JITTER = 2**61  # random stream of the positions of samples along rays


class RayTrainer(Trainer):
    """Base class for models with OmniMotion's bijection.

    ``other`` is the learning rate and the parameters of the rest of the model.
    """

    at_once, held_out_matches = 1024, 2048  # rays have many samples

    def __init__(
        self,
        model: Any,
        sampler: RaySampler,
        options: OptimizeOptions,
        other: tuple[float, Iterable[nn.Parameter]],
    ) -> None:
        codes = model.bijection.code_net.parameters()
        rest = [value for name, value in model.bijection.named_parameters() if not name.startswith("code_net.")]
        groups = [(options.learning_rate, rest), (options.code_learning_rate, codes), other]
        super().__init__(model, sampler, options, groups)

    @override
    def plan(self, step: int) -> StepSettings:
        """Rates and weights of a step, and whether the codes are frozen."""
        weights = omnimotion_schedules.loss_weights(step, self.options.steps, self.model.options.losses)
        counting = {name: weight for name, weight in weights.items() if weight}
        return StepSettings(self._rates(step), counting, (self.model.bijection.codes_frozen,))

    @override
    def before(self, step: int) -> None:
        """Freeze the codes if this step is due."""
        freeze_codes(self.model, step, self.options.steps)

    @override
    def note(self, given: Any, error: Tensor) -> None:
        """Update the running means of the errors."""
        self.sampler.fold(given, error)

    @override
    def after(self, step: int) -> None:
        """Update the error-weighted tables and sweep, each if it is due.

        A sweep measures a part of all matches, so that the errors of undrawn ones stay current.
        """
        if self.sampler.by_maps:
            self.sampler.update_maps_after(step, partial(self._errors, predict=self.inferred_points))
            return
        self.sampler.refresh_after(step)
        options = self.model.options.sampler
        every = schedules.step_of(SWEEP_EVERY, self.options.steps)
        if not (options.hard_share and every) or (step + 1) % every:
            return
        limit = min(SWEEP_ROWS, max(1, int(every * options.pairs * options.points / DRAWN_PER_MEASURED)))
        parts = max(1, -(-len(self.sampler.all_rows) // limit))
        rows = self.sampler.sweep_rows((step + 1) // every % parts, parts)
        self.sampler.note_sweep(rows, self._errors(rows))


def freeze_codes(model: Any, step: int, steps: int) -> None:
    """Freeze the frame codes from the step that ``freeze_code`` sets, and unfreeze a loaded model's before it."""
    due = omnimotion_schedules.code_frozen(step, steps, model.options.nvp.freeze_code)
    if due and not model.bijection.codes_frozen:
        model.bijection.freeze()
    elif not due and model.bijection.codes_frozen:
        model.bijection.unfreeze()


class Given(NamedTuple):
    """Everything random in a step."""

    batch: Batch
    places: Tensor  # [R, K] position of each sample in its interval


class FieldTrainer(RayTrainer):
    """Also takes ``images`` uint8 [T, H, W, 3], the working frames, on the device of the model."""

    model: OmniMotionModel

    def __init__(self, model: OmniMotionModel, sampler: RaySampler, images: Tensor, options: OptimizeOptions) -> None:
        super().__init__(model, sampler, options, (options.field_learning_rate, model.field.parameters()))
        self.images = images
        self._jitter = mix(sampler.seed, _JITTER)

    @override
    def plan(self, step: int) -> StepSettings:
        """The plan of all ray trainers, and whether the nearest samples are empty."""
        plan = super().plan(step)
        near = omnimotion_schedules.near_masked(step, self.options.steps, self.model.options.losses)
        return plan._replace(flags=(*plan.flags, near))

    @override
    def draw(self, step: int) -> Given:
        """The batch of a step with the positions of its samples."""
        batch = self.sampler.draw(step)
        return Given(batch, self._places(len(batch.rows), step))

    @override
    def note(self, given: Given, error: Tensor) -> None:
        """Update the running means of the errors."""
        super().note(given.batch, error)

    @override
    def predicted(self, batch: Batch, parts: FrameParts) -> Tensor:
        """Points [R, 2] in the frames j, composited from evenly spaced samples, for the sweeps of hard mining.

        As in the published code, samples that leave the depth range keep their weight here, although the flow loss
        masks them. A ray's nearest sample lies on the near plane, so that mask would drop it at the slightest motion
        and pull the prediction towards the centre of the frame.
        """
        return self.model.place(self._whole_ray(batch.xy_i, batch.i, parts), batch.j, parts).xy

    @override
    def held_out_points(self, batch: Batch, parts: FrameParts) -> Tensor:
        """Those of the tracks. A composited ray that is not opaque ends near the centre of the frame instead."""
        return self.inferred_points(batch, parts)

    @override
    def pixel_map(self) -> PixelMap:
        """The map of composited rays, whose gradients also reach the field."""
        return PixelMap(self.model, self.original_size, anchor=self._whole_ray)

    def _whole_ray(self, xy: Tensor, frame: Tensor, parts: FrameParts) -> Anchor:
        ray = self.model.ray(xy, frame, parts)
        return Anchor(ray.canonical, ray.weights)

    @override
    def losses(self, given: Given, plan: StepSettings) -> tuple[dict[str, Tensor], Tensor]:
        """Weighted loss terms (scalars) and the error [R] in px."""
        batch, weights, (_, near) = given.batch, plan.weights, plan.flags
        parts = self.model.frame_parameters()
        traced = self.model.trace(batch.xy_i, batch.i, batch.j, parts, given.places, near)
        self.plugins.show_rays(batch, batch.xy_i, traced)
        colours = frame_colours(self.images, batch.xy_i, batch.i)
        terms = objective(self.model, batch, traced, colours, parts, weights)
        return self.weighted(terms, weights), (traced.xy - batch.xy_j).detach().norm(dim=-1)

    def _places(self, rays: int, step: int) -> Tensor:
        """Position [R, K] of each sample in its interval; depends only on (seed, step)."""
        generator = torch.Generator(self.device).manual_seed(mix(self._jitter, step))
        return torch.rand(rays, self.model.samples, generator=generator, device=self.device)


@operation
def frame_colours(frames: Tensor, xy: Tensor, frame: Tensor) -> Tensor:
    """Colours float32 [R, 3] in 0..1 of frames uint8 [T, H, W, 3], at index points [R, 2] of the frames [R]."""
    x, y = xy.float().unbind(1)
    cells, across, down = bilinear.tensor_corners(x, y, *frames.shape[1:3])
    (a, b, c, d), across, down = frames.flatten(1, 2)[frame, cells], across[:, None], down[:, None]
    return ((a * (1 - across) + b * across) * (1 - down) + (c * (1 - across) + d * across) * down) / 255


def trainer_for(matches: Matches, setup: Setup) -> FieldTrainer:
    """The trainer of ``omnimotion``."""
    model = setup.model_of(matches).to(setup.device)
    sampler = RaySampler(matches, model.options.sampler, setup.published_run(PUBLISHED_STEPS))
    return FieldTrainer(model, sampler, setup.frames(), setup.preset.optimize)
