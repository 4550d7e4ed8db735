"""Fits a model or runs any other stage in this process, without Snakemake."""

import contextlib
import functools
import hashlib
import logging
import os
import weakref
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import cv2
import numpy as np
import torch

from everypoint.applications.segmentation.objects import Objects
from everypoint.base.artifacts.folder import fingerprint_of
from everypoint.base.artifacts.long_tracks import labels_key
from everypoint.base.artifacts.runs.key import KEY_FILE, Key, load_key
from everypoint.base.artifacts.runs.scratch import scratch_folder
from everypoint.base.artifacts.runs.store import Store
from everypoint.base.host.threads import thread_count
from everypoint.base.numerics.modes import default_modes
from everypoint.config.extensions.functions import passed_functions
from everypoint.config.extensions.method_code import distrust_edited_code
from everypoint.config.extensions.used import plugins_in
from everypoint.config.load import parse_config
from everypoint.config.trackers import ModelPreset, Preset
from everypoint.config.variants import Run, runs_of
from everypoint.data.video.decoding.decode import STILL_FPS
from everypoint.data.video.frame_cache import FrameCache
from everypoint.data.video.views import window
from everypoint.errors import ConfigError, nearest
from everypoint.motion.colours import recording_colours, restore_colours
from everypoint.motion.windows import WindowedModel
from everypoint.pipeline.clip.clip import Clip
from everypoint.pipeline.clip.footage import Footage
from everypoint.pipeline.clip.models import stored_options
from everypoint.pipeline.clip.objects import checked_objects
from everypoint.pipeline.clip.opening import open_footage
from everypoint.pipeline.jobs import costs
from everypoint.pipeline.jobs.device import borrowed_gpu, torch_device
from everypoint.pipeline.plan.advice import LONG, needs_a_gpu, unproven
from everypoint.pipeline.stages import frames as frames_stage
from everypoint.pipeline.stages.chain import Chain
from everypoint.pipeline.stages.framework.declaration import Role
from everypoint.pipeline.stages.framework.keys import Keys
from everypoint.pipeline.stages.framework.runner import Runner
from everypoint.pipeline.stages.framework.video import Video

logger = logging.getLogger(__name__)


@default_modes()
def fit(
    footage: Footage,
    name: str,
    preset: ModelPreset,
    objects: Objects | None = None,
    folder: Path | None = None,
    *,
    reuse: bool = True,
    store: str | os.PathLike[str] | None = None,
) -> Clip:
    """Fit the model of a preset, and return the clip that tracks with it. See :func:`everypoint.fit`."""
    meta, frames = footage.meta, footage.frames
    if isinstance(frames, FrameCache):  # which others are reading, so a fit in temporal windows must not close it
        frames = window(frames, range(meta.frames))
    objects = checked_objects(objects, footage)
    labels = objects.coarse if objects else None
    for unused in sorted(passed_functions().keys() - plugins_in(preset).keys() - preset.optimize.extra_losses.keys()):
        logger.warning("the plug-in %s has no effect: no option, such as optimize.extra_losses, names it.", unused)
    with borrowed_gpu(footage.config.device) as device, contextlib.ExitStack() as cleaning:
        work, footage = folder or cleaning.enter_context(scratch_folder()), footage.on(device)
        warn_of_fit(footage, name, preset)
        given: dict[str, Any] = {"objects": None, "labels": labels}
        if folder or store:
            distrust_edited_code([preset])
            (kept := Store.of(work, store)).register(work)
            objects_key = fingerprint_of(labels_key(labels, meta)) if labels else ""
            given |= {"store": kept, "frames": _frames_key(footage), "objects_key": objects_key}
        with _in_callers_process(), recording_colours() as colours:
            runner = Runner(replace(footage, frames=frames), work, thread_count(), **given)
            inputs = _tracker_inputs(runner, footage, name, preset)
        clip = Clip.of(footage, name, preset, **inputs, reuse=reuse)
        clip.model.inference = stored_options(preset, footage)  # a model in the folder may have had others
        if isinstance(clip.model, WindowedModel):  # its files are read on demand
            clip.model.prepare_windows(functools.partial(restore_colours, colours))
            weakref.finalize(clip.model, cleaning.pop_all().close)
        else:
            restore_colours(colours, clip.model)
        return clip


@default_modes()
def with_stored_inputs(footage: Footage, name: str, preset: Preset, *, reuse: bool = True) -> Clip:
    """The clip of a tracker that reads stored flows, such as RAFT's. They are computed into a temporary folder."""
    with borrowed_gpu(footage.config.device) as device, contextlib.ExitStack() as cleaning:
        work, footage = cleaning.enter_context(scratch_folder()), footage.on(device)
        with _in_callers_process():
            inputs = _tracker_inputs(Runner(footage, work, thread_count()), footage, name, preset)
        clip = Clip.of(footage, name, preset, **inputs, reuse=reuse)
        weakref.finalize(clip.tracker, cleaning.pop_all().close)  # the files are read on demand
        return clip


def _tracker_inputs(runner: Runner, footage: Footage, name: str, preset: Preset) -> dict[str, Any]:
    """Run the stages that come before a preset's tracker, and return the paths of their results."""
    tracks = Chain(Video.of(footage), {name: Run(name, preset)}).tracks(name)
    return runner.input_paths(tracks, ("model", "flow", "features"))


@default_modes()
def run_stage(stage: str, video: str | os.PathLike[str], folder: str | os.PathLike[str], **keys: Any) -> Path:
    """Run a stage on a video, after all that it reads, and return the path of its first output.

    ``keys`` are those of a configuration, whose last method is used. Results that ``folder`` has are reused.
    """
    config = parse_config(keys, "run_stage")
    runs = runs_of(config, "run_stage")
    name = list(runs)[-1]
    distrust_edited_code([runs[name].preset])
    opened = open_footage(video, STILL_FPS, config.frames.model_dump(), "run_stage", runs[name].preset)
    footage = replace(opened, config=config)
    needed = (step for wanted in Chain(Video.of(footage), runs).wanted([name]) for step in wanted.with_inputs())
    steps = {step.stage.folder: step for step in needed if step.stage.role is not Role.DECODING}
    steps.pop("export", None)  # which has one job per format; Tracks.export writes these
    if stage not in steps:
        raise ConfigError(f"{name} has no stage {stage!r} for {footage.meta.name}", cure=nearest(stage, steps))
    uses_gpu = any(step.stage.gpu_speed for step in steps[stage].with_inputs())
    with _in_callers_process(), borrowed_gpu(config.device if uses_gpu else "cpu") as device:
        (store := Store.of(folder, config.store)).register(Path(folder))
        runner = Runner(footage.on(device), Path(folder), thread_count(), store, _frames_key(footage))
        return runner.made(steps[stage])


def warn_of_fit(footage: Footage, name: str, preset: ModelPreset) -> None:
    """Log a warning if a fit will take hours on this device, or may fail."""
    place = torch_device(footage.config.device)
    size, count = costs.windows(Video.of(footage).size, preset)
    seconds = count * costs.optimize(size, preset).seconds
    if preset.faster and place.type == "cpu" and seconds > LONG:
        logger.warning("%s", needs_a_gpu(name, preset, seconds / 3600))
    if sentence := unproven(name, preset):
        logger.warning("%s", sentence)


@contextlib.contextmanager
def _in_callers_process() -> Iterator[None]:
    """Undo what stages do to a process of their own: they set its threads, and end it on a signal."""
    threads = torch.get_num_threads(), cv2.getNumThreads()
    try:
        yield
    except SystemExit:  # the training has saved a checkpoint
        raise KeyboardInterrupt from None
    finally:
        torch.set_num_threads(threads[0])
        cv2.setNumThreads(threads[1])


def _frames_key(footage: Footage) -> Key:
    """The key that the workflow gives to the same frames. Those of an array count by their pixels."""
    if footage.entry and footage.chosen:
        return Keys().of(Chain(Video.of(footage.with_options(frames=footage.chosen)), {}).frames)
    key = load_key(footage.results / "frames" / KEY_FILE) if footage.results else None
    if key and key.files and key.parts.get("version") == frames_stage.VERSION:  # another may have had other pixels
        return key
    return Key.of({"files": frames_hash(footage.frames), "options": footage.meta.as_key}, {})


def frames_hash(frames: np.ndarray) -> str:
    """Hex sha256 of the shape and the pixels of frames [T, H, W, 3], read one at a time."""
    digest = hashlib.sha256(repr((frames.dtype.str, frames.shape)).encode())
    for frame in frames:
        digest.update(np.ascontiguousarray(frame))
    return digest.hexdigest()
