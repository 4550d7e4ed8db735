"""Stage overlay: the tracks drawn over the frames."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from typing import Any

from everypoint.base.artifacts.stored_tracks import load_tracks
from everypoint.base.artifacts.video import VideoMeta, load_meta
from everypoint.base.host.threads import together
from everypoint.config.sections import FramesOptions, OverlayOptions
from everypoint.data.video.sizes import working_size
from everypoint.data.video.sources.discover import Entry
from everypoint.pipeline.clip.opening import frames_for
from everypoint.pipeline.jobs import costs
from everypoint.pipeline.stages.framework.declaration import Role, Stage

VERSION = 5


def run(
    *,
    tracks: Path,
    meta: Path,
    options: OverlayOptions,
    output: Path,
    frames: Path | None = None,
    entry: Entry | None = None,
) -> None:
    """Write ``overlay.mp4`` and ``trails.mp4`` of one video and preset."""
    from everypoint.applications.report.overlay import draw_overlay
    from everypoint.data.video.writing.encode import colours_of, sound_of

    found, sound, colours = load_tracks(tracks), sound_of(entry, load_meta(meta.parent)), colours_of(entry)

    def draw(path: Path, **kind: Any) -> None:
        # Two threads must not share a decoder.
        images = _larger_frames(entry, load_meta(meta.parent), options.max_side)
        images = frames_for(str(meta), frames and str(frames), entry) if images is None else images
        draw_overlay(images, found, options, path, colours=colours, **kind)

    together(lambda: draw(output, sound=sound), lambda: draw(output.with_name("trails.mp4"), trails=True))


def _larger_frames(entry: Entry | None, meta: VideoMeta, max_side: int | None) -> Any:
    """The frames of the source within ``max_side``; None if the tracked frames have all the pixels that fit."""
    from everypoint.data.video.lazy import LazyFrames

    height, width = working_size(*meta.original_size, FramesOptions(max_side=max_side))
    if not (entry and max_side and max(height, width) > max(meta.size)):
        return None
    return LazyFrames(entry, replace(meta, height=height, width=width))


STAGE = Stage(
    __name__,
    per="preset",
    role=Role.PRESENTATION,
    outputs=("overlay.mp4", "trails.mp4"),
    cost=lambda step: costs.overlay(step.video.size, step.options.longest_side, step.video.points),
    imports=("everypoint.applications.report.overlay",),
)
