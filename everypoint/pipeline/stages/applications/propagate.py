"""Stage propagate: the mask or paint beside a video, carried through all its frames by one preset."""

import functools
from collections.abc import Sequence
from pathlib import Path
from typing import Any, cast

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.runs import events, notes
from everypoint.config.applications.segmentation import Segmentation
from everypoint.config.cost import Cost
from everypoint.config.extensions.method_code import readout_code
from everypoint.config.sections import PaintOptions
from everypoint.config.trackers import Preset
from everypoint.data.video.sources.beside import has_layers
from everypoint.data.video.sources.discover import Entry
from everypoint.pipeline.clip.footage import Footage
from everypoint.pipeline.clip.objects import objects_in
from everypoint.pipeline.jobs import costs
from everypoint.pipeline.jobs.device import prepare
from everypoint.pipeline.stages.framework.declaration import GpuChoice, Role, Stage, Step, UserFile
from everypoint.pipeline.stages.framework.video import job_footage
from everypoint.pipeline.stages.tracks import open_clip

VERSION = 7


def run(
    *,
    entry: Entry,
    meta: Path,
    options: Preset,
    paint: PaintOptions,
    preset: str,
    output: Path,
    device: str,
    threads: int,
    frames: Path | None = None,
    model: Path | None = None,
    imported: UserFile | None = None,
    flow: Sequence[Path] = (),
    features: Path | None = None,
    objects: Path | None = None,
    resized: bool = False,
    segmentation: Segmentation | None = None,
    shot: int = 0,
    results: str = "",
    footage: Footage | None = None,
) -> None:
    """Write a folder with one image per frame and ``video.mp4``. A shot without annotations gets empty images.

    Each layer of paint is also saved by itself in the video's folder of ``results``, for the viewer.
    """
    from everypoint.applications.propagate.annotations import PlacedLayer, by_name, in_use, read_images, read_painted
    from everypoint.applications.propagate.result import Propagated
    from everypoint.applications.propagate.stored import RenderedLayer, layer_digest, save_rendered

    prepare(device, threads)
    keys: dict[str, Any] = {"objects": segmentation or {}, "paint": paint}
    footage = job_footage(footage, meta, frames, entry, resized=resized, device=device, **keys)
    video = footage.meta
    path, used = cast(Path, entry.propagate), video.used_range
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
    clip = open_clip(footage, preset, options, model, imported, flow=flow, features=features, reuse=False)
    occluders = objects_in(objects, video)
    parts = [given._replace(layers=[layer]) for layer in given.layers] or [given]
    carried = [clip.carry(part, footage.config.paint, occluders) for part in parts]
    # The viewer shows a single image as a layer.
    if results and given.paint and (given.layers or len(given.images) == 1):
        placements = given.layers or [PlacedLayer(t, image, {}) for t, image in given.images.items()]
        behind = [row["file"] for row in atomic.read_json(objects)["objects"]] if objects else []
        layers = {
            layer_digest(video, *placement): RenderedLayer.of(map(one.file, range(len(one))), behind)
            for placement, one in zip(placements, carried, strict=True)
        }
        save_rendered(Path(results), preset, layers)
    functools.reduce(Propagated.under, carried).save(output)


def _cost(step: Step) -> Cost:
    video, config = step.video, step.video.config
    carried = costs.propagate(video.size, step.options, video.source_size)
    return Cost(*map(max, carried, config.objects.cost(video.size))) if config.paint.segments else carried


STAGE = Stage(
    __name__,
    per="preset",
    role=Role.PRESENTATION,
    ignored=lambda _: ("paint.methods",),
    unkeyed=("results",),
    code=lambda step: readout_code(step.options),
    weights=lambda step: [step.arguments["segmentation"]] if step.arguments["paint"].mask_method == "sam2" else [],
    loads_bundled_weights=True,
    gpu_speed=2.0,  # as fast as its threads
    needs_device=lambda step: step.arguments["paint"].segments or step.options.needs_device,
    gpu_choice=lambda _: GpuChoice.IF_LONG_OR_LOCAL,
    tracks=True,
    cost=_cost,
    imports=("everypoint.trackers.clip",),
)
