"""Stage overlay: the tracks drawn over the frames."""

from __future__ import annotations

from pathlib import Path

from everypoint.base.artifacts.stored_tracks import load_tracks
from everypoint.base.artifacts.video import load_meta
from everypoint.config.sections import OverlayOptions
from everypoint.data.video.sources.discover import Entry
from everypoint.pipeline.clip.opening import frames_for
from everypoint.pipeline.jobs import costs
from everypoint.pipeline.stages.framework.declaration import Role, Stage

VERSION = 4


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

    images, found = frames_for(str(meta), frames and str(frames), entry), load_tracks(tracks)
    sound = sound_of(entry, load_meta(meta.parent))
    colours = colours_of(entry)
    draw_overlay(images, found, options, output, sound=sound, colours=colours)
    draw_overlay(images, found, options, output.with_name("trails.mp4"), trails=True, colours=colours)


STAGE = Stage(
    __name__,
    per="preset",
    role=Role.PRESENTATION,
    outputs=("overlay.mp4", "trails.mp4"),
    cost=lambda step: costs.overlay(step.video.size, step.options.max_side, step.video.points),
    imports=("everypoint.applications.report.overlay",),
)
