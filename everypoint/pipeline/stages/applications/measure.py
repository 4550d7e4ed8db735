"""Stage measure: speeds, distances and angles of one video and preset."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from everypoint.base.artifacts.runs.notes import noted
from everypoint.base.artifacts.stored_tracks import load_tracks
from everypoint.config.cost import NOTES
from everypoint.config.load import read_measure
from everypoint.data.video.sources.discover import Entry
from everypoint.pipeline.jobs import costs
from everypoint.pipeline.stages.framework.declaration import ENTRY, Frames, Role, Stage

VERSION = 2


def run(*, tracks: str, entry: Entry, options: Mapping[str, Any], output: str) -> None:
    """Write ``measures.csv``. The keys of the file beside the video replace those of the configuration."""
    from everypoint.applications.measure.curves import measures_of

    with noted(Path(output).parent):
        measures_of(load_tracks(tracks), {**options, **read_measure(entry.measure)}).save(output)


STAGE = Stage(
    __name__,
    per="preset",
    role=Role.PRESENTATION,
    wanted=lambda step: step.entry.measure or step.config.measure.model_dump(exclude_defaults=True),
    frames=Frames.NONE,
    inputs={"tracks": "tracks"},
    outputs={"measures": "measures.csv"},
    options={"options": lambda step: step.config.measure.depends()},
    files=lambda step: [step.entry.measure],
    arguments=ENTRY,
    cost=lambda step: costs.small(step.video.size, 180.0 * step.video.points * step.video.size.frames + NOTES),
)
