"""Training of OmniMotion on long tracks, in three phases.

Rays from a random field rarely find a moving animal, and each costs as much as dozens of points. So the bijection first
learns from points on the surface. Then the field learns that surface while the bijection rests. Finally both learn
from rays, with OmniMotion's losses. Rays have samples only near the surface, so nothing can float in front of it.

The bijection also learns slightly off the surface, because a field locates a surface only to within one sample.
"""

from typing import Any, NamedTuple, override

import torch
from torch import Tensor

from everypoint.base.artifacts.long_tracks import LongTracks
from everypoint.config.optimize import OptimizeOptions
from everypoint.config.tracking.long_tracks import TrackLosses
from everypoint.motion.omnimotion.method import Ray, Traced
from everypoint.motion.omnimotion.training import frame_colours, freeze_codes
from everypoint.motion.on_tracks import field_objective
from everypoint.motion.on_tracks.mining import MiningTrackSampler
from everypoint.motion.on_tracks.omnimotion import GUIDED, GuidedModel
from everypoint.motion.on_tracks.sampler import TrackSampler
from everypoint.motion.on_tracks.surface import Surface
from everypoint.motion.training import schedules
from everypoint.motion.training.batches import Batch, mix, random_numbers
from everypoint.motion.training.on_tracks import TrackTrainer, started, surface_terms
from everypoint.motion.training.setup import Setup
from everypoint.motion.training.trainer import StepSettings, Trainer

SHARES = 0.6, 0.35  # of the steps in the first two phases
POINTS_PER_RAY = 8  # points on the surface that a step draws per ray of the model's sampler
THICKNESS = 1.0  # spacings of the samples before and behind the surface that learn to move with it
SCATTER = 0.015  # of the longer side, by which rays of the second phase lie beside the tracks
LAST_RATE = 0.03  # of the learning rates, in the last phase


class Given(NamedTuple):
    """Everything random in a step."""

    points: Batch
    rays: Batch
    places: Tensor  # [R, K] position of each sample in its interval
    off: Tensor  # [B] depth by which each point lies behind the surface


class FieldTrackTrainer(TrackTrainer):
    """Also takes ``images`` uint8 [T, H, W, 3], the working frames, on the device of the model."""

    model: GuidedModel
    at_once, held_out_matches = 1024, 512  # rays have many samples

    def __init__(
        self,
        model: GuidedModel,
        sampler: TrackSampler,
        surface: Surface,
        losses: TrackLosses,
        options: OptimizeOptions,
        images: Tensor,
    ) -> None:
        super().__init__(
            model, sampler, surface, losses, options, [(options.field_learning_rate, model.field.parameters())]
        )
        self._images, self._phase = images, 0
        self._mines = isinstance(sampler, MiningTrackSampler)
        self._begins = [0, *(schedules.step_of(sum(SHARES[: k + 1]), options.steps) for k in range(2)), options.steps]

    @override
    def plan(self, step: int) -> StepSettings:
        """Rates, and the phase. Each phase has its own cosine."""
        self._phase = phase = (step >= self._begins[1]) + (step >= self._begins[2])
        first, end = self._begins[phase : phase + 2]
        rate = schedules.cosine(step - first, end - first) * (LAST_RATE if phase == 2 else 1)
        frozen = [True] if self.model.bijection.codes_frozen else []
        return StepSettings(self._scaled(rate), {}, (phase == 1, phase == 2, *frozen))

    @override
    @torch.no_grad()
    def before(self, step: int) -> None:
        """Before the second phase, let the surface guide the rays, and lay the grid of opacities around it."""
        freeze_codes(self.model, step, self.options.steps)
        if step == self._begins[1] and self.model.field.opacity is not None:
            self.write_surface(self.model.guide)
            batch = self.sampler.draw(step + 2**33, 8192)
            local = self.model.along_rays(batch.xy_i, self._surface_of(batch)[:, None], batch.i)
            points = self.model.bijection.canonical(local, batch.i, self.model.frame_parameters())
            self.model.field.opacity.enclose(points[:, 0])

    def _surface_of(self, batch: Batch) -> Tensor:
        return self.middle + self.unit * self.surface.at(self.surface.corners(batch.xy_i, batch.i))

    @override
    def draw(self, step: int) -> Given:
        """The batches of a step, with the positions of the samples."""
        count, samples = self.sampler.count // POINTS_PER_RAY, self.model.samples
        sizes = [count * GUIDED, self.sampler.count]
        places, off = random_numbers(mix(self.sampler.seed, 2**61), step, sum(sizes), self.device).float().split(sizes)
        draw = self.sampler.draw_hard if self._mines_in(step) else self.sampler.draw
        batches = draw(step), draw(step + 2**32, count)
        return Given(*batches, places.view(count, -1), (2 * off - 1) * THICKNESS * 2 / (samples - 1))

    def _mines_in(self, step: int) -> bool:
        """Whether this step uses hard mining. The second phase does not: the field must learn the whole surface."""
        return self._mines and not self._begins[1] <= step < self._begins[2]

    @override
    def note(self, given: Given, error: Tensor | None) -> None:
        """Update the running means of the errors."""
        if error is not None:
            self.sampler.fold(given.points, error)

    @override
    def after(self, step: int) -> None:
        """Update the weights of the hard mining if this step is due."""
        if self._mines_in(step):
            self.sampler.refresh_after(step, self._surface_errors)

    @torch.no_grad()
    def _surface_errors(self, batch: Batch) -> Tensor:
        parts = self.model.frame_parameters()
        pieces = map(Batch, *(values.split(self.at_once) for values in batch))
        predicted = torch.cat([TrackTrainer.predicted(self, piece, parts) for piece in pieces])
        return (predicted - batch.xy_j).norm(dim=-1)

    @override
    def losses(self, given: Given, plan: StepSettings) -> tuple[dict[str, Tensor], Tensor | None]:
        """Weighted loss terms (scalars) of the step's phase, and with hard mining the errors [B] of its points."""
        field_alone, together = plan.flags[:2]
        if field_alone:
            return self._field_terms(given.rays, given.places), None
        parts = self.model.frame_parameters()
        points = self.surface_points(given.points, parts, given.off)
        terms = surface_terms(points, given.points, self.weights)
        error = (points.xy.detach() - given.points.xy_j).norm(dim=-1) if self._mines else None
        return (terms | self._ray_terms(given.rays, given.places, parts) if together else terms), error

    @override
    def learns_motion(self, plan: StepSettings) -> bool:
        """False in the second phase, in which the bijection rests."""
        return not plan.flags[0]

    def _field_terms(self, batch: Batch, places: Tensor) -> dict[str, Tensor]:
        beside = (2 * places[:, :2] - 1) * (SCATTER * max(self.model.frame_size))  # tracks alone leave gaps
        xy = batch.xy_i + beside
        with torch.no_grad():
            samples = self.model.samples_of(xy, batch.i, self.model.frame_parameters(), places)
        return self._rendering_terms(batch, xy, self.model.render(*samples))

    def _rendering_terms(self, batch: Batch, xy: Tensor, ray: Ray | Traced) -> dict[str, Tensor]:
        """The terms of rays through index points ``xy`` of a batch's frames i."""
        self.plugins.show_rays(batch, xy, ray)
        colours = frame_colours(self._images, xy, batch.i)
        return field_objective.field_terms(self.model, ray, colours, self._surface_of(batch._replace(xy_i=xy)))

    def _ray_terms(self, batch: Batch, places: Tensor, parts: Any) -> dict[str, Tensor]:
        traced = self.model.trace(batch.xy_i, batch.i, batch.j, parts, places)
        terms = field_objective.ray_terms(self.model, batch, traced, parts, self.weights.scale)
        return terms | self._rendering_terms(batch, batch.xy_i, traced)

    @override
    def predicted(self, batch: Batch, parts: Any) -> Tensor:
        """Predicted points [R, 2]: from the surface in the first phase, and from the model's rays later."""
        return Trainer.predicted(self, batch, parts) if self._phase else super().predicted(batch, parts)

    @override
    def state(self) -> dict[str, Any]:
        """Also the phase, on which the model's guide depends if no step is left."""
        return super().state() | {"field_phase": self._phase}

    @override
    def load_state(self, state: dict[str, Any]) -> None:
        """Restore a :meth:`state`."""
        super().load_state(state)
        self._phase = state.get("field_phase", 0)

    @override
    def write_depth_maps(self) -> None:
        """Copy the surface into the rays' guide, in the first phase only: later the field depends on that guide."""
        if not self._phase and self.model.guide is not None:
            self.write_surface(self.model.guide)


def trainer_for(tracks: LongTracks, setup: Setup) -> FieldTrackTrainer:
    """The trainer of ``omnimotion-fast``."""
    model, surface, losses, options = started(tracks, setup)
    count = setup.preset.work(tracks.tracked_frames)[1] * POINTS_PER_RAY
    run = setup.run(max(1, int(SHARES[0] * options.steps)))
    draws = model.options.sampler
    mines = draws.mining and draws.hard_share
    sampler = MiningTrackSampler(tracks, count, run, draws) if mines else TrackSampler(tracks, count, run)
    return FieldTrackTrainer(model, sampler, surface, losses, options, setup.frames())
