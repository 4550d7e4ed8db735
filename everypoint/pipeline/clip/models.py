"""A model's file: which frames it belongs to, and the options by which it tracks."""

import contextlib
import logging
import os
from collections.abc import Mapping, Sized
from dataclasses import replace
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np

from everypoint.base.artifacts.runs.fit_link import visible_path
from everypoint.base.artifacts.runs.stopped_fits import last_checkpoint, latest_stopped
from everypoint.base.artifacts.video import VideoMeta, digest_of, hashes_conflict, load_meta
from everypoint.base.artifacts.weights import is_model_file
from everypoint.config.base import method_from
from everypoint.config.features import FeatureMethod, ResNet
from everypoint.config.inference import inference_options
from everypoint.config.presets import existing_options, load_preset, preset_names
from everypoint.config.reading.checking import checked, deep_merge
from everypoint.config.trackers import ModelPreset
from everypoint.config.variants import runs_of
from everypoint.data.video import signature
from everypoint.data.video.decoding.decode import STILL_FPS
from everypoint.data.video.decoding.ranges import size_of
from everypoint.data.video.sources.identity import RangeHash
from everypoint.data.video.sources.listed_clip import ListedClip
from everypoint.data.video.sources.recording import entry_at, is_recording
from everypoint.errors import ArtifactError, InputError
from everypoint.motion.files import load_model
from everypoint.motion.model import VideoModel
from everypoint.motion.windows import WindowedModel
from everypoint.pipeline.clip.footage import Footage
from everypoint.pipeline.clip.opening import Video, changed, frames_options, open_footage, options_in_force, was_resized
from everypoint.pipeline.clip.runs import is_results, results_around
from everypoint.pipeline.jobs.device import torch_device

RESIZED = "resized"  # beside the options of inference: the frames had an exact size

logger = logging.getLogger(__name__)


class Saved(NamedTuple):
    """A loaded model, with the name and the options by which it tracks, and the video that it was fitted to."""

    path: Path
    model: VideoModel | WindowedModel
    name: str
    preset: ModelPreset
    meta: VideoMeta
    resized: bool


def open_model(path: Path, device: str, changes: Mapping[str, Any] | None = None) -> Saved:
    """Load a model. The options of the run around it count, else those in its file; ``changes`` override both."""
    model = load_model(_model_file(path), torch_device(device))
    single = model.window(0) if isinstance(model, WindowedModel) else model
    name = single.preset or "model"
    options = dict(model.inference or _former_options(single))
    resized = options.pop(RESIZED, False)
    options = existing_options(load_preset("motion-model"), options)
    if results := results_around(path):
        name = path.absolute().parent.name
        config = options_in_force(results)
        resized = was_resized(config, results.name)
        if (run := runs_of(config).get(name)) and isinstance(run.preset, ModelPreset):
            options = inference_options(run.preset)
    options = deep_merge(options, changes or {}) | {"model": single.options, "long_tracks": {}}
    options.setdefault("features", ResNet())  # which the file does not name, and the semantic search needs
    if single.long_tracks is None:
        options["refine"] = False
    if isinstance(model, WindowedModel):
        options["features"] = method_from(FeatureMethod, model.features)
    return Saved(path, model, name, checked(ModelPreset, options, str(path)), _video_of(model, path), resized)


def _model_file(path: Path) -> Path:
    """The file of a model, or the last checkpoint in the folder of an unfinished fit."""
    if is_model_file(file := last_checkpoint(path) or path):
        return file
    what = f"{file} is not a model of everypoint"
    if path.name == "model.pt" and not path.exists() and (fit := latest_stopped(path.parent)):
        cure = f"run again, or load {visible_path(fit.folder)} for its last checkpoint"
        raise InputError(what, f"its fit is unfinished, at {fit.progress}", cure)
    why = "there is no such file" if not file.is_file() else "it is damaged, or another program wrote it"
    raise InputError(what, why, "for published checkpoints see docs/published.md")


def _former_options(model: VideoModel) -> dict[str, Any]:
    """Older files have no options of inference. They refine if their preset does."""
    known = load_preset(model.preset) if model.preset in preset_names() else None
    return {"refine": isinstance(known, ModelPreset) and known.refine}


def _video_of(model: VideoModel | WindowedModel, path: Path) -> VideoMeta:
    """Describes a saved model's video. For older files the results around them tell, or its size is assumed."""
    with contextlib.suppress(ArtifactError, IndexError):
        meta = model.video or load_meta(path.absolute().parents[2] / "frames")
        if model.video or (meta.frames, meta.size) == (model.frames, model.frame_size):
            return meta
    return VideoMeta(path.stem, "", "", STILL_FPS, model.frames, *model.frame_size, *model.frame_size)


def stored_options(preset: ModelPreset, footage: Footage) -> dict[str, Any]:
    """What a model's file must store so that :func:`open_model` gives the same tracks."""
    return inference_options(preset) | ({RESIZED: True} if footage.resized else {})


def footage_for(saved: Saved, video: Video, fps: float, frames: Mapping[str, Any]) -> Footage:
    """The frames of a video that a model was fitted to, unless ``frames`` has other options."""
    footage = open_footage(video, fps, _frame_selection(saved, video) | changed(frames), "open_clip", saved.preset)
    _check_range(saved, footage.meta)
    is_same = not hashes_conflict(saved.meta.source_hash, footage.meta.source_hash)
    if is_same and saved.model.inference and not changed(frames):  # the fit may have had another threshold for cuts
        return replace(footage, meta=replace(footage.meta, cuts=saved.meta.cuts))
    return footage


def _frame_selection(saved: Saved, video: Video) -> dict[str, Any]:
    """The options that select a model's frames in its whole video; raises :class:`InputError` for an excerpt."""
    if is_results(video):
        return {}
    meta = saved.meta
    if isinstance(video, ListedClip):  # the model counts from the start of the file, and the option from the episode's
        meta = replace(meta, start=max(0, meta.start - (video.entry.listing.episode_start or 0)))
    elif meta.used_range != range(meta.frames) and _count_frames(video) == meta.frames:
        why = f"it was fitted to {_frames_text(meta)}, and this one has only {meta.frames} frames"
        raise InputError(f"{saved.path} needs the whole video", why, "pass that, and the model finds its frames in it")
    return frames_options(meta, resized=saved.resized)


def _count_frames(video: Video) -> int | None:
    """The number of frames of a whole video; None if only reading it would tell."""
    if isinstance(video, (str, os.PathLike)) or is_recording(video):
        size = size_of(entry_at(video))
        return size.frames if size else None
    return len(video) if isinstance(video, Sized) else None


def blank_footage(saved: Saved) -> Footage:
    """Black frames that take no memory, for a model that answers without its video."""
    meta = saved.meta
    return Footage(np.broadcast_to(np.zeros((), np.uint8), (meta.frames, *meta.size, 3)), meta, resized=saved.resized)


def check_video(saved: Saved, footage: Footage) -> None:
    """Raise :class:`InputError` unless a model was fitted to these frames, or to a copy of them in another format."""
    _check_range(saved, footage.meta)
    own, meta = saved.meta, footage.meta
    if not own.source_hash or digest_of(own.source_hash) == digest_of(meta.source_hash):
        return
    verdict = signature.compare(own, footage.frames)
    if verdict == "other":
        raise _other_video(saved, meta, f"it was fitted to {_frames_text(own)} of {own.name}, which show other things")
    if verdict == "unknown" and hashes_conflict(own.source_hash, meta.source_hash):
        raise _other_video(saved, meta, f"it was fitted to {own.name}, and cannot recognise a copy of that")
    if verdict == "still":
        logger.warning("%s was fitted to %s, whose content differs from that of %s", saved.path, own.name, meta.name)


def _check_range(saved: Saved, meta: VideoMeta) -> None:
    """Raise :class:`InputError` unless the frames have a model's count and size, and its place in their source."""
    own = saved.meta
    has_same_packets = RangeHash.parse(own.source_hash) and digest_of(own.source_hash) == digest_of(meta.source_hash)
    # A listed range moves when the start of its file is cut off.
    may_have_shifted = has_same_packets and own.stride == meta.stride
    if (meta.frames, meta.size) != (own.frames, own.size):
        why = f"it has {own.frames} frames of {own.width}x{own.height}, not {meta.frames} of {meta.width}x{meta.height}"
        raise _other_video(saved, meta, why)
    if own.source_hash and own.used_range != meta.used_range and not may_have_shifted:
        raise _other_video(saved, meta, f"it was fitted to {_frames_text(own)}, not to {_frames_text(meta)}")


def _frames_text(meta: VideoMeta) -> str:
    return f"frames {meta.start} to {meta.used_range[-1]}" + f" in steps of {meta.stride}" * (meta.stride > 1)


def _other_video(saved: Saved, meta: VideoMeta, why: str) -> InputError:
    cure = "pass the whole video that it was fitted to, without start and stride, or fit another model"
    return InputError(f"{saved.path} is not a model of {meta.name}", why, cure)
