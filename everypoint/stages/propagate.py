"""Stage propagate: the mask or paint beside a video, carried through all its frames by one preset."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, cast

from everypoint.artifacts import events, notes
from everypoint.artifacts.video import load_meta
from everypoint.config.sections import PaintOptions
from everypoint.config.trackers import parse_preset
from everypoint.jobs.device import prepare
from everypoint.stages.frames import frames_for
from everypoint.stages.objects import objects_in
from everypoint.video.discover import Entry

VERSION = 3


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
) -> None:
    """Write a folder with one image per frame and ``video.mp4``. A shot without annotations gets empty images."""
    from everypoint.motion.files import load_model
    from everypoint.propagate.annotations import by_name, frames_in_use, in_use, read_images
    from everypoint.propagate.result import propagate
    from everypoint.tracking.base import TrackInputs
    from everypoint.tracking.clip import ClipTracker
    from everypoint.video.calibration import completed
    from everypoint.video.originals import originals_of

    video, place = completed(load_meta(Path(meta).parent), entry), prepare(device, threads)
    path, used = cast(Path, entry.propagate), frames_in_use(video)
    with notes.warnings() as remarks:
        files = by_name([path], video, entry) if path.is_dir() else {video.start if shot < 2 else -1: path}
        own = {t: file for t, file in files.items() if not shot or used[0] <= t <= used[-1]}
        others = {-2 - t: file for t, file in files.items() if t not in own}  # so that all shots have the same ids
        given = read_images({**in_use(own, video), **others}, video)
    for remark in remarks:
        events.tell("warning", text=remark)
    fitted, chosen = load_model(model, place) if model else None, parse_preset(options)
    if flow and model:  # its refinement would need these flows, which are not read here
        chosen = chosen.model_copy(update={"refine": False})
    inputs = TrackInputs(frames_for(meta, frames, entry), model=fitted, originals=originals_of(entry, video))
    clip = ClipTracker(inputs, video, chosen, preset, device=place, threads=threads)
    marked = objects_in(objects, video)
    propagate(clip, fitted, given, entry, PaintOptions.model_validate(paint or {}), marked).save(output)
