"""Stage tracks: every query followed through all frames, written in coordinates of the original video."""

from __future__ import annotations

import contextlib
import dataclasses
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

from everypoint.base.artifacts.runs.key import UNFINISHED
from everypoint.base.artifacts.runs.removal import remove
from everypoint.base.artifacts.stored_tracks import load_tracks, save_tracks, save_tracks_csv
from everypoint.base.artifacts.video import load_meta
from everypoint.config.cost import Cost
from everypoint.config.extensions.method_code import readout_code
from everypoint.config.trackers import PluginPreset, Preset
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import ResourceError
from everypoint.pipeline.clip.footage import Footage
from everypoint.pipeline.clip.objects import objects_in
from everypoint.pipeline.clip.queries import load_request
from everypoint.pipeline.jobs import costs
from everypoint.pipeline.jobs.device import prepare
from everypoint.pipeline.stages.framework.declaration import GpuChoice, Stage, Step, UserFile, gpu_by_preset
from everypoint.pipeline.stages.framework.video import job_footage

if TYPE_CHECKING:
    from everypoint.pipeline.clip.clip import Clip

VERSION = 39


def run(
    *,
    queries: Path,
    meta: Path,
    options: Preset,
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
    objects: Path | None = None,
    resized: bool = False,
    geometry: Path | None = None,
    appearance: Path | None = None,
    table: bool = True,
    digest: str = "",
) -> None:
    """Write ``tracks.npz`` (``output``) and its ``table``, ``tracks.csv``, of one video and preset.

    ``imported`` is a published checkpoint. Trackers look at the original frames unless these were ``resized``.
    """
    from everypoint.applications.reconstruction.result import load_geometry

    prepare_tracker(options, device, threads)
    footage = job_footage(footage, meta, frames, entry, resized=resized or entry is None, device=device, seed=seed)
    video = footage.meta
    unfinished = output.with_name(f"{UNFINISHED}{digest}")
    stored = {"flow": flow, "features": features, "appearance": appearance}
    clip = open_clip(footage, preset, options, model, imported, **stored, reuse=False, unfinished=unfinished)
    request = load_request(queries)
    result = clip.answer(request, objects_in(objects, video), load_geometry(geometry) if geometry else None)
    if table:
        save_tracks_csv(output.with_name("tracks.csv"), result)
    save_tracks(output, result)
    with contextlib.suppress(ResourceError):  # the result is finished, and `clean` takes the rest
        remove([unfinished], root=output.parent)


def relabel(folder: Path, video: str, preset: str) -> None:
    """Give tracks from the store the names of this video and preset, and write their table."""
    tracks, names = load_tracks(folder / "tracks.npz"), {"video": video, "preset": preset}
    if not names.items() <= tracks.meta.items():
        tracks = dataclasses.replace(tracks, meta=tracks.meta | names)
        save_tracks(folder / "tracks.npz", tracks)
    save_tracks_csv(folder / "tracks.csv", tracks)


def prepare_tracker(preset: Preset, device: str, threads: int) -> None:
    """Set up the device and the threads. torch is imported only if the preset's tracker computes with it here."""
    prepare(device, threads, network=preset.needs_device or (preset.uses_torch and device != "cpu"))


def open_clip(
    footage: Footage, name: str, preset: Preset, fitted: Path | None, imported: Path | None, **more: Any
) -> Clip:
    """The clip that tracks with a preset and its model. If an imported one is missing, the tracker explains that."""
    from everypoint.pipeline.clip.clip import Clip

    return Clip.of(footage, name, preset, model=imported if imported and imported.exists() else fitted, **more)


def _gpu_choice(step: Step) -> GpuChoice:
    choice = gpu_by_preset(step)
    is_refined = choice is GpuChoice.IF_LONG and step.options.refine  # the refinement runs on the CPU
    return GpuChoice.NEVER if is_refined else choice


def _cost(step: Step) -> Cost:
    size, points, preset = step.video.size, step.video.points, step.options
    tracking: Any = costs.tracks_in_windows if step.video.count_windows(preset) else costs.tracks
    cost = tracking(size, preset, points)
    if isinstance(preset, PluginPreset):  # its calls also depend on the frames of the queries
        from everypoint.pipeline.clip.plugin_time import plugin_seconds

        entry = step.video.entry
        horizon = None if entry and (entry.queries or entry.is_annotated) else step.video.config.queries.horizon
        cost = cost._replace(seconds=plugin_seconds(preset, step.video.query_rounds(), size.frames, horizon))
    return step.video.config.geometry.with_settling(cost, size, points)


STAGE = Stage(
    __name__,
    per="preset",
    outputs=("tracks.npz", "tracks.csv"),
    kept=("tracks.npz",),
    relabel=relabel,
    reads_source=lambda step, frames: not step.arguments.get("resized") and load_meta(frames).shrunk,
    code=lambda step: readout_code(step.options),
    weights=lambda step: [] if step.options.fits_model else [step.options],  # a fitted model needs none
    loads_bundled_weights=True,
    gpu_speed=8.0,
    needs_device=lambda step: step.options.needs_device,
    gpu_choice=_gpu_choice,
    tracks=True,
    cost=_cost,
    imports=("everypoint.trackers.clip",),
)
