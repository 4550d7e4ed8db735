"""Where Save writes, and whether people have to confirm that first."""

import os
from pathlib import Path

from everypoint.data.marks.saving import marks_file
from everypoint.data.points.queries_csv import measure_file, queries_file
from everypoint.data.video.sources.recorded import left_behind
from everypoint.interfaces.viewer.videos import Video
from everypoint.pipeline.clip.runs import parent_of

CONFIG = "workflow_config.yaml"


def save_folder(video: Video) -> Path | None:
    """The folder in which a video's work is saved, without links; None if it cannot be saved."""
    return next(iter(_save_folders(video)), None)


def _save_folders(video: Video) -> list[Path]:
    """The folders of the tables that links beside a video lead to, and then the folder of these links."""
    entry = video.own_entry
    if entry is None or entry.kind == "tapvid":
        return []
    files = queries_file(entry), measure_file(entry), marks_file(entry)
    linked = [file.resolve().parent for file in files if file.is_symlink() and file.is_file()]
    return [*linked, files[0].parent.resolve()]


def saves_outside(video: Video) -> bool:
    """Whether Save would write outside the project of the open results, or beside a video that they moved away from."""
    if video.results is None or not (folders := _save_folders(video)):
        return False
    run = Path(os.path.abspath(video.results)).parent
    project = next((above for above in run.parents if os.path.isfile(above / CONFIG)), run.parent)
    is_inside = all(folder.is_relative_to(project.resolve()) for folder in folders)
    return not is_inside or not left_behind(run).isdisjoint((video.name, parent_of(video.name)))
