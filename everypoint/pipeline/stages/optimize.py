"""Stage optimize: one globally consistent motion model of one video, from its long tracks or matches."""

from __future__ import annotations

import json
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.long_tracks import Labels
from everypoint.base.artifacts.runs.fit_log import SNAPSHOTS
from everypoint.base.artifacts.video import VideoMeta, load_meta
from everypoint.base.artifacts.window_models import save_windows
from everypoint.config.depth import ZoeDepth
from everypoint.config.models import Cadex
from everypoint.config.trackers import ModelPreset
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import InputError
from everypoint.pipeline.clip.objects import objects_in
from everypoint.pipeline.jobs import costs
from everypoint.pipeline.jobs.device import prepare
from everypoint.pipeline.stages.framework.declaration import (
    ENTRY,
    JOB,
    JOB_OPTIONS,
    SEED,
    Frames,
    Inputs,
    Role,
    Stage,
    Step,
    job_files,
    stage_named,
)
from everypoint.pipeline.stages.framework.job import Job

VERSION = 3


def run(
    *,
    job: Job,
    seed: int,
    output: str,
    device: str,
    matches: str = "",
    long_tracks: str = "",
    frames: str = "",
    depth: str | None = None,
    preset: str = "",
    windows: Sequence[str] = (),
    meta: str = "",
    objects: str | None = None,
    labels: Labels | None = None,
    start: str | None = None,
    annotated: Entry | None = None,
    features: str | None = None,
    video: str = "",
    digest: str = "",
) -> None:
    """Write ``model.pt``, ``train.jsonl`` and TensorBoard events into the folder of ``output``.

    ``job`` holds the preset. A try that was killed goes on from its last checkpoint.
    It learns from ``long_tracks`` or ``matches``. ``depth`` is the prior that a model starts from.
    With ``windows``, the folders of the stage window, their models are joined.
    Objects come from the stage's listing ``objects``, or as ``labels``. ``start`` is a model to train further.
    ``annotated`` is the source, whose annotations score the snapshots of ``optimize.score_every``.
    Plug-ins read the ``features`` and the arrays that they have declared. ``video`` is the video's name.
    """
    chosen: ModelPreset = job.of
    if windows:
        models = [model for folder in windows for model in sorted(Path(folder).glob("*.pt"))]
        join(models, load_meta(Path(meta).parent), chosen.features and chosen.features.depends(), Path(output))
        return

    from everypoint.data.video.sidecars import read_annotations
    from everypoint.motion.fit import PluginInputs, optimize

    place = prepare(device, threads=1)  # torch adds up gradients in an order that depends on the number of threads
    prior = Path(depth) if depth else None
    described = load_meta(Path(frames).parent)
    labels = labels or labels_in(objects, described)
    known = labels(range(described.frames)) if labels and chosen.long_tracks else None
    folder = Path(output).parent
    finished = Path(start) if start else None
    truth = read_annotations(annotated, described) if annotated and chosen.optimize.score_every else None
    data = Path(long_tracks or matches)
    name = annotated.name if annotated else video
    more = PluginInputs(name, Path(features) if features else None, _array_files(job, name, annotated))
    images = Path(frames).parent
    optimize(data, images, chosen, folder, place, seed, prior, preset, known, finished, truth, digest, more)


def _array_files(job: Job, video: str, entry: Entry | None) -> dict[str, Path]:
    """The files of the arrays that plug-ins have declared; raises :class:`InputError` if one is missing."""
    found = {}
    for name, path in job.array_files(video, entry).items():
        if path is None or not path.is_file():
            what = f"the plug-in {' or '.join(job.of.optimize.losses_and_rule)} reads the array {name} of {video}"
            why = f"{path} is missing" if path else "this video has no file that it could lie beside"
            raise InputError(what, why, f"optimize.array_folder can name a folder with {video}.{name}.npy")
        found[name] = path
    return found


def labels_in(listing: str | None, video: VideoMeta) -> Labels | None:
    """Those of the objects that their stage has listed, if it has."""
    found = objects_in(listing, video)
    return None if found is None else found.coarse


def join(models: Sequence[Path], video: VideoMeta, features: dict[str, Any] | None, output: Path) -> None:
    """Write the models of all temporal windows as one file, and their training logs as one whose steps run on."""
    rows: list[dict[str, Any]] = []
    for model in models:
        before, lines = rows[-1]["step"] if rows else 0, model.with_suffix(".jsonl").read_bytes().splitlines()
        for row in map(json.loads, lines):
            steps = {key: before + row.get(key, 1) for key in ("step", "phase_start")}
            rows.append(row | steps | {"window": model.stem})
    atomic.write_text(output.with_name("train.jsonl"), "".join(f"{json.dumps(row)}\n" for row in rows))
    save_windows(output, models, video, features)


def fit_inputs(step: Step, inputs: Inputs) -> Inputs:
    """Add the model that a fit trains further. Only a fit to long tracks can use the objects."""
    inputs = {name: given for name, given in inputs.items() if name != "objects" or step.job.of.long_tracks}
    start = step.recipe.start
    return inputs | ({"start": Step(stage_named("optimize"), step.video, start).result()} if start else {})


def corrections(step: Step) -> int:
    """1 if CaDeX++ learns from matches with ZoeDepth's prior, which was corrected to its authors' scale; else 0."""
    preset, model = step.job.of, step.job.of.model
    is_published = isinstance(model, Cadex) and not (preset.long_tracks or model.median_depth or model.prior_scale)
    return int(is_published and isinstance(preset.depth, ZoeDepth))


def _files(step: Step) -> list[Path | None]:
    """The arrays of plug-ins, and the annotations that score snapshots."""
    entry = step.video.entry
    return [*job_files(step), entry.annotations if entry and step.job.of.optimize.score_every else None]


def _joins(step: Step) -> bool:
    return step.video.window_jobs(step.recipe) > 0


def _inputs(step: Step, inputs: Inputs) -> Inputs:
    return {"windows": step.other("window").result()} if _joins(step) else fit_inputs(step, inputs)


STAGE = Stage(
    __name__,
    per="preset",
    role=Role.EXPENSIVE,
    corrections=corrections,
    wanted=lambda step: step.recipe.preset.fits_model,
    frames=lambda step: Frames.META if _joins(step) else Frames.ALL,
    inputs={name: name for name in ("long_tracks", "matches", "depth", "features", "objects")},
    choose_inputs=_inputs,
    outputs={"model": "model.pt", "training": "train.jsonl"},
    targets=lambda _: ["train.jsonl"],
    options=JOB_OPTIONS | SEED,
    files=_files,
    kept=("model.pt", "train.jsonl", "events", SNAPSHOTS),
    arguments=JOB | {"annotated": ENTRY["entry"]},
    gpu_speed=60.0,
    needs_device=lambda step: not _joins(step),
    cost=lambda step: costs.optimize(step.video.size, step.job.of),
    imports=("everypoint.motion.fit", "everypoint.trackers.clip"),
)
