"""Stage window: the motion model of one temporal window of a long video, with all that it learns from.

The stage join then joins the windows. Their frames, flows and features are deleted as soon as a model is finished.
"""

import contextlib
import dataclasses
import functools
import logging
import os
import shutil
from collections.abc import Sequence
from pathlib import Path
from typing import Any, cast

import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.long_tracks import Labels, labels_from
from everypoint.base.artifacts.matches import holds_matches
from everypoint.base.artifacts.runs.key import UNFINISHED
from everypoint.base.artifacts.runs.records import Records
from everypoint.base.artifacts.runs.removal import remove
from everypoint.base.artifacts.stored_tracks import Tracks, save_tracks
from everypoint.base.artifacts.video import VideoMeta, load_meta
from everypoint.base.artifacts.window_models import name_of
from everypoint.base.host.progress import Progress
from everypoint.config.cost import CUDA_CONTEXT_MB, Cost, Size
from everypoint.config.trackers import ModelPreset
from everypoint.config.variants import Run
from everypoint.data.assets.hub import link_or_copy
from everypoint.data.video.sources.discover import Entry
from everypoint.data.video.sources.user_files import user_file
from everypoint.errors import ArtifactError, InputError, shown
from everypoint.geometry import index_to_raster
from everypoint.pipeline.clip.footage import Footage
from everypoint.pipeline.clip.objects import labels_in
from everypoint.pipeline.clip.opening import frames_for
from everypoint.pipeline.clip.runs import parent_of
from everypoint.pipeline.jobs import costs
from everypoint.pipeline.jobs.parts import part_of
from everypoint.pipeline.stages.chain import Chain
from everypoint.pipeline.stages.framework.declaration import Role, Stage, Step, gpu_by_preset
from everypoint.pipeline.stages.framework.runner import Runner
from everypoint.pipeline.stages.framework.video import UNOPENED, Video
from everypoint.trackers.windows.ranges import windows_of

VERSION = 1  # its key also covers those of its inner steps

logger = logging.getLogger(__name__)


def run(
    *,
    meta: Path,
    options: ModelPreset,
    part: str,
    output: Path,
    device: str,
    threads: int,
    seed: int = 0,
    frames: Path | None = None,
    entry: Entry | None = None,
    footage: Footage | None = None,
    objects: Path | None = None,
    start: Path | None = None,
    labels: Labels | None = None,
    preset: str = "",
    digest: str = "",
) -> None:
    """Write the model and the training log of each window of a part into the folder ``output``.

    A try that was killed continues in the stage that it had reached. ``start`` is a model to train further.
    Objects come from the stage's listing ``objects``, or as ``labels``.
    """
    stored = str(frames) if frames else None
    footage = footage or Footage(frames_for(str(meta), stored, entry), load_meta(meta.parent), entry)
    footage, video = footage.with_options(device=device, seed=seed), footage.meta
    windows = windows_of(video.frames, options.window_frames, video.cuts).of_job(*part_of(part))
    work, events = output.with_name(f"{UNFINISHED}{digest}"), output.with_name("events")
    models = fit_windows(
        Run(preset, options),
        footage,
        windows,
        work,
        events,
        threads,
        labels or labels_in(objects, video),
        start,
    )
    remove([output], Records.of(output), root=STAGE.video_folder(output))
    with atomic.atomic_path(output) as temporary:
        temporary.mkdir()
        for file in (*models, *(model.with_suffix(".jsonl") for model in models)):
            link_or_copy(file, temporary / file.name)
    shutil.rmtree(work, ignore_errors=True)


def fit_windows(
    fit: Run,
    footage: Footage,
    windows: Sequence[range],
    folder: Path,
    events: Path,
    threads: int,
    labels: Labels | None = None,
    start: Path | None = None,
) -> list[Path]:
    """Fit the windows that are not yet in ``folder``; returns the model files of all, each beside its training log."""
    models, work = [folder / name_of(chosen) for chosen in windows], folder / "work"
    with Progress(len(windows), "models", unit="windows", logger=logger) as progress:
        for chosen, model in zip(windows, models, strict=True):
            with progress.item():
                if model.exists():
                    continue
                logger.info("frames %d to %d of %d", chosen[0], chosen[-1], footage.meta.frames)
                made = _fit(fit, footage, chosen, work, threads, labels, start)
                shutil.rmtree(events / model.stem, ignore_errors=True)
                kept = {"events": events / model.stem, "train.jsonl": model.with_suffix(".jsonl"), made.name: model}
                for name, path in kept.items():
                    if made.with_name(name).exists():
                        with atomic.atomic_path(path) as temporary:
                            os.replace(made.with_name(name), temporary)
                shutil.rmtree(work, ignore_errors=True)
    return models


def _fit(
    fit: Run, whole: Footage, chosen: range, work: Path, threads: int, labels: Labels | None, start: Path | None
) -> Path:
    """Run all stages of one window in the folder ``work``, and return the file of its model."""
    from everypoint.data.video.views import window

    footage = dataclasses.replace(whole, frames=window(whole.frames, chosen), meta=_meta_of(whole.meta, chosen))
    folder = work / str(chosen.start)
    name = parent_of(whole.meta.name)
    given: dict[str, Any] = {
        "objects": None,
        "labels": labels_from(labels, chosen.start),
        "start": start,
        "whole": whole.meta,
    }
    runner = Runner(
        footage, folder, threads, file=_own_tracks(cast(ModelPreset, fit.preset), name, whole, chosen, folder), **given
    )
    runner.store_frames()
    getattr(whole.frames, "close", lambda: atomic.release(whole.frames))()  # the stages read their own copy
    return runner.made(Chain(Video(whole.config, name, whole.entry), {fit.method: fit}).fit(fit.method))


def _own_tracks(preset: ModelPreset, name: str, whole: Footage, chosen: range, folder: Path) -> Path | None:
    """Write a window's part of the user's tracks as a file of ours. They are checked against the whole video."""
    from everypoint.supervision.sources.track_files import read_tracks

    options = preset.sparse.tracks
    if options is None or (file := user_file(options.file or "", name, whole.entry, depth=False)) is None:
        return None
    if holds_matches(file):
        why = "it contains matches, which cannot be divided into temporal windows"
        raise InputError(f"{shown(file)} cannot be used", why, "pass tracks, or use fewer frames")
    xy, visible, score = (of[chosen.start : chosen.stop] for of in read_tracks(file, whole.meta, options, whole.frames))
    queries, ids = np.zeros((xy.shape[1], 3)), np.arange(xy.shape[1])
    tracks = Tracks(index_to_raster(xy), visible, score, queries, ids.astype(str), whole.meta.size, whole.meta.fps)
    save_tracks(path := folder / "tracks.npz", tracks)
    return path


def _meta_of(video: VideoMeta, window: range) -> VideoMeta:
    """Describes a window as a video of its own."""
    return dataclasses.replace(
        video,
        name=f"{video.name} (frames {window[0]} to {window[-1]})",
        frames=len(window),
        start=video.start + window.start * video.stride,
        timestamps=video.timestamps[window.start : window.stop],
        cuts=[],
        interruptions=[],
        warnings=[],
    )


def inner_steps(step: Step, size: Size = UNOPENED) -> list[Step]:
    """The steps that fit one window of this size, with the fit last. Shared ones come repeatedly."""
    config = step.video.config.model_copy(update={"seed": step.arguments.get("seed", 0)})  # as in `run`
    video = Video(config, step.video.parent, step.arguments.get("entry"), size=size)
    fit = Chain(video, {step.name: Run(step.name, step.options)}).fit(step.name)
    return [one for one in fit.with_inputs() if one.stage.role is Role.EXPENSIVE]


def _cost(step: Step) -> Cost:
    """Of one job. Its disk space is what it needs while it runs, since afterwards only the joined model is left."""
    size = costs.windows(step.video.size, step.options)[0]
    # Snakemake asks again before it starts a job. By then the cuts are known, and every shot is a fit of its own.
    planned, described = _cost_of_fits(step, [size]), step.video.made(*step.arguments["meta"])
    frames, cuts = _cuts(described) if described and step.part else (0, [])
    if not cuts:
        return planned
    own = windows_of(frames, step.options.window_frames, cuts).of_job(*part_of(step.part))
    sizes = [size._replace(frames=len(window)) for window in own]
    return Cost(*map(max, planned, _cost_of_fits(step, sizes or [size])))


@functools.lru_cache(maxsize=64)  # every job of a long video asks, and the path has the key
def _cuts(path: str) -> tuple[int, list[int]]:
    """The number of frames and the cuts in a ``video.json``."""
    with contextlib.suppress(ArtifactError, KeyError, TypeError):  # its own job reports that it is damaged
        meta = atomic.read_json(path)
        return meta["frames"], meta["cuts"]
    return 0, []


def _cost_of_fits(job: Step, sizes: list[Size]) -> Cost:
    """Of windows that are fitted one after another, each with all its stages.

    Times add up, and the memory is the largest stage's. The disk space is one window's, whose files then are deleted.
    """
    steps = [step for size in sizes for step in {one.identity: one for one in inner_steps(job, size)}.values()]
    parts = [step.cost() if step.options.needs_device else _on_host(step.cost()) for step in steps]
    parts += [_on_host(costs.frames(size, job.video.source_size._replace(frames=size.frames))) for size in sizes]
    space = Cost(0.0, max(cost.megabytes for cost in parts), disk=sum(cost.disk for cost in parts) / len(sizes))
    space = space._replace(gpu_megabytes=max(cost.device_megabytes for cost in parts) - CUDA_CONTEXT_MB)
    return functools.reduce(Cost.with_work_of, parts, space)


def _on_host(cost: Cost) -> Cost:
    return cost._replace(host=cost.seconds)


STAGE = Stage(
    __name__,
    per="preset",
    role=Role.EXPENSIVE,
    part_of="optimize",
    sections=lambda _: (),  # those of its inner steps count
    unkeyed=("annotations",),
    inner=inner_steps,
    gpu_speed=60.0,
    gpu_choice=gpu_by_preset,
    fits=True,
    cost=_cost,
    imports=("everypoint.motion.fit", "everypoint.trackers.clip"),
)
