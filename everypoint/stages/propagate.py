"""Stage propagate: the mask or paint beside a video, carried through all its frames by one preset."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any, cast

from everypoint.artifacts.video import load_meta
from everypoint.config.trackers import parse_preset
from everypoint.jobs.device import prepare
from everypoint.stages.frames import frames_for
from everypoint.video.discover import Entry

VERSION = 1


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
) -> None:
    """Write a folder with one PNG per frame and ``video.mp4``."""
    from everypoint.motion.files import load_model
    from everypoint.propagate.annotations import numbered, read_annotations
    from everypoint.propagate.result import propagate
    from everypoint.tracking.base import TrackInputs
    from everypoint.tracking.clip import ClipTracker
    from everypoint.video.originals import originals_of

    video, place = load_meta(Path(meta).parent), prepare(device, threads)
    given = read_annotations(numbered(cast(Path, entry.propagate), video), video)
    inputs = TrackInputs(frames_for(meta, frames, entry), originals=originals_of(entry, video))
    clip = ClipTracker(inputs, video, parse_preset(options), preset, device=place, threads=threads)
    propagate(clip, load_model(model, place) if model else None, given).save(output)
