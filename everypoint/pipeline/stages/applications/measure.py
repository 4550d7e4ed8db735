"""Stage measure: speeds, distances and angles of one video and preset."""

from pathlib import Path

from everypoint.base.artifacts.runs.notes import noted
from everypoint.base.artifacts.stored_tracks import load_tracks
from everypoint.config.applications.measure import MeasureOptions
from everypoint.config.cost import NOTES
from everypoint.config.load import read_measure
from everypoint.pipeline.jobs import costs
from everypoint.pipeline.stages.framework.declaration import Role, Stage, UserFile

VERSION = 3


def run(*, tracks: Path, options: MeasureOptions, output: Path, file: UserFile | None = None) -> None:
    """Write ``measures.csv``. The keys of the ``file`` beside the video replace those of the configuration."""
    from everypoint.applications.measure.curves import measures_of

    with noted(output.parent):
        measures_of(load_tracks(tracks), options.depends() | read_measure(file)).save(output)


STAGE = Stage(
    __name__,
    per="preset",
    role=Role.PRESENTATION,
    outputs=("measures.csv",),
    cost=lambda step: costs.small(step.video.size, 180.0 * step.video.points * step.video.size.frames + NOTES),
)
