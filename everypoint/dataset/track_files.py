"""The files of tracks, with one row per clip, point and frame. docs/datasets.md explains the columns.

Each clip has row groups of its own, which the file's metadata lists. Opening a Parquet file parses the description of
all its row groups, so a file holds few clips, whatever the size of a shard. Flat columns decode twice as fast as
lists. Floats compress only after a byte-stream split, which stores their equal leading bytes together.
"""

import json
import math
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any

import numpy as np
import pyarrow as pa

from everypoint.base.artifacts.horizons import frame_numbers, inside_clip, padded
from everypoint.base.artifacts.stored_tracks import Tracks
from everypoint.dataset.clip_tables import result_key
from everypoint.dataset.layout import Layout
from everypoint.dataset.listed_columns import conform
from everypoint.dataset.parquet import reading, writing
from everypoint.errors import ArtifactError, shown

CLIPS_PER_FILE = 50
ROWS_PER_GROUP = 2**20
TEXT = pa.dictionary(pa.int32(), pa.string())  # plain strings in the file
QUERY = ("query_t", "query_x", "query_y")
WORLD = ("world_x", "world_y", "world_z")
SCHEMA = pa.schema(
    [
        pa.field("name", TEXT, nullable=False),
        pa.field("id", TEXT, nullable=False),
        pa.field("t", pa.int32(), nullable=False),
        pa.field("x", pa.float32(), nullable=False),
        pa.field("y", pa.float32(), nullable=False),
        pa.field("visible", pa.bool_(), nullable=False),
        pa.field("confidence", pa.float32(), nullable=False),
        pa.field("error", pa.float32(), nullable=False),
        pa.field("depth", pa.float32()),
        pa.field("object", TEXT),
        *(pa.field(name, pa.float32(), nullable=False) for name in QUERY),
        *(pa.field(name, pa.float32()) for name in WORLD),
        pa.field("at_rest", pa.bool_()),
    ]
)
FLOATS = ["x", "y", "confidence", "error", "depth", *WORLD]
REPETITIVE = ["name", "id", "t", "object", *QUERY]
ENCODING = {
    "compression": "zstd",
    "use_dictionary": REPETITIVE,
    "use_byte_stream_split": FLOATS,
    "write_statistics": ["name"],
}


def write_tracks(path: Path, clips: Iterable[tuple[Mapping[str, Any], Tracks]]) -> None:
    """Write the tracks of clips, each with its row of the table. Only one is in memory at a time."""
    index: dict[str, dict[str, Any]] = {}
    with writing(path, SCHEMA, {"clips": index}, **ENCODING) as writer:
        first = 0
        for row, tracks in clips:
            frames, points = tracks.visible.shape
            at_once = max(1, ROWS_PER_GROUP // frames)
            for start in range(0, points, at_once):
                some = tracks.select(np.arange(start, min(points, start + at_once)))
                writer.write_table(_rows_of(row["name"], some), row_group_size=max(frames, ROWS_PER_GROUP))
            end = first + math.ceil(points / at_once)
            arrays = {"depth": tracks.depth, "object": tracks.objects, "at_rest": tracks.at_rest}
            arrays |= dict.fromkeys(WORLD, tracks.xyz)
            optional = [name for name, values in arrays.items() if values is not None]
            index[row["name"]] = {"key": result_key(row), "row_groups": [first, end], "optional": optional}
            first = end


def _rows_of(name: str, tracks: Tracks) -> pa.Table:
    frames, points = tracks.visible.shape
    point = np.repeat(np.arange(points, dtype=np.int32), frames)

    def by_point(texts: Any) -> pa.Array:
        unique, numbers = np.unique(np.asarray(texts, np.str_), return_inverse=True)
        return pa.DictionaryArray.from_arrays(numbers.astype(np.int32)[point], pa.array(unique.tolist(), pa.string()))

    floats = {"x": tracks.xy[..., 0], "y": tracks.xy[..., 1], "confidence": tracks.confidence, "error": tracks.error}
    floats |= {} if tracks.depth is None else {"depth": tracks.depth}
    floats |= {} if tracks.xyz is None else {name: tracks.xyz[..., axis] for axis, name in enumerate(WORLD)}
    columns = {
        "name": by_point([name] * points),
        "id": by_point(tracks.query_ids),
        "t": frame_numbers(tracks).T.ravel(),
        "visible": tracks.visible.T.ravel(),
        **dict.fromkeys(("depth", *WORLD), pa.nulls(len(point), pa.float32())),
        "at_rest": pa.nulls(len(point), pa.bool_()) if tracks.at_rest is None else tracks.at_rest[point],
        "object": pa.nulls(len(point), TEXT) if tracks.objects is None else by_point(tracks.objects),
        **{column: values.T.astype(np.float32).ravel() for column, values in floats.items()},
        **{column: tracks.queries[point, axis].astype(np.float32) for axis, column in enumerate(QUERY)},
    }
    table = pa.Table.from_pydict(columns, SCHEMA)
    return table.filter(inside_clip(tracks).T.ravel()) if "horizon" in tracks.meta else table


def unify_tracks(layout: Layout) -> None:
    """Rewrite the files of an earlier schema if a preset also has newer ones: Polars refuses such a mixture."""
    paths, outdated = sorted(layout.tracks(0, 0).parent.glob("[0-9]*.parquet")), []
    for path in paths:
        with reading(path) as (file, _):
            if file.schema_arrow.names != SCHEMA.names:
                outdated.append(path)
    for path in outdated if len(outdated) < len(paths) else ():
        index: dict[str, Any] = {}
        # The old file is closed before the new one replaces it, as Windows requires.
        with writing(path, SCHEMA, {"clips": index}, **ENCODING) as writer, reading(path) as (file, about):
            index |= about["clips"]
            for group in range(file.num_row_groups):
                table = file.read_row_group(group, use_threads=False)
                writer.write_table(conform(table, SCHEMA), row_group_size=len(table))


def keys_in(path: Path) -> dict[str, str]:
    """The clips in a file, each with its :func:`result_key`."""
    with reading(path) as (_, about):
        return {name: clip["key"] for name, clip in about["clips"].items()}


def read_tracks(path: Path, row: Mapping[str, Any]) -> Tracks:
    """The tracks of the clip that a row of the table describes; raises :class:`ArtifactError` if they are not there."""
    meta = json.loads(row["meta"])
    horizon = meta.get("horizon")
    with reading(path, ["id", "object"]) as (file, about):
        clip = about["clips"].get(row["name"])
        if clip is None or clip["key"] != result_key(row):
            why = "a run has changed or removed them, or was stopped while it did"
            cure = "let the run finish, then open the data set again"
            raise ArtifactError(f"the tracks of {row['name']} are not in {shown(path)}", why, cure)
        wanted = ["id", "x", "y", "visible", "confidence", "error", *QUERY, *clip["optional"]]
        wanted += ["t"] if horizon else []
        table = file.read_row_groups(range(*clip["row_groups"]), wanted, use_threads=False)
    table = _padded_rows(table, horizon) if horizon else table
    shape = row["points"], horizon or row["frames"]

    def values(column: str) -> np.ndarray:
        return table[column].to_numpy().reshape(shape).T

    def texts(column: str) -> np.ndarray:
        joined = table[column].combine_chunks()
        return np.array(joined.dictionary.to_pylist(), np.str_)[joined.indices.to_numpy()[:: shape[1]]]

    tracks = Tracks(
        xy=np.ascontiguousarray(np.stack([values("x"), values("y")], axis=-1)),
        visible=values("visible").copy(),
        confidence=values("confidence").copy(),
        error=values("error").copy(),
        depth=values("depth").copy() if "depth" in wanted else None,
        xyz=np.stack([values(column) for column in WORLD], axis=-1) if WORLD[0] in wanted else None,
        at_rest=values("at_rest")[0].copy() if "at_rest" in wanted else None,
        objects=texts("object") if "object" in wanted else None,
        queries=np.stack([values(column)[0] for column in QUERY], axis=-1),
        query_ids=texts("id"),
        frame_size=(row["height"], row["width"]),
        fps=row["fps"],
        meta=meta,
    )
    return padded(tracks, inside_clip(tracks)) if horizon else tracks


def _padded_rows(table: pa.Table, horizon: int) -> pa.Table:
    """Repeat the last row of each point whose horizon reaches beyond its clip."""
    first = np.flatnonzero(table["t"].to_numpy() == table["query_t"].to_numpy())
    last = np.append(first[1:], len(table)) - 1
    return table.take(np.minimum(first[:, None] + np.arange(horizon), last[:, None]).ravel())
