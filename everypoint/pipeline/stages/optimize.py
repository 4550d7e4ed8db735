"""Stage optimize: one globally consistent motion model of one video, from its long tracks or matches."""

from __future__ import annotations

from pathlib import Path
from typing import cast

from everypoint.base.artifacts.long_tracks import Labels
from everypoint.base.artifacts.runs.fit_log import SNAPSHOTS
from everypoint.base.artifacts.video import load_meta
from everypoint.config.extensions.method_code import fit_code
from everypoint.config.trackers import ModelPreset
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import InputError
from everypoint.pipeline.clip.objects import labels_in
from everypoint.pipeline.clip.subject import subject_of
from everypoint.pipeline.jobs import costs
from everypoint.pipeline.jobs.device import prepare
from everypoint.pipeline.stages.framework.declaration import Role, Stage, UserFile

VERSION = 3


def run(
    *,
    frames: Path,
    options: ModelPreset,
    output: Path,
    device: str,
    seed: int = 0,
    long_tracks: Path | None = None,
    matches: Path | None = None,
    depth: Path | None = None,
    features: Path | None = None,
    objects: Path | None = None,
    start: Path | None = None,
    arrays: dict[str, UserFile | None] | None = None,
    entry: Entry | None = None,
    labels: Labels | None = None,
    video: str = "",
    preset: str = "",
    digest: str = "",
) -> None:
    """Write ``model.pt``, ``train.jsonl`` and TensorBoard events into the folder of ``output``.

    A try that was killed goes on from its last checkpoint.
    It learns from ``long_tracks`` or ``matches``. ``depth`` is the prior that a model starts from.
    Objects come from the stage's listing ``objects``, or as ``labels``. ``start`` is a model to train further.
    The annotations of ``entry`` score the snapshots of ``optimize.score_every``, and its mask marks the subject.
    Plug-ins read the ``features`` and the ``arrays`` that they have declared. ``video`` is the video's name.
    """
    from everypoint.data.video.sidecars import read_annotations
    from everypoint.motion.fit import FitInputs, optimize
    from everypoint.motion.training.setup import Setup

    place = prepare(device, threads=1)  # torch adds up gradients in an order that depends on the number of threads
    described = load_meta(frames.parent)
    labels = labels or labels_in(objects, described)
    name = entry.name if entry else video
    inputs = FitInputs(
        cast(Path, long_tracks or matches),
        frames.parent,
        depth=depth,
        labels=labels(range(described.frames)) if labels and options.long_tracks else None,
        start=start,
        annotations=read_annotations(entry, described) if entry and options.optimize.score_every else None,
        features=features,
        arrays=_checked_arrays(arrays or {}, options, name),
        video=name,
    )
    subject = subject_of(frames.parent, entry, None, labels)
    optimize(inputs, Setup(options, place, seed, subject=subject), output.parent, name=preset, key=digest)


def _checked_arrays(arrays: dict[str, Path | None], preset: ModelPreset, video: str) -> dict[str, Path]:
    """The files of the arrays that plug-ins have declared; raises :class:`InputError` if one is missing."""
    for name, path in arrays.items():
        if path is None or not path.is_file():
            what = f"the plug-in {' or '.join(preset.optimize.losses_and_rule)} reads the array {name} of {video}"
            why = f"{path} is missing" if path else "this video has no file that it could lie beside"
            raise InputError(what, why, f"optimize.array_folder can name a folder with {video}.{name}.npy")
    return cast(dict[str, Path], arrays)


STAGE = Stage(
    __name__,
    per="preset",
    role=Role.EXPENSIVE,
    outputs=("model.pt", "train.jsonl"),
    shown=("train.jsonl",),
    kept=("model.pt", "train.jsonl", "events", SNAPSHOTS),
    sections=lambda _: ("model", "optimize", "long_tracks.losses", "matches.count_maps"),
    unkeyed=("annotations",),  # snapshots never change the fit
    reads_source=lambda step, _: bool(step.options.optimize.score_every) and step.entry.kind == "tapvid",
    methods=lambda step: [step.options.model, step.options.optimize],
    code=lambda step: fit_code(step.options),
    loads_bundled_weights=True,
    gpu_speed=60.0,
    fits=True,
    cost=lambda step: costs.optimize(step.video.size, step.options),
    imports=("everypoint.motion.fit", "everypoint.trackers.clip"),
)
