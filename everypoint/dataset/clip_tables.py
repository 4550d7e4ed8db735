"""The table of a shard, with one row per clip. docs/datasets.md explains the columns."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any

import pyarrow as pa

from everypoint.dataset.layout import Layout
from everypoint.dataset.parquet import reading, writing

Row = dict[str, Any]
SCHEMA = pa.schema(
    {
        "name": pa.string(),
        "status": pa.string(),
        "cause": pa.string(),
        "source": pa.string(),
        "source_bytes": pa.int64(),
        "start": pa.int32(),
        "stride": pa.int32(),
        "frames": pa.int32(),
        "points": pa.int32(),
        "height": pa.int32(),
        "width": pa.int32(),
        "fps": pa.float64(),
        "visible": pa.float64(),
        "confidence": pa.float64(),
        "average_jaccard": pa.float64(),
        "average_pts_within_thresh": pa.float64(),
        "occlusion_accuracy": pa.float64(),
        "warnings": pa.string(),
        "seconds": pa.float64(),
        "finished": pa.float64(),
        "shard": pa.int32(),
        "part": pa.int32(),
        "meta": pa.string(),
        "stamp": pa.string(),
        "content": pa.string(),
        "options": pa.string(),
        "version": pa.string(),
    }
)


def result_key(row: Mapping[str, Any]) -> str:
    """What a clip's tracks were made from. Their file records it too, so a row is never paired with other tracks."""
    return f"{row['content']} {row['options']} {row['version']}"


def write_table(path: Path, rows: Iterable[Row]) -> None:
    """Write the table of a shard. Columns that a row lacks are null."""
    with writing(path, SCHEMA, {}, compression="zstd") as writer:
        writer.write_table(pa.Table.from_pylist(list(rows), SCHEMA))


def read_table(path: Path, columns: Sequence[str] | None = None) -> pa.Table:
    """The table of a shard; raises :class:`ArtifactError` if it is missing or damaged."""
    with reading(path) as (file, _):
        return file.read(columns and list(columns), use_threads=False)


def read_tables(layout: Layout, columns: Sequence[str] | None = None) -> pa.Table:
    """The rows of all shards of a preset."""
    tables = [read_table(layout.table(shard), columns) for shard in layout.shards()]
    if not tables:
        return SCHEMA.empty_table().select(columns or SCHEMA.names)
    return pa.concat_tables(tables).combine_chunks()
