"""Stage tracks: every query followed through all frames, written in coordinates of the original video."""

from __future__ import annotations

import logging
import shutil
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from everypoint.artifacts.points import load_queries, load_refill, load_roles
from everypoint.artifacts.stored_tracks import save_tracks, save_tracks_csv
from everypoint.artifacts.video import load_meta
from everypoint.config.trackers import ModelPreset, parse_preset
from everypoint.jobs.device import prepare
from everypoint.stages.frames import frames_for
from everypoint.stages.objects import objects_in
from everypoint.video.discover import Entry

VERSION = 19

logger = logging.getLogger(__name__)


def run(
    *,
    queries: str,
    options: Mapping[str, Any],
    preset: str,
    seed: int,
    output: str,
    table: str,
    device: str,
    threads: int,
    frames: str | None = None,
    meta: str = "",
    entry: Entry | None = None,
    flow: Sequence[str] = (),
    rival: Sequence[str] = (),
    features: str | None = None,
    model: str | None = None,
    original: Entry | None = None,
    objects: str | None = None,
) -> None:
    """Write ``tracks.npz`` (``output``) and ``tracks.csv`` (``table``) of one video and preset."""
    from everypoint.artifacts.flows import FlowStore
    from everypoint.features.stored import load_features
    from everypoint.tracking.base import TrackInputs
    from everypoint.tracking.clip import ClipTracker
    from everypoint.tracking.refill import refilled
    from everypoint.video.bars import picture_of
    from everypoint.video.calibration import completed
    from everypoint.video.originals import originals_of

    images, chosen = frames_for(frames or meta, frames, entry), parse_preset(options)
    video = load_meta(Path(frames or meta).parent)
    if video.assumed_rate is None:  # an earlier release has described it, and that stays for the sake of its models
        video = replace(completed(video, entry), picture=picture_of(images, video.original_size))
    place = prepare(device, threads, network=chosen.needs_device)
    fitted: Any = Path(model) if model else None
    if model and isinstance(chosen, ModelPreset):
        from everypoint.motion.files import load_model

        fitted = load_model(model, place)
    marked = objects_in(objects, video)
    stored = TrackInputs(
        frames=images,
        flows=FlowStore([Path(item) for item in flow]) if flow else None,
        rival=FlowStore([Path(item) for item in rival]) if rival else None,
        features=load_features(features) if features else None,
        model=fitted,
        labels=marked and marked.coarse,
        originals=originals_of(original, video),
    )
    unfinished = Path(output).with_name(f"unfinished-{VERSION}")
    clip = ClipTracker(stored, video, chosen, preset, seed=seed, device=place, threads=threads, unfinished=unfinished)
    if video.cuts and not clip.ends_at_cuts:
        logger.warning("%s has a cut at frame %s; tracks cross it", video.name, ", ".join(map(str, video.cuts)))
    result = clip.track(*load_queries(queries)).with_roles(load_roles(queries))
    if refill := load_refill(queries):
        result = refilled(result, refill, clip.track)
    if isinstance(chosen, ModelPreset):
        from everypoint.motion.windows import with_depth

        result = with_depth(result, fitted)
    result = marked.hold(result) if marked else result
    save_tracks_csv(table, result)
    save_tracks(output, result)
    shutil.rmtree(unfinished, ignore_errors=True)
