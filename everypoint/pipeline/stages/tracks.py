"""Stage tracks: every query followed through all frames, written in coordinates of the original video."""

from __future__ import annotations

import dataclasses
import shutil
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from everypoint.base.artifacts.runs.key import UNFINISHED
from everypoint.base.artifacts.stored_tracks import load_tracks, save_tracks, save_tracks_csv
from everypoint.config.cost import Cost
from everypoint.config.trackers import PluginPreset, parse_preset
from everypoint.data.video.sources.discover import Entry
from everypoint.pipeline.clip.footage import Footage
from everypoint.pipeline.clip.objects import objects_in
from everypoint.pipeline.clip.queries import load_request
from everypoint.pipeline.jobs import costs
from everypoint.pipeline.jobs.device import prepare
from everypoint.pipeline.stages.framework.declaration import ENTRY, JOB_OPTIONS, SEED, Frames, Stage, Step
from everypoint.pipeline.stages.framework.video import job_footage

VERSION = 39


def run(
    *,
    queries: str,
    options: Mapping[str, Any],
    preset: str,
    seed: int,
    output: str,
    table: str | None,
    device: str,
    threads: int,
    frames: str | None = None,
    meta: str = "",
    entry: Entry | None = None,
    flow: Sequence[str] = (),
    features: str | None = None,
    model: str | None = None,
    original: Entry | None = None,
    objects: str | None = None,
    geometry: str | None = None,
    appearance: str | None = None,
    footage: Footage | None = None,
    digest: str = "",
) -> None:
    """Write ``tracks.npz`` (``output``) and ``tracks.csv`` (``table``) of one video and preset."""
    from everypoint.applications.reconstruction.result import load_geometry
    from everypoint.pipeline.clip.clip import Clip

    chosen = parse_preset(options)
    prepare(device, threads, network=chosen.needs_device or (chosen.uses_torch and device != "cpu"))
    footage = job_footage(
        footage, frames or meta, frames, entry or original, resized=original is None, device=device, seed=seed
    )
    video = footage.meta
    unfinished = Path(output).with_name(f"{UNFINISHED}{digest}")
    stored: dict[str, Any] = {"model": model, "flow": flow, "features": features, "appearance": appearance}
    clip = Clip.of(footage, preset, chosen, **stored, reuse=False, threads=threads, unfinished=unfinished)
    request = load_request(queries)
    result = clip.answer(request, objects_in(objects, video), load_geometry(geometry) if geometry else None)
    if table:
        save_tracks_csv(table, result)
    save_tracks(output, result)
    shutil.rmtree(unfinished, ignore_errors=True)


def relabel(folder: Path, video: str, preset: str) -> None:
    """Give tracks from the store the names of this video and preset, and write their table."""
    tracks, names = load_tracks(folder / "tracks.npz"), {"video": video, "preset": preset}
    if not names.items() <= tracks.meta.items():
        tracks = dataclasses.replace(tracks, meta=tracks.meta | names)
        save_tracks(folder / "tracks.npz", tracks)
    save_tracks_csv(folder / "tracks.csv", tracks)


def imported_model(step: Step) -> Path | None:
    """The published checkpoint with which a preset tracks."""
    return step.video.imported_model if step.recipe.preset.reads_checkpoint else None


def frames_of_tracker(step: Step) -> Frames:
    """What the tracker of a preset reads of the frames."""
    in_windows = costs.reads_windows(step.recipe.preset) or step.video.window_jobs(step.recipe)
    return Frames.ON_DEMAND if in_windows else Frames.ALL


def original_of(step: Step) -> Entry | None:
    """The source for trackers, which look at the original frames unless an exact size is set."""
    return None if step.config.frames.resize else step.video.entry


def _cost(step: Step) -> Cost:
    size, points, preset = step.video.size, step.video.points, step.recipe.preset
    tracking: Any = costs.tracks_in_windows if step.video.window_jobs(step.recipe) else costs.tracks
    cost = tracking(size, preset, points)
    if isinstance(preset, PluginPreset):  # its calls also depend on the frames of the queries
        from everypoint.pipeline.clip.plugin_time import plugin_seconds

        horizon = None if step.entry.queries or step.entry.is_annotated else step.config.queries.horizon
        cost = cost._replace(seconds=plugin_seconds(preset, step.video.query_rounds(), size.frames, horizon))
    return step.config.geometry.with_settling(cost, size, points)


TRACKER_INPUTS = {"model": "optimize", "flow": "flow", "features": "features", "objects": "objects"}

STAGE = Stage(
    __name__,
    per="preset",
    frames=frames_of_tracker,
    inputs=TRACKER_INPUTS | {"geometry": "geometry", "appearance": "appearance", "queries": "queries"},
    outputs={"tracks": "tracks.npz", "table": "tracks.csv"},
    kept=("tracks.npz",),
    relabel=relabel,
    options=JOB_OPTIONS | SEED,
    files=lambda step: [imported_model(step)],
    arguments=ENTRY | {"original": original_of},
    weights=lambda _, job: [] if job.of.fits_model else [job.of],  # a fitted model needs none
    gpu_speed=8.0,
    needs_device=lambda step: step.recipe.preset.needs_device,
    cost=_cost,
    imports=("everypoint.trackers.clip",),
)
