"""Training of any motion model on long tracks. Each match is one point on the surface that its frame shows.

The camera's motion is fitted before training, because learning it takes too long on a CPU. Only ``motion-model`` learns
it: otherwise its lattices lose the subject in long pans.
"""

import logging
from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple, cast, override

import numpy as np
import torch
from torch import Tensor, nn

from everypoint.base.artifacts.long_tracks import LongTracks
from everypoint.base.numerics.reproducible import small_products_by_torch
from everypoint.config.optimize import OptimizeOptions
from everypoint.config.tracking.long_tracks import TrackLosses
from everypoint.geometry import inside_index
from everypoint.motion.inference.pixel_map import PixelMap
from everypoint.motion.layers.grids import normalise_depth
from everypoint.motion.layers.reductions import robust_distance
from everypoint.motion.model import VideoModel
from everypoint.motion.on_tracks.camera import SteadyModel
from everypoint.motion.on_tracks.sampler import TrackSampler
from everypoint.motion.on_tracks.surface import CELLS, Surface
from everypoint.motion.training.batches import Batch
from everypoint.motion.training.setup import Setup
from everypoint.motion.training.trainer import StepSettings, Trainer
from everypoint.supervision.long_tracks.camera import camera_of, depth_paths
from everypoint.supervision.long_tracks.first_depth import depth_maps, track_depths
from everypoint.supervision.long_tracks.layers import layered

BEHIND = 0.2  # depth by which an occluded point should lie behind the surface
PRIOR_RANGE = 0.8  # a prior is spread over -this..this

logger = logging.getLogger(__name__)


class SurfacePoints(NamedTuple):
    """B points of the surface in frames i, carried into frames j. Depths are -1 (near) to 1 (far)."""

    xy: Tensor  # [B, 2] predicted index points
    z: Tensor  # [B] their depths
    at_match: Tensor  # [B] depths of frame j's surface at the matches
    at_prediction: Tensor  # [B] and at the predicted points, without gradients
    hidden: Tensor  # bool [B], occluded and inside frame j
    from_prior: Tensor | None  # [B] how far the depths in frames i are from the prior, if that counts


def surface_terms(points: SurfacePoints, batch: Batch, weights: TrackLosses) -> dict[str, Tensor]:
    """The weighted losses of all models: a point lies on its track, on the surface if visible, and else behind it."""
    terms = {
        "flow": robust_distance(points.xy, batch.xy_j, batch.omega, weights.scale),
        "depth": weights.depth * (batch.omega * (points.z - points.at_match).abs()).mean(),
        "occlusion": weights.occlusion * (points.hidden * (BEHIND + points.at_prediction - points.z).relu()).mean(),
    }
    if points.from_prior is not None:
        terms["depth_prior"] = weights.prior * points.from_prior.abs().mean()
    return terms


class TrackTrainer(Trainer):
    """Model, surface, optimiser and sampler of one run.

    Depths are -1 (near) to 1 (far) here, and ``model.depth_range`` tells what these are for the model. The surface
    becomes the model's depth maps when the run ends.

    Args:
        model: on its device.
        sampler, surface: on the same device.
        losses: their weights.
        options: of the run.
        more: further parameters with their learning rate.
    """

    model: VideoModel
    max_loss_rise = 10.0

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
        if model.has_rays and not more:
            logger.warning(
                "%s does not train OmniMotion's field; to add a loss, use optimize.extra_losses", type(self).__name__
            )
        near, far = model.depth_range
        self.middle, self.unit = (near + far) / 2, (far - near) / 2

    @override
    def losses(self, given: Any, plan: StepSettings) -> tuple[dict[str, Tensor], Tensor | None]:
        """Weighted loss terms (scalars) of matches on the surface."""
        points = self.surface_points(given, self.model.frame_parameters())
        terms = surface_terms(points, given, self.weights)
        if self.weights.smoothness and (roughness := self.model.roughness()) is not None:
            terms["smoothness"] = self.weights.smoothness * roughness
        return terms, None

    def surface_points(self, batch: Batch, parts: Any, off: Tensor | float = 0.0) -> SurfacePoints:
        """Carry the points of a batch from the surface, or from ``off`` [B] behind it, into the frames j."""
        surface = self.surface
        corners = surface.corners(torch.cat([batch.xy_i, batch.xy_j]), torch.cat([batch.i, batch.j]))
        depth_i, depth_j = surface.learning(corners).chunk(2)
        there = self.model.carry(batch.xy_i, self.middle + self.unit * (depth_i + off), batch.i, batch.j, parts)
        z, xy = (there.z - self.middle) / self.unit - off, there.xy.detach()
        hidden = batch.occluded & inside_index(xy, *self.model.frame_size)
        from_prior = depth_i - surface.at(corners, surface.first).chunk(2)[0] if self.weights.prior else None
        return SurfacePoints(there.xy, z, depth_j, surface.at(surface.corners(xy, batch.j)), hidden, from_prior)

    @override
    def update(self, given: Any, plan: StepSettings) -> dict[str, Tensor]:
        """Take an optimiser step, and also one of the surface's own optimiser."""
        with small_products_by_torch():
            found = super().update(given, plan)
        self.surface.step(plan.rates[-1])
        return found

    @override
    def predicted(self, batch: Batch, parts: Any) -> Tensor:
        """Points of the surface, carried into the batch's frames j."""
        depth = self.surface.at(self.surface.corners(batch.xy_i, batch.i))
        return self.model.carry(batch.xy_i, self.middle + self.unit * depth, batch.i, batch.j, parts).xy

    @override
    def pixel_map(self) -> PixelMap:
        """The map of points on the surface, whose gradients also reach the surface."""

        def depth(xy: Tensor, frame: Tensor) -> Tensor:
            return self.middle + self.unit * self.surface.learning(self.surface.corners(xy, frame))

        return PixelMap(self.model, self.original_size, depth)

    @override
    def write_depth_maps(self) -> None:
        """Write the surface into the model's depth maps."""
        self.write_surface(self.model.guide or self.model.depth)

    @torch.no_grad()
    def write_surface(self, depth: Any) -> None:
        """Copy the surface into a module of depth maps, at that module's size and in the model's unit."""
        depth.map.copy_((self.middle + self.unit * self.surface.maps(depth.size)).view_as(depth.map))

    @override
    def start_from(self, finished: nn.Module) -> None:
        """Start from a finished model and its depth. Matches span whole tracks, or it would forget distant frames."""
        super().start_from(finished)
        depth = self.model.guide or self.model.depth
        self.surface.set_maps((depth.map.detach().view(-1, *depth.size) - self.middle) / self.unit)
        self.sampler.first_gap = self.model.frames

    @override
    def tensors(self) -> Iterator[Tensor]:
        """All floats that the next step depends on."""
        yield from super().tensors()
        yield from self.surface.state().values()

    @override
    def state(self) -> dict[str, Any]:
        """Everything that a resumed run needs besides the number of steps done."""
        return super().state() | {"surface": self.surface.state()}

    @override
    def load_state(self, state: dict[str, Any]) -> None:
        """Restore a :meth:`state`."""
        super().load_state(state)
        for name, values in self.surface.state().items():
            values.copy_(state["surface"][name])


def started(tracks: LongTracks, setup: Setup) -> tuple[Any, Surface, TrackLosses, OptimizeOptions]:
    """Initialise a model, its depth surface, its loss weights and its options for training on long tracks.

    Without a prior, or with a constant one, the tracks give the first depth.
    """
    preset, prior = setup.preset, setup.prior
    model, camera = setup.model_of(tracks), camera_of(tracks)
    losses = preset.long_tracks.losses if preset.long_tracks else TrackLosses()
    if prior is not None and np.ptp(prior[0]) > 0:
        size = max(1, tracks.size[0] // CELLS[0]), max(1, tracks.size[1] // CELLS[0])
        disparity = -1 / np.maximum(prior[0].astype(np.float32), 1e-3)
        first = normalise_depth(disparity, prior[1], size, -PRIOR_RANGE, PRIOR_RANGE)
    else:
        first = torch.from_numpy(depth_maps(tracks, layered(tracks, track_depths(tracks, camera))))
        first = first if preset.optimize.depth_from_tracks else torch.zeros_like(first)
        losses = losses.model_copy(update={"prior": 0.0})
    model.keep(tracks)
    model.calibrated = True
    model.start_without_prior()
    if preset.optimize.compensate_camera and isinstance(model, SteadyModel):
        model.set_camera(camera)
        into_plane = cast(Tensor, model.steady.maps)[0].view(-1, 2, 3)
        model.set_paths(depth_paths(tracks, first.numpy(), into_plane.numpy()))
    options = preset.optimize.model_copy(update={"steps": preset.work(tracks.tracked_frames)[0]})
    return model.to(setup.device), Surface(first, tracks.size, torch.device(setup.device)), losses, options


def trainer_for(tracks: LongTracks, setup: Setup) -> TrackTrainer:
    """The trainer of any model that has ``carry`` and depth maps. Some track must be visible in two frames."""
    model, surface, losses, options = started(tracks, setup)
    sampler = TrackSampler(tracks, setup.preset.work(tracks.tracked_frames)[1], setup.run(options.steps))
    return TrackTrainer(model, sampler, surface, losses, options)
