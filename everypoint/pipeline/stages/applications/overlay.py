"""Stage overlay: the tracks drawn over the frames."""

from __future__ import annotations

from pathlib import Path
from typing import Any

from everypoint.base.artifacts.stored_tracks import load_tracks
from everypoint.base.artifacts.video import load_meta
from everypoint.base.host.threads import together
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

    found, sound, colours = load_tracks(tracks), sound_of(entry, load_meta(meta.parent)), colours_of(entry)

    def draw(path: Path, **kind: Any) -> None:
        images = frames_for(str(meta), frames and str(frames), entry)  # two threads must not share a decoder
        draw_overlay(images, found, options, path, colours=colours, **kind)

    together(lambda: draw(output, sound=sound), lambda: draw(output.with_name("trails.mp4"), trails=True))


STAGE = Stage(
    __name__,
    per="preset",
    role=Role.PRESENTATION,
    outputs=("overlay.mp4", "trails.mp4"),
    cost=lambda step: costs.overlay(step.video.size, step.options.max_side, step.video.points),
    imports=("everypoint.applications.report.overlay",),
)
