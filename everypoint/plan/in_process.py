"""Fits a model in this process, by calling the workflow's stages one after another."""

from __future__ import annotations

import contextlib
import logging
import shutil
import tempfile
import weakref
from pathlib import Path
from typing import Any

import cv2
import numpy as np
import torch

from everypoint.artifacts.long_tracks import Labels, labels_key
from everypoint.artifacts.video import VideoMeta
from everypoint.clip.clip import Clip
from everypoint.clip.footage import Footage
from everypoint.clip.models import stored_options
from everypoint.clip.objects import checked_objects
from everypoint.config.cost import Size
from everypoint.config.long_tracks import too_long
from everypoint.config.trackers import ModelPreset
from everypoint.jobs import costs
from everypoint.jobs.device import torch_device
from everypoint.motion.windows import WindowedModel
from everypoint.numerics.modes import default_modes
from everypoint.plan.advice import LONG, needs_a_gpu, unproven
from everypoint.plan.preset_jobs import Job, jobs_of, key_of, optimize_job, window_options
from everypoint.segmentation.objects import Objects
from everypoint.stages.optimize import join
from everypoint.stages.sequence import Stages
from everypoint.stages.video_folder import windows_folder
from everypoint.stages.window import fit_windows
from everypoint.video.discover import Entry
from everypoint.video.ffmpeg import processors
from everypoint.video.frame_cache import FrameCache
from everypoint.video.views import window
from everypoint.windows.ranges import windows_of

logger = logging.getLogger(__name__)


@default_modes()
def fit(
    footage: Footage, name: str, preset: ModelPreset, objects: Objects | None = None, folder: Path | None = None
) -> Clip:
    """Fit the model of a preset, and return the clip that tracks with it. See :func:`everypoint.fit`."""
    meta, device, seed = footage.meta, footage.config.device, footage.config.seed
    frames = footage.frames
    if isinstance(frames, FrameCache):  # which others are reading, so a fit in temporal windows must not close it
        frames = window(frames, range(meta.frames))
    objects = checked_objects(objects, footage)
    labels = objects.coarse if objects else None
    if refusal := preset.refusal(len(frames)):
        raise too_long(meta.name, refusal)
    place = torch_device(device)
    size, count = costs.windows(Size(*frames.shape[:3]), preset)
    seconds, tracks = count * costs.optimize(size, preset).seconds, jobs_of(name, preset)[-1]
    if preset.faster and place.type == "cpu" and seconds > LONG:
        logger.warning("%s", needs_a_gpu(name, preset, seconds / 3600))
    if sentence := unproven(name, preset, max(meta.size)):
        logger.warning("%s", sentence)
    work = Path(tempfile.mkdtemp(prefix="everypoint-")) if folder is None else folder
    threads = torch.get_num_threads(), cv2.getNumThreads()  # which stages set for their process
    with contextlib.ExitStack() as cleaning:
        if folder is None:
            cleaning.callback(shutil.rmtree, work, ignore_errors=True)
        try:
            if preset.in_windows(len(frames)):
                job = optimize_job(name, preset)
                inputs = _in_windows(job, frames, meta, footage.entry, work, device, seed, labels)
            else:
                inputs = _whole(tracks, frames, meta, footage.entry, work, device, seed, labels)
        except SystemExit:  # the training has saved a checkpoint
            raise KeyboardInterrupt from None
        finally:
            torch.set_num_threads(threads[0])
            cv2.setNumThreads(threads[1])
        clip = Clip.of(footage, name, preset, **inputs)
        clip.model.inference = stored_options(preset, footage)  # a model in the folder may have had others
        if "flow" in inputs or isinstance(clip.model, WindowedModel):  # their files are read on demand
            weakref.finalize(clip.model, cleaning.pop_all().close)
        return clip


def _whole(
    job: Job,
    frames: np.ndarray,
    meta: VideoMeta,
    entry: Entry | None,
    folder: Path,
    device: str,
    seed: int,
    labels: Labels | None,
) -> dict[str, Any]:
    """Run all jobs that the job of the stage tracks needs; returns the paths of what it reads."""
    stages = Stages(frames, meta, entry, folder, device, processors(), seed, labels)
    return {name: stages.made(given) for name, given in job.inputs.items()}


def _in_windows(
    job: Job,
    frames: np.ndarray,
    meta: VideoMeta,
    entry: Entry | None,
    folder: Path,
    device: str,
    seed: int,
    labels: Labels | None,
) -> dict[str, Any]:
    """Fit the temporal windows of a long video one after another, and join them. ``job`` is of the stage optimize."""
    options = window_options(job)
    objects = labels_key(labels, meta)
    folder = windows_folder(folder, meta, lambda video: key_of("windows", job.key, options, video, seed, *objects))
    if not (model := folder / job.result).exists():
        windows, parts = windows_of(meta.frames, options["frames"], meta.cuts), folder / "windows"
        events, threads = folder / "events", processors()
        models = fit_windows(job, frames, meta, windows, parts, events, device, threads, seed, labels, annotated=entry)
        join(models, meta, options["features"], model)
        shutil.rmtree(parts, ignore_errors=True)
    return {"model": model}
