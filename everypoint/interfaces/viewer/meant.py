"""Finds the results that people mean when they name their project, or a file such as the report."""

import logging
import os
from pathlib import Path

from everypoint.data.video.paths import VIDEO_SUFFIXES, names_in, shown
from everypoint.data.video.sources.beside import SLEAP
from everypoint.data.video.sources.recorded import SOURCES
from everypoint.dataset.layout import ASSIGNMENT, MADE, is_dataset
from everypoint.errors import InputError, some
from everypoint.interfaces.viewer.stored_meta import has_results
from everypoint.interfaces.viewer.videos import results_in

OF_A_RUN = {*MADE, SOURCES, ASSIGNMENT, "report.html", "report", "metrics.csv", "run-options.json", "config.yaml"}

log = logging.getLogger(__name__)


def results_meant(path: Path, *, of_project: bool = True) -> Path | None:
    """The results that contain a path, or with ``of_project`` those in a folder; None if it is to be shown itself.

    Raises :class:`InputError` for a project with several folders of results.
    """
    if not path.exists() or has_results(path) or _is_run(path) or path.suffix.lower() == SLEAP:
        return None
    if has_videos(path):
        return _run_beside_videos(path) if of_project else None
    path = Path(os.path.abspath(path))
    for inner in (path, *path.parents):
        if has_results(inner.parent) or (inner.name in OF_A_RUN and _is_run(inner.parent)):
            return inner.parent
    project = path.parent if path.name == "workflow_config.yaml" else path
    runs = sorted(filter(_is_run, project.glob("*/"))) if of_project else []
    if len(runs) > 1:
        listed = some([shown(run.name) for run in runs], 5)
        raise InputError(f"{shown(project)} has several folders of results", cure=f"name one of them: {listed}")
    return next(iter(runs), None)


def has_videos(path: Path) -> bool:
    """Whether this is a video file, or a folder with one at its top."""
    names = names_in(path) if path.is_dir() else [path.name]
    return any(Path(name).suffix.lower() in VIDEO_SUFFIXES for name in names)


def _run_beside_videos(project: Path) -> Path | None:
    """The folder ``results`` or the only run in a folder of videos, if it has finished any. A warning names others."""
    runs = sorted(filter(_is_run, project.glob("*/")))
    finished = [run for run in runs if results_in(run)]
    chosen = [run for run in finished if run.name == "results"] or finished
    if len(chosen) == 1:
        return chosen[0]
    if runs:
        log.warning("the videos are shown without results; to see these, name %s", shown(some(runs, 5)))
    return None


def _is_run(folder: Path) -> bool:
    return os.path.isfile(folder / SOURCES) or is_dataset(folder)
