"""``everypoint clean``: frees the space of the results that runs have set aside."""

from __future__ import annotations

import dataclasses
from pathlib import Path

from everypoint.base.artifacts.atomic import disk_error
from everypoint.base.artifacts.runs.set_aside import FOLDER, remove
from everypoint.errors import InputError, shown, some
from everypoint.pipeline.dataset.assignment import Assignment
from everypoint.pipeline.dataset.layout import is_dataset
from everypoint.pipeline.plan.resources.estimate import amount
from everypoint.pipeline.plan.results import SOURCES, check_free

DEPTH = 3  # of the deepest folder of a result: VIDEO/STAGE/KEY


def clean(results: Path, *, dry_run: bool = False) -> str:
    """Delete replaced, removed and damaged results, and return a sentence about it. Current results stay."""
    if not _is_results(results):
        raise InputError(f"{shown(results)} is not a folder of results", cure="name the one that a run has written")
    folders, foreign = [], set()
    for depth in range(DEPTH + 1):
        for folder in filter(Path.is_dir, results.glob("[!.]*/" * depth + FOLDER)):
            if boundary := _boundary(results, folder):
                foreign.add(shown(boundary))
            else:
                folders.append(folder)
    sentence = _delete(results, folders, dry_run)
    if foreign:
        sentence += f" Links and other folders of results are left alone: {some(sorted(foreign), 3)}."
    return sentence


def _is_results(folder: Path) -> bool:
    return is_dataset(folder) or (folder / SOURCES).is_file()


def _boundary(results: Path, folder: Path) -> Path | None:
    """The first link or other folder of results on the way from ``results`` down to ``folder``."""
    path = results
    for name in folder.relative_to(results).parts:
        path /= name
        is_link = path.resolve() != path.parent.resolve() / name  # also finds the junctions of Windows
        if is_link or _is_results(path):
            return path
    return None


def _delete(results: Path, folders: list[Path], dry_run: bool) -> str:
    if not folders:
        return f"Nothing is set aside in {shown(results)}."
    size = amount(sum(path.stat().st_size for folder in folders for path in folder.rglob("*") if path.is_file()))
    if dry_run:
        return f"{size} are set aside in {shown(results)}."
    check_free(results)
    for folder in folders:
        try:
            remove(folder)
        except OSError as error:
            raise disk_error(folder, error) from error
    if (assignment := Assignment.load(results)).removed:
        dataclasses.replace(assignment, removed={}).save(results)
    return f"Freed {size} in {shown(results)}."
