"""Fits a model in this process, by calling the workflow's stages one after another, and opens saved ones."""

from __future__ import annotations

import contextlib
import dataclasses
import logging
import shutil
import tempfile
import weakref
from collections.abc import Callable
from pathlib import Path
from typing import Any

import cv2
import numpy as np
import torch

from everypoint.artifacts.flows import FlowStore
from everypoint.artifacts.folder import fingerprint_of
from everypoint.artifacts.video import VideoMeta, load_meta, write_video
from everypoint.config.cost import Size
from everypoint.config.long_tracks import LongTrackOptions, too_long
from everypoint.config.presets import load_preset, preset_names
from everypoint.config.trackers import ModelPreset
from everypoint.errors import ArtifactError
from everypoint.features.stored import load_features
from everypoint.flow.stored import frames_hash
from everypoint.jobs.device import torch_device
from everypoint.jobs.job import arguments_from
from everypoint.motion.files import load_model
from everypoint.motion.model import VideoModel
from everypoint.plan import costs
from everypoint.plan.advice import LONG, needs_a_gpu, unproven
from everypoint.plan.plan import stage_module
from everypoint.plan.preset_jobs import Job, jobs_of, key_of
from everypoint.tracking.base import TrackInputs
from everypoint.video.content import content_of
from everypoint.video.decode import STILL_FPS
from everypoint.video.discover import Entry
from everypoint.video.ffmpeg import processors

logger = logging.getLogger(__name__)


def fit(
    frames: np.ndarray,
    meta: VideoMeta,
    entry: Entry | None,
    preset: ModelPreset,
    name: str,
    device: str,
    folder: Path | None,
    seed: int,
) -> TrackInputs:
    """Fit the model of a preset; returns what its tracker reads. See :func:`everypoint.fit`."""
    if refusal := preset.refusal(len(frames)):
        raise too_long(meta.name, refusal)
    place = torch_device(device)
    seconds = costs.optimize(Size(*frames.shape[:3]), preset).seconds
    if preset.faster and place.type == "cpu" and seconds > LONG:
        logger.warning("%s", needs_a_gpu(name, preset, seconds / 3600))
    if sentence := unproven(name, preset):
        logger.warning("%s", sentence)
    work = Path(tempfile.mkdtemp(prefix="everypoint-")) if folder is None else folder
    threads = torch.get_num_threads(), cv2.getNumThreads()  # which stages set for their process
    with contextlib.ExitStack() as cleaning:
        if folder is None:
            cleaning.callback(shutil.rmtree, work, ignore_errors=True)
        try:
            inputs = _Stages(frames, meta, entry, work, device, seed).run(jobs_of(name, preset)[-1])
        except SystemExit:  # the training has saved a checkpoint
            raise KeyboardInterrupt from None
        finally:
            torch.set_num_threads(threads[0])
            cv2.setNumThreads(threads[1])
        inputs = dataclasses.replace(inputs, model=load_model(inputs.model, place))
        if inputs.flows is not None:  # they are read from their files for as long as the model lives
            weakref.finalize(inputs.model, cleaning.pop_all().close)
        return inputs


def preset_of(model: VideoModel) -> tuple[str, ModelPreset]:
    """The name and the options by which a saved model tracks. Only its own long tracks can refine it."""
    known = load_preset(model.preset) if model.preset in preset_names() and model.long_tracks is not None else None
    refine = isinstance(known, ModelPreset) and known.refine
    return model.preset or "model", ModelPreset(model=model.options, long_tracks=LongTrackOptions(), refine=refine)


def video_of(model: VideoModel, path: Path) -> VideoMeta:
    """Describes a saved model's video. For older files the results around them tell, or its size is assumed."""
    with contextlib.suppress(ArtifactError, IndexError):
        meta = model.video or load_meta(path.absolute().parents[2] / "frames")
        if (meta.frames, meta.size) == (model.frames, model.frame_size):
            return meta
    return VideoMeta(path.stem, "", "", STILL_FPS, model.frames, *model.frame_size, *model.frame_size)


class _Stages:
    """Runs jobs on frames uint8 [T, H, W, 3], with their results in a folder. Those that are there already are kept.

    Other videos and presets may share the folder. ``entry`` is the source, beside which the user's files lie.
    """

    def __init__(
        self, frames: np.ndarray, meta: VideoMeta, entry: Entry | None, folder: Path, device: str, seed: int
    ) -> None:
        self._images, self._meta, self._entry = frames, meta, entry
        self._folder = folder / key_of("video", frames_hash(frames), dataclasses.asdict(meta), seed)
        self._frames = self._folder / "frames" / "frames.npy"
        self._common: dict[str, Any] = {"frames": str(self._frames), "meta": str(self._frames), "shard": "1of1"}
        self._common |= {"device": device, "threads": processors(), "seed": seed}

    def run(self, tracks: Job) -> TrackInputs:
        """Run all jobs that the tracker needs; returns what it reads."""
        if not self._frames.with_name("video.json").exists():
            write_video(self._frames.parent, self._write_frames)
        found = {name: self._made(job) for name, job in tracks.inputs.items()}
        flows, rival = (FlowStore(list(map(Path, found[of]))) if of in found else None for of in ("flow", "rival"))
        features = load_features(found["features"]) if "features" in found else None
        return TrackInputs(self._images, flows=flows, rival=rival, features=features, model=Path(found["model"]))

    def _write_frames(self, keep: Callable[[np.ndarray], None]) -> VideoMeta:
        for frame in self._images:
            keep(frame)
        return self._meta

    def _key(self, job: Any) -> str:
        """The name of a job's folder. No records tell what is outdated here, so it covers the user's files too."""
        if job.stage == "optimize":
            data, prior = (job.inputs.get(name) for name in ("matches", "depth"))
            return fingerprint_of([self._key(data), prior and self._key(prior), job.options, job.key])[:12]
        paths = [path for one in job.with_inputs() for path in one.user_paths(self._meta.name, self._entry)]
        return f"{job.key}-{content_of(paths)}" if paths else job.key

    def _made(self, job: Job | list[Job]) -> Any:
        """The path of a job's result, which is made unless it is there; a list for flows and for several jobs."""
        if isinstance(job, list):
            return list(map(self._made, job))
        place = self._folder / job.stage / self._key(job)
        output = place / ("1of1" if job.stage == "flow" else job.result)
        described = place / ("filter.json" if job.stage == "matches" else f"{job.stage}.json")
        if job.stage in ("features", "depth") and not described.exists():  # it is written last
            output.unlink(missing_ok=True)
        if not output.exists():
            file, run = job.user_file(self._meta.name, self._entry), stage_module(job.stage).run
            values = self._common | {name: self._made(given) for name, given in job.inputs.items()}
            values |= {"output": str(output), "statistics": str(described), "options": job.options}
            place.mkdir(parents=True, exist_ok=True)
            run(**arguments_from(values | {"file": file, "folder": file, "preset": job.key}, run, job.runtime))
        return [str(output)] if job.stage == "flow" else str(output)
