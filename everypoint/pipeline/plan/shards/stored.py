"""Looks at the stored files of a data set, for its plan and its jobs."""

import json
import os
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from everypoint.base.artifacts.read_errors import retried
from everypoint.base.artifacts.runs.store import REPLACED, Store
from everypoint.dataset.layout import Layout
from everypoint.dataset.stage_tables import stages_in
from everypoint.errors import ArtifactError
from everypoint.pipeline.stages.framework.declaration import all_stages

PARQUET_END = b"PAR1"


@retried
def is_complete(path: Path) -> bool:
    """Whether a Parquet file is there and has its end, which an interrupted copy lacks."""
    try:
        with open(path, "rb") as file:
            file.seek(max(0, file.seek(0, os.SEEK_END) - len(PARQUET_END)))
            return file.read() == PARQUET_END
    except FileNotFoundError:
        return False
    except PermissionError as error:
        raise ArtifactError(f"{path} cannot be read", str(error), "check its permissions") from error


def is_modified(path: Path, table: Path) -> bool:
    """Whether another program may have changed a file. We write the table of its shard after it."""
    return table.exists() and os.path.getmtime(path) > os.path.getmtime(table)


def stored_stages(version: str) -> list[str]:
    """The stages in whose files a finished clip of this version is."""
    stages = all_stages()
    return ["tracks", *(name for name in stages_in(version) if name in stages and stages[name].table)]


def previous_path(layout: Layout, shard: int) -> Path:
    """The journal with the results that runs have replaced in a shard, or removed from it."""
    return Store.of(layout.results).root / REPLACED / layout.journal(shard).name


def last_try(row: Mapping[str, Any]) -> Mapping[str, Any]:
    """The row of the failed try to replace a clip's tracks, if there was one; else its own row."""
    return json.loads(row["attempt"]) if row.get("attempt") else row
