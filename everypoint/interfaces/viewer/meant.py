"""Finds the results that people mean when they name their project, or a file such as the report."""

from __future__ import annotations

import os
from pathlib import Path

from everypoint.data.video.paths import VIDEO_SUFFIXES, names_in, shown
from everypoint.data.video.sources.beside import SLEAP
from everypoint.data.video.sources.recorded import SOURCES
from everypoint.dataset.layout import ASSIGNMENT, MADE, is_dataset
from everypoint.errors import InputError, some
from everypoint.pipeline.clip.runs import is_results

OF_A_RUN = {*MADE, SOURCES, ASSIGNMENT, "report.html", "report", "metrics.csv", "run-options.json", "config.yaml"}


def results_meant(path: Path, *, of_project: bool = True) -> Path | None:
    """The results that contain a path, or with ``of_project`` those in a folder; None if it is to be shown itself.

    Raises :class:`InputError` for a project with several folders of results.
    """
    if not path.exists() or is_results(path) or _is_run(path) or path.suffix.lower() == SLEAP:
        return None
    names = names_in(path) if path.is_dir() else [path.name]
    if any(Path(name).suffix.lower() in VIDEO_SUFFIXES for name in names):
        return None
    path = Path(os.path.abspath(path))
    for inner in (path, *path.parents):
        if is_results(inner.parent) or (inner.name in OF_A_RUN and _is_run(inner.parent)):
            return inner.parent
    project = path.parent if path.name == "workflow_config.yaml" else path
    runs = sorted(filter(_is_run, project.glob("*/"))) if of_project else []
    if len(runs) > 1:
        listed = some([shown(run.name) for run in runs], 5)
        raise InputError(f"{shown(project)} has several folders of results", cure=f"name one of them: {listed}")
    return next(iter(runs), None)


def _is_run(folder: Path) -> bool:
    return os.path.isfile(folder / SOURCES) or is_dataset(folder)
