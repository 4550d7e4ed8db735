"""What further stages add to a data set, such as the cameras: ``STAGE/PRESET/`` has one file per file of tracks.

Each clip is one row group. Arrays of several dimensions are stored as lists, row by row.
"""

import functools
import re
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import numpy as np
import pyarrow as pa

from everypoint.dataset.clip_tables import result_key
from everypoint.dataset.layout import Layout
from everypoint.dataset.parquet import reading, writing
from everypoint.errors import ArtifactError, shown

Columns = dict[str, np.ndarray]


def stage_file(layout: Layout, stage: str, shard: int, part: int) -> Path:
    """The file of a stage that has the clips of one file of tracks."""
    return layout.results / stage / layout.preset / layout.tracks(shard, part).name


@functools.cache
def stages_in(version: str) -> tuple[str, ...]:
    """The stages besides those of the preset that the column ``version`` names."""
    return tuple(re.findall(r"\+(\w+):", version))


def write_columns(path: Path, clips: Sequence[tuple[Mapping[str, Any], Columns]]) -> None:
    """Write the columns of clips, each with its row of the table."""
    tables, index = [], {}
    for group, (row, columns) in enumerate(clips):
        names = pa.array([row["name"]] * len(next(iter(columns.values()))), pa.string())
        tables.append(pa.table({"name": names} | {name: _column(values) for name, values in columns.items()}))
        arrays = {name: [values.dtype.str, values.shape] for name, values in columns.items()}
        index[row["name"]] = {"key": result_key(row), "row_group": group, "arrays": arrays}
    schema = pa.unify_schemas([table.schema for table in tables])  # a later version of the stage may add columns
    with writing(path, schema, {"clips": index}, compression="zstd") as writer:
        for table in tables:
            complete = pa.concat_tables([schema.empty_table(), table], promote_options="default")
            writer.write_table(complete, row_group_size=max(1, len(table)))


def _column(values: np.ndarray) -> pa.Array:
    if values.ndim == 1:
        return pa.array(values)
    return pa.ListArray.from_arrays(np.arange(len(values) + 1) * np.prod(values.shape[1:]), values.ravel())


def read_columns(layout: Layout, stage: str, row: Mapping[str, Any]) -> Columns:
    """The arrays that a stage has stored of one clip; raises :class:`ArtifactError` if they are not there."""
    with reading(path := stage_file(layout, stage, row["shard"], row["part"])) as (file, about):
        clip = about["clips"].get(row["name"])
        if clip is None or clip["key"] != result_key(row):
            cure = "let the run finish, then open the data set again"
            raise ArtifactError(f"{row['name']} is not in {shown(path)}", cure=cure)
        table = file.read_row_group(clip["row_group"], use_threads=False)
    arrays = clip["arrays"].items()
    return {name: np.array(table[name].to_pylist(), dtype).reshape(shape) for name, (dtype, shape) in arrays}
