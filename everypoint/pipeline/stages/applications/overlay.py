"""Stage overlay: the tracks drawn over the frames."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from everypoint.base.artifacts.stored_tracks import load_tracks
from everypoint.base.artifacts.video import load_meta
from everypoint.config.sections import OverlayOptions
from everypoint.data.video.sources.discover import Entry
from everypoint.pipeline.clip.opening import frames_for
from everypoint.pipeline.jobs import costs
from everypoint.pipeline.stages.framework.declaration import ENTRY, Frames, Role, Stage

VERSION = 3


def run(
    *,
    tracks: str,
    options: Mapping[str, Any],
    overlay: str,
    trails: str,
    frames: str | None = None,
    meta: str = "",
    entry: Entry | None = None,
) -> None:
    """Write ``overlay.mp4`` and ``trails.mp4`` of one video and preset."""
    from everypoint.applications.report.overlay import draw_overlay
    from everypoint.data.video.writing.encode import colours_of, sound_of

    images, found = frames_for(frames or meta, frames, entry), load_tracks(tracks)
    chosen = OverlayOptions.model_validate(dict(options))
    sound = sound_of(entry, load_meta(Path(frames or meta).parent))
    colours = colours_of(entry)
    draw_overlay(images, found, chosen, overlay, sound=sound, colours=colours)
    draw_overlay(images, found, chosen, trails, trails=True, colours=colours)


STAGE = Stage(
    __name__,
    per="preset",
    role=Role.PRESENTATION,
    wanted=lambda step: step.config.overlay.enabled,
    frames=Frames.ON_DEMAND,
    inputs={"tracks": "tracks"},
    outputs={"overlay": "overlay.mp4", "trails": "trails.mp4"},
    options={"options": lambda step: step.config.overlay.model_dump(mode="json", exclude={"enabled"})},
    arguments=ENTRY,
    cost=lambda step: costs.overlay(step.video.size, step.config.overlay.max_side, step.video.points),
    imports=("everypoint.applications.report.overlay",),
)
