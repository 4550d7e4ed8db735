"""Stage window: the motion model of one temporal window of a long video, with all that it learns from.

The stage optimize then joins the windows. Their frames, flows and features are deleted as soon as a model is finished.
"""

from __future__ import annotations

import dataclasses
import logging
import os
import shutil
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import numpy as np

from everypoint.artifacts import atomic
from everypoint.artifacts.folder import fingerprint_of, sha256_of
from everypoint.artifacts.long_tracks import Labels, labels_from
from everypoint.artifacts.video import VideoMeta, load_meta
from everypoint.artifacts.window_models import name_of
from everypoint.assets.hub import link_or_copy
from everypoint.clip.opening import frames_for
from everypoint.host.progress import Progress
from everypoint.jobs.shards import shard_of
from everypoint.stages import depth, features, flow, long_tracks, matches, optimize, sparse
from everypoint.stages.sequence import Job, Stages
from everypoint.video.discover import Entry
from everypoint.windows.ranges import windows_of

VERSION = 1 + sum(stage.VERSION for stage in (depth, features, flow, long_tracks, matches, optimize, sparse))

logger = logging.getLogger(__name__)


def run(
    *,
    meta: str,
    job: Job,
    options: Mapping[str, Any],
    seed: int,
    shard: str,
    output: str,
    device: str,
    threads: int,
    frames: str | None = None,
    entry: Entry | None = None,
    objects: str | None = None,
    start: str | None = None,
) -> None:
    """Write the model and the training log of each window of a shard into the folder ``output``.

    ``job`` is the preset's job of the stage optimize, and ``options`` all that its result depends on. A try that was
    killed continues in the stage that it had reached. ``start`` is a model to train further.
    """
    video, images, work = load_meta(Path(meta).parent), frames_for(meta, frames, entry), Path(f"{output}.unfinished")
    windows = windows_of(video.frames, options["frames"], video.cuts).of_job(*shard_of(shard))
    finished = [sha256_of(start)] if start else []
    folder = work / fingerprint_of([options, dataclasses.asdict(video), seed, VERSION, *finished])[:12]
    events, labels = Path(output).with_name("events"), optimize.labels_in(objects, video)
    models = fit_windows(job, images, video, windows, folder, events, device, threads, seed, labels, start, entry)
    shutil.rmtree(output, ignore_errors=True)
    with atomic.atomic_path(output) as temporary:
        temporary.mkdir()
        for file in (*models, *(model.with_suffix(".jsonl") for model in models)):
            link_or_copy(file, temporary / file.name)
    shutil.rmtree(work, ignore_errors=True)


def fit_windows(
    job: Job,
    frames: np.ndarray,
    video: VideoMeta,
    windows: Sequence[range],
    folder: Path,
    events: Path,
    device: str,
    threads: int,
    seed: int,
    labels: Labels | None = None,
    start: str | None = None,
    annotated: Entry | None = None,
) -> list[Path]:
    """Fit the windows that are not yet in ``folder``; returns the model files of all, each beside its training log."""
    from everypoint.video.views import window

    models, work = [folder / name_of(chosen) for chosen in windows], folder / "work"
    with Progress(len(windows), "models", unit="windows", logger=logger) as progress:
        for chosen, model in zip(windows, models, strict=True):
            with progress.item():
                if model.exists():
                    continue
                logger.info("frames %d to %d of %d", chosen[0], chosen[-1], video.frames)
                own = labels_from(labels, chosen.start)
                meta = _meta_of(video, chosen)
                stages = Stages(window(frames, chosen), meta, None, work, device, threads, seed, own, annotated)
                getattr(frames, "close", lambda: atomic.release(frames))()  # the stages read their own copy
                made = Path(stages.made(job, start))
                shutil.rmtree(events / model.stem, ignore_errors=True)
                kept = {"events": events / model.stem, "train.jsonl": model.with_suffix(".jsonl"), made.name: model}
                for name, path in kept.items():
                    if made.with_name(name).exists():
                        with atomic.atomic_path(path) as temporary:
                            os.replace(made.with_name(name), temporary)
                shutil.rmtree(work, ignore_errors=True)
    return models


def _meta_of(video: VideoMeta, window: range) -> VideoMeta:
    """Describes a window as a video of its own."""
    return dataclasses.replace(
        video,
        name=f"{video.name} (frames {window[0]} to {window[-1]})",
        frames=len(window),
        start=video.start + window.start * video.stride,
        timestamps=video.timestamps[window.start : window.stop],
        cuts=[],
        warnings=[],
    )
