"""The table of a shard, with one row per clip. docs/datasets.md explains the columns."""

import json
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any

import numpy as np
import pyarrow as pa

from everypoint.base.artifacts.horizons import clip_frames, inside_clip
from everypoint.base.artifacts.stored_tracks import Tracks
from everypoint.data.video.sources.discover import Entry
from everypoint.dataset.layout import Layout
from everypoint.dataset.listed_columns import GIVEN_NAME, common_schema, conform, expand
from everypoint.dataset.parquet import reading, writing

Row = dict[str, Any]
MOVING_SPREAD = 10**0.5 / 128  # of the frame's height; ATM's threshold is a variance of 10 in frames of 128 pixels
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
        "moving": pa.float64(),
        "member": pa.string(),
        "listed": pa.string(),
        "attempt": pa.string(),
        "shots": pa.int32(),
        "evaluation": pa.string(),
    }
)
_ALWAYS = SCHEMA.append(pa.field(GIVEN_NAME, pa.string()))


def result_key(row: Mapping[str, Any]) -> str:
    """What a clip's tracks were made from. Their file records it too, so a row is never paired with other tracks."""
    return f"{row['content']} {row['options']} {row['version']}"


def listed_columns(entry: Entry) -> Row:
    """The columns that come from a clip's list or container. :func:`write_table` expands ``listed`` to further ones."""
    columns = entry.listing.columns
    member = entry.key.encode(errors="backslashreplace").decode()
    return {"member": member or None, "listed": json.dumps(columns) if columns else None}


def columns_of(tracks: Tracks) -> Row:
    """The columns that describe these tracks."""
    (height, width), seen = tracks.frame_size, tracks.seen
    return {
        "start": tracks.meta["start"],
        "stride": tracks.meta["stride"],
        "frames": clip_frames(tracks),
        "points": len(tracks.queries),
        "height": height,
        "width": width,
        "fps": tracks.fps,
        "visible": float(seen[inside_clip(tracks)].mean()),
        "confidence": float(tracks.confidence[seen].mean(dtype=np.float64)) if seen.any() else None,
        "moving": moving_share(tracks),
        "meta": json.dumps(tracks.meta, sort_keys=True),
    }


def moving_share(tracks: Tracks) -> float:
    """The share of tracks whose visible positions have a standard deviation above ``MOVING_SPREAD``."""
    positions = np.ma.array(tracks.xy, mask=np.broadcast_to(~tracks.seen[..., None], tracks.xy.shape))
    variance = positions.var(axis=0).filled(0).sum(axis=-1)
    return float(np.mean(variance > (MOVING_SPREAD * tracks.frame_size[0]) ** 2))


def write_table(path: Path, rows: Iterable[Row]) -> None:
    """Write the table of a shard. Columns that a row lacks are null."""
    rows = list(rows)
    table = pa.Table.from_pylist(rows, SCHEMA)
    for name, values in expand(rows, SCHEMA.names).items():
        table = table.append_column(name, values)
    _write(path, table)


def _write(path: Path, table: pa.Table) -> None:
    with writing(path, table.schema, {}, compression="zstd") as writer:
        writer.write_table(table)


def read_table(path: Path, columns: Sequence[str] | None = None) -> pa.Table:
    """The table of a shard, with nulls in the columns that its version lacks.

    Raises :class:`ArtifactError` if it is missing or damaged.
    """
    with reading(path) as (file, _):
        table = file.read(columns and list(columns), use_threads=False)
    present = set(table.column_names)
    missing = [_ALWAYS.field(name) for name in columns or _ALWAYS.names if name not in present]
    return conform(table, pa.schema([*table.schema, *missing])) if missing else table


def read_tables(layout: Layout, columns: Sequence[str] | None = None) -> pa.Table:
    """The rows of all shards of a preset."""
    return joined([read_table(layout.table(shard), columns) for shard in layout.shards()], columns)


def joined(tables: Sequence[pa.Table], columns: Sequence[str] | None = None) -> pa.Table:
    """The rows of several tables, whose lists may have had different columns."""
    if not tables:
        return _ALWAYS.empty_table().select(columns or _ALWAYS.names)
    schema = common_schema([table.schema for table in tables])
    return pa.concat_tables([conform(table, schema) for table in tables]).combine_chunks()


def unify_tables(layout: Layout) -> None:
    """Give the tables of all shards the same columns, which pandas and Polars expect. No job may be running."""
    schemas = {}
    for path in map(layout.table, layout.shards()):
        with reading(path) as (file, _):
            schemas[path] = file.schema_arrow
    common = common_schema(list(schemas.values()))
    for path, schema in schemas.items():
        if not schema.equals(common):
            _write(path, conform(read_table(path), common))
