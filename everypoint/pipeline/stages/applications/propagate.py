"""Stage propagate: the mask or paint beside a video, carried through all its frames by one preset."""

from __future__ import annotations

import functools
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, cast

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.runs import events, notes
from everypoint.config.cost import Cost
from everypoint.config.trackers import parse_preset
from everypoint.data.video.sources.beside import has_layers
from everypoint.data.video.sources.discover import Entry
from everypoint.pipeline.clip.footage import Footage
from everypoint.pipeline.clip.objects import objects_in
from everypoint.pipeline.jobs import costs
from everypoint.pipeline.jobs.device import prepare
from everypoint.pipeline.stages.framework.declaration import ENTRY, JOB_OPTIONS, SHOT, Role, Stage, Step
from everypoint.pipeline.stages.framework.video import job_footage
from everypoint.pipeline.stages.tracks import TRACKER_INPUTS, frames_of_tracker, imported_model, original_of

VERSION = 7


def run(
    *,
    entry: Entry,
    options: Mapping[str, Any],
    preset: str,
    meta: str,
    output: str,
    device: str,
    threads: int,
    frames: str | None = None,
    model: str | None = None,
    shot: int = 0,
    paint: Mapping[str, Any] | None = None,
    objects: str | None = None,
    flow: Sequence[str] = (),
    features: str | None = None,
    original: Entry | None = None,
    footage: Footage | None = None,
) -> None:
    """Write a folder with one image per frame and ``video.mp4``. A shot without annotations gets empty images."""
    from everypoint.applications.propagate.annotations import (
        PlacedLayer,
        by_name,
        frames_in_use,
        in_use,
        read_images,
        read_painted,
    )
    from everypoint.applications.propagate.result import Propagated
    from everypoint.applications.propagate.stored import RenderedLayer, layer_digest, save_rendered
    from everypoint.pipeline.clip.clip import Clip

    prepare(device, threads)
    paint = dict(paint or {})
    segmenting = paint.pop("objects", {})
    footage = job_footage(
        footage, meta, frames, entry, resized=original is None, device=device, objects=segmenting, paint=paint
    )
    video = footage.meta
    path, used = cast(Path, entry.propagate), frames_in_use(video)
    with notes.warnings() as remarks:
        if has_layers(path):
            given = read_painted(path, video, shot=bool(shot))
        else:
            files = by_name([path], video, entry) if path.is_dir() else {video.start if shot < 2 else -1: path}
            own = {t: file for t, file in files.items() if not shot or used[0] <= t <= used[-1]}
            others = {-2 - t: file for t, file in files.items() if t not in own}  # so that all shots have the same ids
            given = read_images({**in_use(own, video), **others}, video)
    for remark in remarks:
        events.tell("warning", text=remark)
    stored: dict[str, Any] = {"model": model, "flow": flow, "features": features}
    clip = Clip.of(footage, preset, parse_preset(options), **stored, reuse=False, threads=threads)
    occluders = objects_in(objects, video)
    parts = [given._replace(layers=[layer]) for layer in given.layers] or [given]
    carried = [clip.carry(part, footage.config.paint, occluders) for part in parts]
    if given.paint and (given.layers or len(given.images) == 1):  # the viewer shows a single image as a layer
        placements = given.layers or [PlacedLayer(t, image, {}) for t, image in given.images.items()]
        behind = [row["file"] for row in atomic.read_json(objects)["objects"]] if objects else []
        layers = {
            layer_digest(video, *placement): RenderedLayer.of(map(one.file, range(len(one))), behind)
            for placement, one in zip(placements, carried, strict=True)
        }
        save_rendered(Path(output).parents[1], preset, layers)
    functools.reduce(Propagated.under, carried).save(output)


def _is_wanted(step: Step) -> bool:
    recipe, methods = step.recipe, step.config.paint.methods
    return bool(step.entry.propagate and recipe.preset.propagates and (not methods or recipe.method in methods))


def _paint(step: Step) -> dict[str, Any]:
    """The options of paint, with those of SAM 2 only where that may carry masks."""
    options = step.config.paint.depends()
    del options["methods"]
    return options | ({"objects": step.config.objects.depends()} if step.config.paint.segments else {})


def _cost(step: Step) -> Cost:
    video, config = step.video, step.config
    carried = costs.propagate(video.size, step.recipe.preset, video.source_size)
    return Cost(*map(max, carried, config.objects.cost(video.size))) if config.paint.segments else carried


STAGE = Stage(
    __name__,
    per="preset",
    role=Role.PRESENTATION,
    wanted=_is_wanted,
    frames=frames_of_tracker,
    inputs=TRACKER_INPUTS,
    options=JOB_OPTIONS | {"paint": _paint},
    files=lambda step: [step.entry.propagate, imported_model(step)],
    arguments=ENTRY | SHOT | {"original": original_of},
    weights=lambda config, _: [config.objects] if config.paint.mask_method == "sam2" else [],
    gpu_speed=2.0,  # as fast as its threads
    needs_device=lambda step: step.config.paint.segments or step.recipe.preset.needs_device,
    cost=_cost,
    imports=("everypoint.trackers.clip",),
)
