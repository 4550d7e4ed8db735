"""Starts any motion model from long tracks: its camera, its first depth, and the trainer that goes on from there."""

from __future__ import annotations

from typing import Any

import numpy as np
import torch

from everypoint.artifacts.long_tracks import LongTracks
from everypoint.config.long_tracks import TrackLosses
from everypoint.config.trackers import ModelPreset
from everypoint.motion.long_tracks.camera import camera_of
from everypoint.motion.long_tracks.first_depth import depth_maps, track_depths
from everypoint.motion.models.nvp import NvpBijection
from everypoint.motion.models.pixels import normalise_depth
from everypoint.motion.optimize.draws import Course
from everypoint.motion.optimize.field_track_trainer import POINTS_PER_RAY, SHARES, FieldTrackTrainer
from everypoint.motion.optimize.surface import CELLS, Surface
from everypoint.motion.optimize.track_sampler import TrackSampler
from everypoint.motion.optimize.track_trainer import TrackTrainer

HOLDOUT = 0.02  # share of the tracks that measure the error and are never trained on
PRIOR_RANGE = 0.8  # a prior is spread over -this..this
RELIEF = 0.12  # CaDeX++ sees a depth of 1 plus this times ours


def start(
    tracks: LongTracks,
    preset: ModelPreset,
    device: torch.device | str,
    seed: int,
    images: np.ndarray | None = None,
    prior: tuple[np.ndarray, np.ndarray | None] | None = None,
) -> TrackTrainer:
    """Model, sampler and optimiser of one video, ready for step 0. Some track must be visible in two frames.

    Args:
        tracks: of the video.
        preset: ``model.kind`` selects the model.
        device: of model, tracks and frames.
        seed: of initial values and draws.
        images: uint8 [T, H, W, 3], needed by the kind field.
        prior: depth [T, h, w] and where it is known. Without one, or with a constant, the tracks give the first depth.
    """
    chosen: Any = preset.model
    model, camera = chosen.build(tracks.frames, tracks.size, seed), camera_of(tracks)
    losses = preset.long_tracks.losses if preset.long_tracks else TrackLosses()
    if prior is not None and np.ptp(prior[0]) > 0:
        size = max(1, tracks.size[0] // CELLS[0]), max(1, tracks.size[1] // CELLS[0])
        first = normalise_depth(
            -1 / np.maximum(prior[0].astype(np.float32), 1e-3), prior[1], size, -PRIOR_RANGE, PRIOR_RANGE
        )
    else:
        first = torch.from_numpy(depth_maps(tracks, track_depths(tracks, camera)))
        losses = losses.model_copy(update={"prior": 0.0})
    model.set_camera(camera)
    model.keep(tracks)
    if chosen.kind == "cadex":
        model.set_relief(RELIEF)
    if isinstance(model.bijection, NvpBijection):
        model.bijection.start_near_identity()
    steps, count = preset.work(tracks.frames)
    options = preset.optimize.model_copy(update={"steps": steps})
    surface = Surface(first, tracks.size, torch.device(device))
    if chosen.kind != "field":
        sampler = TrackSampler(tracks, count, Course(seed, steps, 1.0, HOLDOUT, device))
        return TrackTrainer(model.to(device), sampler, surface, losses, options)
    sampler = TrackSampler(
        tracks, count * POINTS_PER_RAY, Course(seed, max(1, int(SHARES[0] * steps)), 1.0, HOLDOUT, device)
    )
    frames = torch.from_numpy(np.array(images)).to(device)
    return FieldTrackTrainer(model.to(device), sampler, surface, losses, options, frames)
