"""Where Save writes, and whether people have to confirm that first."""

import os
from pathlib import Path

from everypoint.data.points.queries_csv import queries_file
from everypoint.data.video.sources.recorded import left_behind
from everypoint.interfaces.viewer.videos import Video
from everypoint.pipeline.clip.runs import parent_of

CONFIG = "workflow_config.yaml"


def save_folder(video: Video) -> Path | None:
    """The folder in which a video's work is saved, without links; None if it cannot be saved."""
    entry = video.own_entry
    return queries_file(entry).parent.resolve() if entry and entry.kind != "tapvid" else None


def saves_outside(video: Video) -> bool:
    """Whether Save would write outside the project of the open results, or beside a video that they moved away from."""
    if video.results is None or (folder := save_folder(video)) is None:
        return False
    run = Path(os.path.abspath(video.results)).parent
    project = next((above for above in run.parents if os.path.isfile(above / CONFIG)), run.parent)
    is_inside = folder.is_relative_to(project.resolve())
    return not is_inside or not left_behind(run).isdisjoint((video.name, parent_of(video.name)))
