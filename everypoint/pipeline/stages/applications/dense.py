"""Stage dense: every pixel of the chosen frames, followed through all frames by one preset."""

import dataclasses
import functools
import logging
from collections.abc import Sequence
from pathlib import Path

from everypoint.base.artifacts.folder import MANIFEST, FolderWriter, check_folder
from everypoint.config.cost import NOTES, Cost
from everypoint.config.extensions.method_code import readout_code
from everypoint.config.sections import DenseOptions
from everypoint.config.trackers import Preset
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import InputError
from everypoint.pipeline.clip.footage import Footage
from everypoint.pipeline.jobs import costs
from everypoint.pipeline.stages import tracks
from everypoint.pipeline.stages.framework.declaration import Role, Stage, Step, UserFile, gpu_by_preset
from everypoint.pipeline.stages.framework.video import job_footage
from everypoint.pipeline.stages.tracks import open_clip, prepare_tracker

VERSION = 1

logger = logging.getLogger(__name__)


def run(
    *,
    meta: Path,
    options: Preset,
    dense: DenseOptions,
    preset: str,
    output: Path,
    device: str,
    threads: int,
    seed: int = 0,
    frames: Path | None = None,
    entry: Entry | None = None,
    footage: Footage | None = None,
    model: Path | None = None,
    imported: UserFile | None = None,
    flow: Sequence[Path] = (),
    features: Path | None = None,
    resized: bool = False,
    digest: str = "",
) -> None:
    """Write a folder with ``frame-N.npz`` for each of ``dense.frames``. Other arguments are those of the stage tracks.

    Videos differ in length, so frames beyond the end are left out with a warning, unless all are.
    """
    from everypoint.base.artifacts.stored_dense import save_dense

    prepare_tracker(options, device, threads)
    footage = job_footage(footage, meta, frames, entry, resized=resized or entry is None, device=device, seed=seed)
    count = footage.meta.frames
    wanted = dense.frames or ()
    chosen = [frame for frame in wanted if frame < count]
    if not chosen:
        raise InputError(f"{footage.meta.name} has none of dense.frames", f"{count} frames are used", "choose others")
    clip = open_clip(footage, preset, options, model, imported, flow=flow, features=features)
    folder, cell = FolderWriter(output, digest), dense.cell if _has_model(options) else 1
    for frame in chosen:
        if not folder.has(name := f"frame-{frame}.npz"):
            folder.add(name, functools.partial(save_dense, dense=clip.dense(frame, cell=cell)))
    if len(chosen) < len(wanted):
        logger.warning("some of dense.frames are left out, because only %d frames are used", count)
    folder.publish()


def relabel(folder: Path, video: str, preset: str) -> None:
    """Give dense tracks from the store the names of this video and preset."""
    from everypoint.base.artifacts.stored_dense import load_dense

    names, manifest = {"video": video, "preset": preset}, check_folder(folder)
    if names.items() <= load_dense(folder / min(manifest["items"])).meta.items():
        return
    writer = FolderWriter(folder, [manifest["fingerprint"], names])
    for name in manifest["items"]:
        dense = load_dense(folder / name)
        writer.add(name, dataclasses.replace(dense, meta=dense.meta | names).save)
    writer.publish()


def _has_model(preset: Preset) -> bool:
    return preset.fits_model or preset.reads_checkpoint


def _cost(step: Step) -> Cost:
    size = step.video.size
    count = sum(frame < size.frames for frame in step.arguments["dense"].frames)
    one = costs.dense(size, step.options, step.video.source_size.pixels / step.arguments["dense"].cell ** 2)
    return one.repeated(count)._replace(disk=count * one.disk + NOTES)


STAGE = Stage(
    __name__,
    per="preset",
    role=Role.PRESENTATION,
    kept=("frame-*.npz", MANIFEST),
    relabel=relabel,
    reads_source=tracks.STAGE.reads_source,
    ignored=lambda step: ("dense.methods",) if _has_model(step.options) else ("dense.methods", "dense.cell"),
    code=lambda step: readout_code(step.options),
    weights=lambda step: [] if step.options.fits_model else [step.options],  # a fitted model needs none
    loads_bundled_weights=True,
    gpu_speed=8.0,
    needs_device=lambda step: step.options.needs_device,
    gpu_choice=gpu_by_preset,
    tracks=True,
    cost=_cost,
    imports=("everypoint.trackers.clip",),
)
