"""Fits the motion model of one video to its long tracks or matches."""

import importlib
import logging
from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple

import numpy as np
import torch

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.checkpoint import Checkpoints
from everypoint.base.artifacts.long_tracks import LongTracks, load_long_tracks
from everypoint.base.artifacts.matches import Matches, load_matches
from everypoint.base.artifacts.runs.stopped_fits import CHECKPOINTS
from everypoint.base.artifacts.video import VideoMeta, load_frames, load_meta
from everypoint.base.host.threads import torch_on_one_thread
from everypoint.base.numerics.reproducible import products_in
from everypoint.config.extensions.used import installed_code
from everypoint.config.inference import inference_options
from everypoint.config.models import Cadex
from everypoint.config.trackers import ModelPreset
from everypoint.correspondences.features.stored import load_features
from everypoint.data.video.views import enlarged
from everypoint.errors import ArtifactError, InputError
from everypoint.motion.files import check_reloading, checkpoint_entries, read_model, save_model
from everypoint.motion.model import covers
from everypoint.motion.restoring import weight_shapes
from everypoint.motion.training.loop import Fitting
from everypoint.motion.training.pictures import Pictures
from everypoint.motion.training.setup import Prior, Setup
from everypoint.motion.training.snapshots import Annotations, Snapshots
from everypoint.motion.training.subject_log import SubjectLog
from everypoint.motion.training.trainer import Trainer
from everypoint.motion.training.video import ARRAY, COLOURS, DEPTH, FEATURES, RELIABLE, TrainingVideo, read_array
from everypoint.motion.windows import WindowedModel
from everypoint.supervision.depth.prior import load_depth
from everypoint.supervision.long_tracks.layers import with_objects
from everypoint.supervision.subject import Subject

CADEX_MAX_DEPTH = 10.0  # OmniTrackFast loads ZoeDepth K with this default range, in place of its 80 m
LEAST_MATCHES = 64

logger = logging.getLogger(__name__)


class FitInputs(NamedTuple):
    """What the fit of one video reads."""

    data: Path  # the file of the preset's long tracks or matches
    frames: Path  # their folder
    depth: Path | None = None  # the prior
    labels: np.ndarray | None = None  # [T, h, w] of objects, which order the first depth of long tracks
    start: Path | None = None  # a finished model to train further
    annotations: Annotations | None = None  # which score the snapshots of ``optimize.score_every``
    # Only losses and sampling rules read these:
    features: Path | None = None
    arrays: Mapping[str, Path] = {}  # the user's, by name
    video: str = ""  # the name of the whole video, if the frames are a part of it


def optimize(inputs: FitInputs, setup: Setup, folder: Path, *, name: str = "", key: str = "") -> None:
    """Write ``model.pt``, ``train.jsonl`` and ``events/`` into ``folder``. ``name`` is that of the preset.

    The checkpoint of a killed fit is resumed if it has the same ``key``, which is that of the result.
    Raises :class:`InputError` if the video has too few matches, :class:`TrainingError` if it diverges at any rate.
    """
    preset, device, meta = setup.preset, torch.device(setup.device), load_meta(inputs.frames)
    data = _tracks(inputs.data, meta) if preset.long_tracks else _matches(inputs.data, meta.name)
    if inputs.labels is not None and isinstance(data, LongTracks):
        data = with_objects(data, inputs.labels)
    frames, prior = load_frames(inputs.frames), _prior(preset, inputs.depth) if inputs.depth else None
    images = enlarged(frames, data.size)
    checkpoints = Checkpoints(folder / CHECKPOINTS, key)
    # torch adds up gradients in an order that depends on its threads; the compiled loops use the shared pool instead
    with products_in(preset.optimize.matmul, device), torch_on_one_thread():
        trainer = prepare(data, preset, device, setup.seed, images, prior, setup.subject)
        if preset.optimize.losses_and_rule:
            maps = _maps(inputs, meta, frames, prior)
            trainer.plugins.video = TrainingVideo(inputs.video or meta.name, meta, maps, device)
        trainer.model.video, trainer.model.preset = meta, name
        trainer.model.plugin_code = installed_code(preset.model)
        trainer.model.inference = inference_options(preset)
        check_reloading(trainer.model)
        trainer.accelerate()  # on the initial weights: near an optimum, rounding decides a gradient's direction
        if inputs.start:
            _start_from(inputs.start, trainer, meta)
        every = preset.optimize.score_every
        snapshots = Snapshots(folder, every, inputs.annotations) if every else None
        pictures = Pictures(images, preset.optimize.pictures)
        subject_log = SubjectLog(setup.subject, data) if setup.subject else None
        fitting = Fitting(trainer, checkpoints, pictures, snapshots, checkpoint_entries, subject_log)
        try:
            fitting.train()
        finally:
            trainer.release()
    model = fitting.described_model()
    for sentence in model.warnings or ():  # whoever loads the model gets them as warnings
        logger.info("%s", sentence)
    save_model(folder / "model.pt", model)
    checkpoints.clear()


def _prior(preset: ModelPreset, path: Path) -> Prior:
    (depth, mask), scale = load_depth(path), _prior_scale(preset, path)
    return depth if scale == 1 else depth * np.float32(scale), mask


def _prior_scale(preset: ModelPreset, depth_path: Path) -> float:
    """The factor on the depth prior: that of ``model.prior_scale`` where CaDeX++ learns from matches, otherwise 1."""
    model = preset.model
    if not isinstance(model, Cadex) or preset.long_tracks or model.median_depth:
        return 1.0
    if model.prior_scale:
        return model.prior_scale
    made_by = atomic.read_json(depth_path.with_suffix(".json"))["made_by"]
    return CADEX_MAX_DEPTH / made_by["max_depth"] if made_by.get("kind") == "zoedepth" else 1.0


def _maps(inputs: FitInputs, meta: VideoMeta, frames: np.ndarray, prior: Prior | None) -> dict[str, np.ndarray]:
    """The maps of a :class:`TrainingVideo`."""
    maps = {COLOURS: frames} | {ARRAY + name: read_array(path, meta) for name, path in inputs.arrays.items()}
    if inputs.features:
        maps[FEATURES] = load_features(inputs.features)
    if prior is not None:
        depth, mask = prior
        maps |= {DEPTH: depth, RELIABLE: np.ones(depth.shape, bool) if mask is None else mask}
    return maps


def _start_from(path: Path, trainer: Trainer, video: VideoMeta) -> None:
    """Load a finished model into a trainer. If ``video`` is a temporal window, it gets that window's model."""
    finished = read_model(path, trainer.device)
    if isinstance(finished, WindowedModel):
        first = (video.start - finished.video.start) // video.stride
        own = range(first, first + video.frames)
        windows = list(finished.windows)
        finished = finished.window(windows.index(own)) if own in windows else None
    if finished is None or weight_shapes(finished) != weight_shapes(trainer.model):
        why = "that model has another shape or other temporal windows, as those of earlier releases may"
        raise InputError(f"the fit of {video.name} cannot start from {path}", why, "start from a variant of its preset")
    trainer.start_from(finished)


def _matches(path: Path, video: str) -> Matches:
    matches = load_matches(path)
    if len(matches) < LEAST_MATCHES:
        raise InputError(
            f"video {video} has only {len(matches)} matches",
            "forward and backward flows rarely agree, as in static, blank or very fast videos",
            "look at filter.json, or raise matches.cycle_threshold",
        )
    return matches


def _tracks(path: Path, video: VideoMeta) -> LongTracks:
    tracks = load_long_tracks(path)
    if not covers(tracks.frames, tracks.size, (video.frames, *video.size)):
        own = f"{tracks.frames} frames of {tracks.size[1]}x{tracks.size[0]}"
        why = f"they cover {own}, and {video.name} has {video.frames} of {video.width}x{video.height}"
        raise ArtifactError(f"{path} contains the long tracks of another video", why, "delete it and run again")
    if not (tracks.visible.sum(1) > 1).any():
        why = "no point is visible in two of its frames, so a model has nothing to learn"
        raise InputError(f"video {video.name} has no long track", why, "check that its frames show the same scene")
    return tracks


def prepare(
    data: Matches | LongTracks,
    preset: ModelPreset,
    device: torch.device | str,
    seed: int,
    images: np.ndarray | None = None,
    depth: Prior | None = None,
    subject: Subject | None = None,
) -> Trainer:
    """Model, sampler and optimiser of one video, ready for step 0; the arguments are those of :class:`Setup`."""
    module = preset.model.trainer_module(on_tracks=isinstance(data, LongTracks))
    return importlib.import_module(module).trainer_for(data, Setup(preset, device, seed, images, depth, subject))
