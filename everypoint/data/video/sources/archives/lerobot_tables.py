"""Reads the tables of a LeRobot data set: its episodes and tasks, and the data files with one row per frame."""

import contextlib
import json
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import parse_qsl

import numpy as np

from everypoint.base.artifacts.read_errors import is_transient
from everypoint.data.video.cache import cached_per_file
from everypoint.data.video.sources.archives.base import Pictures, check_block, check_count, unreadable
from everypoint.errors import InputError, shown

MALFORMED = (ValueError, KeyError, TypeError, AttributeError, ArithmeticError)
Record = Mapping[str, Any]


class StoredEpisode(NamedTuple):
    """The data files that have rows of an episode, and the ``task_index`` of these rows in their order."""

    files: list[Path]
    tasks: list[int]


@contextlib.contextmanager
def reading(path: Path) -> Iterator[None]:
    """Turn the errors that missing or malformed metadata cause into one that names the file."""
    try:
        yield
    except (OSError, *MALFORMED) as error:
        raise unreadable(path, error) from error


def text_of(path: Path) -> str:
    """The text of a file of metadata."""
    check_block(path, "its text", path.stat().st_size)
    return path.read_text("utf-8-sig")


def records_in(path: Path) -> Iterator[Record]:
    """The rows of a table of metadata, as JSON Lines or Parquet, without their statistics."""
    with reading(path):
        if path.suffix == ".jsonl":
            yield from (json.loads(line) for line in text_of(path).split("\n") if line.strip())
            return
        import pyarrow.parquet as pq

        with pq.ParquetFile(path) as file:
            check_count(path, file.metadata.num_rows)
            columns = [name for name in file.schema_arrow.names if not name.startswith("stats/")]
            yield from file.read(columns, use_threads=False).to_pylist()


def task_texts(path: Path) -> dict[int, str]:
    """The tasks by their index. Version 3 stores the texts as the index of a pandas table, which may have no name."""
    return {
        row.get("task_index", number): str(row.get("task", row.get("__index_level_0__", "")))
        for number, row in enumerate(records_in(path))
    }


def stored_episodes(files: Iterable[Path]) -> dict[int, StoredEpisode]:
    """The episodes in these data files by number. A damaged file is skipped: its clips fail when they are read."""
    found: dict[int, StoredEpisode] = {}
    for path in files:
        try:
            rows = _distinct_rows(path)
        except InputError as error:
            if is_transient(error):
                raise
            continue
        for row in rows:
            episode = found.setdefault(row["episode_index"], StoredEpisode([], []))
            episode.files.append(path)
            episode.tasks.append(row.get("task_index", -1))
    return found


def _distinct_rows(path: Path) -> list[Record]:
    """The episode and task of each row of a data file that differs in them from the row before."""
    import pyarrow.parquet as pq

    with reading(path), pq.ParquetFile(path) as file:
        check_block(path, "its index", 16 * file.metadata.num_rows)
        names = ["episode_index", *({"task_index"} & set(file.schema_arrow.names))]
        table = file.read(names, use_threads=False)
        values = np.column_stack([table[name].to_numpy() for name in names])
        changes = np.diff(values, axis=0, prepend=-1).any(axis=1)
        return [dict(zip(names, row, strict=True)) for row in values[changes].tolist()]


def pictures(path: Path, key: str) -> Pictures:
    """The images of one episode and camera in a Parquet file. Only the row groups that have them are read."""
    from everypoint.data.video.decoding.images import decode_image

    camera, _, query = key.rpartition("?")
    options = dict(parse_qsl(query))
    episodes, group_starts = _rows_of(path)
    rows = np.flatnonzero(episodes == int(options["episode"]))

    def stored(frame: int) -> bytes:
        group = int(np.searchsorted(group_starts, rows[frame], "right")) - 1
        cell = _row_group(path, group, camera)[int(rows[frame] - group_starts[group])].as_py()
        if not isinstance(cell, dict) or not cell.get("bytes"):
            raise InputError(f"frame {frame} of {shown(camera)} is not embedded in {shown(path.name)}")
        return cell["bytes"]

    def decoded(frame: int) -> np.ndarray:
        return decode_image(stored(frame), f"frame {frame} of {shown(camera)} in {shown(path.name)}")

    return Pictures(len(rows), stored, decoded, float(options["fps"]))


@cached_per_file(8)
def _rows_of(path: Path) -> tuple[np.ndarray, np.ndarray]:
    """The episode of each row of a data file, and the first row of each row group."""
    import pyarrow.parquet as pq

    with reading(path), pq.ParquetFile(path) as file:
        check_block(path, "its index", 8 * file.metadata.num_rows)
        sizes = [file.metadata.row_group(group).num_rows for group in range(file.num_row_groups)]
        return file.read(["episode_index"], use_threads=False)["episode_index"].to_numpy(), np.cumsum([0, *sizes])


@cached_per_file(4)  # the cameras of an episode take turns
def _row_group(path: Path, group: int, column: str) -> Any:
    import pyarrow.parquet as pq

    with reading(path), pq.ParquetFile(path) as file:
        chunks = map(file.metadata.row_group(group).column, range(file.metadata.num_columns))
        size = sum(one.total_uncompressed_size for one in chunks if f"{one.path_in_schema}.".startswith(f"{column}."))
        check_block(path, "a row group", size)
        return file.read_row_group(group, [column], use_threads=False)[column]
