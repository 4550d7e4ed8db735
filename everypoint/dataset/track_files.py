"""The files of tracks, with one row per clip, point and frame. docs/datasets.md explains the columns.

Each clip has row groups of its own, which the file's metadata lists. Opening a Parquet file parses the description of
all its row groups, so a file holds few clips, whatever the size of a shard. Flat columns without compression decode
twice as fast as lists, and floats hardly compress.
"""

from __future__ import annotations

import json
import math
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any

import numpy as np
import pyarrow as pa

from everypoint.artifacts.stored_tracks import Tracks
from everypoint.dataset.clip_tables import result_key
from everypoint.dataset.parquet import reading, writing
from everypoint.errors import ArtifactError, shown

CLIPS_PER_FILE = 50
ROWS_PER_GROUP = 2**20
TEXT = pa.dictionary(pa.int32(), pa.string())  # plain strings in the file
QUERY = ("query_t", "query_x", "query_y")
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
    ]
)
OPTIONAL = ("depth", "object")
REPETITIVE = ["name", "id", "t", "object", *QUERY]


def write_tracks(path: Path, clips: Iterable[tuple[Mapping[str, Any], Tracks]]) -> None:
    """Write the tracks of clips, each with its row of the table. Only one is in memory at a time."""
    index: dict[str, dict[str, Any]] = {}
    options = {"compression": "none", "use_dictionary": REPETITIVE, "write_statistics": ["name"]}
    with writing(path, SCHEMA, {"clips": index}, **options) as writer:
        first = 0
        for row, tracks in clips:
            frames, points = tracks.visible.shape
            at_once = max(1, ROWS_PER_GROUP // frames)
            for start in range(0, points, at_once):
                some = tracks.select(np.arange(start, min(points, start + at_once)))
                writer.write_table(_rows_of(row["name"], some), row_group_size=max(frames, ROWS_PER_GROUP))
            end = first + math.ceil(points / at_once)
            optional = [
                name for name, of in zip(OPTIONAL, (tracks.depth, tracks.objects), strict=True) if of is not None
            ]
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
    columns = {
        "name": by_point([name] * points),
        "id": by_point(tracks.query_ids),
        "t": np.tile(np.arange(frames, dtype=np.int32), points),
        "visible": tracks.visible.T.ravel(),
        "depth": pa.nulls(len(point), pa.float32()),
        "object": pa.nulls(len(point), TEXT) if tracks.objects is None else by_point(tracks.objects),
        **{column: values.T.astype(np.float32).ravel() for column, values in floats.items()},
        **{column: tracks.queries[point, axis].astype(np.float32) for axis, column in enumerate(QUERY)},
    }
    return pa.Table.from_pydict(columns, SCHEMA)


def keys_in(path: Path) -> dict[str, str]:
    """The clips in a file, each with its :func:`result_key`."""
    with reading(path) as (_, about):
        return {name: clip["key"] for name, clip in about["clips"].items()}


def read_tracks(path: Path, row: Mapping[str, Any]) -> Tracks:
    """The tracks of the clip that a row of the table describes; raises :class:`ArtifactError` if they are not there."""
    with reading(path, ["id", "object"]) as (file, about):
        clip = about["clips"].get(row["name"])
        if clip is None or clip["key"] != result_key(row):
            why = "a run has changed or removed them, or was stopped while it did"
            cure = "let the run finish, then open the data set again"
            raise ArtifactError(f"the tracks of {row['name']} are not in {shown(path)}", why, cure)
        wanted = ["id", "x", "y", "visible", "confidence", "error", *QUERY, *clip["optional"]]
        table = file.read_row_groups(range(*clip["row_groups"]), wanted, use_threads=False)
    shape = row["points"], row["frames"]

    def values(column: str) -> np.ndarray:
        return table[column].to_numpy().reshape(shape).T

    def texts(column: str) -> np.ndarray:
        joined = table[column].combine_chunks()
        return np.array(joined.dictionary.to_pylist(), np.str_)[joined.indices.to_numpy()[:: row["frames"]]]

    return Tracks(
        xy=np.ascontiguousarray(np.stack([values("x"), values("y")], axis=-1)),
        visible=values("visible").copy(),
        confidence=values("confidence").copy(),
        error=values("error").copy(),
        depth=values("depth").copy() if "depth" in wanted else None,
        objects=texts("object") if "object" in wanted else None,
        queries=np.stack([values(column)[0] for column in QUERY], axis=-1),
        query_ids=texts("id"),
        frame_size=(row["height"], row["width"]),
        fps=row["fps"],
        meta=json.loads(row["meta"]),
    )
