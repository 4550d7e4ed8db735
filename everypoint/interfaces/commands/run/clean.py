"""``everypoint clean``: frees the space of the results that runs have set aside."""

from __future__ import annotations

import dataclasses
from pathlib import Path

from everypoint.base.artifacts.atomic import disk_error
from everypoint.base.artifacts.runs.set_aside import folders_in, remove
from everypoint.errors import InputError, shown
from everypoint.pipeline.dataset.layout import is_dataset
from everypoint.pipeline.plan.resources.estimate import amount
from everypoint.pipeline.plan.results import SOURCES, check_free
from everypoint.pipeline.plan.shards.assignment import Assignment


def clean(results: Path, *, dry_run: bool = False) -> str:
    """Delete replaced, removed and damaged results, and return a sentence about it. Current results stay."""
    if not (is_dataset(results) or (results / SOURCES).is_file()):
        raise InputError(f"{shown(results)} is not a folder of results", cure="name the one that a run has written")
    if not (folders := list(folders_in(results))):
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
