"""The results of one shard: its Parquet files, and the journal of what has changed since they were written.

Publishing replaces the files of tracks, then the table, and then deletes the journal. A job that is killed between
these steps leaves the journal, from which the next one repeats them. Before finished tracks are replaced or removed,
they are copied into a second journal, which lies in the store until ``everypoint clean``.
"""

import collections
import io
import itertools
import json
import os
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, cast

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.journal import Journal, Record
from everypoint.base.artifacts.read_errors import unless_damaged
from everypoint.base.artifacts.runs.removal import remove
from everypoint.base.artifacts.stored_tracks import Tracks, load_tracks, stored_arrays
from everypoint.dataset.clip_tables import SCHEMA, Row, read_table, result_key, write_table
from everypoint.dataset.layout import DONE, UNFINISHED, Layout
from everypoint.dataset.parquet import is_ours
from everypoint.dataset.stage_tables import Columns, read_columns, stage_file, write_columns
from everypoint.dataset.track_files import CLIPS_PER_FILE, keys_in, read_tracks, write_tracks
from everypoint.pipeline.plan.shards.stored import is_modified, previous_path, stored_stages
from everypoint.pipeline.stages.framework.declaration import all_stages

KEEPS_TRACKS = "keeps_tracks"  # in the row of a try: if that fails, the clip keeps its finished tracks


class ShardStore:
    """A shard, opened by its only writer. ``rows`` has the row to publish of each clip, by name.

    A clip's result is passed as the bytes of its ``tracks.npz``, with other stages' arrays as ``STAGE/COLUMN``.
    """

    def __init__(self, layout: Layout, shard: int) -> None:
        self._layout, self._shard, self._table = layout, shard, layout.table(shard)
        self.results = layout.results
        self._stages = [*(name for name, stage in all_stages().items() if stage.table), "tracks"]
        self._files: dict[tuple[str, int], dict[str, str]] = {}  # the result keys in each file, by stage and part
        for stage in self._stages:
            for path in self._path(stage, 0).parent.glob(f"{shard:05d}-*.parquet"):
                if (part := path.stem.partition("-")[2]).isdecimal() and (keys := _read_or_set_aside(keys_in, path)):
                    self._files[stage, int(part)] = keys
        table = _read_or_set_aside(read_table, self._table) if self._table.exists() else None
        self._published = table.to_pylist() if table else []
        self.rows = {row["name"]: row for row in self._published if row["status"] != DONE or self._is_stored(row)}
        self._journal, self._journaled = Journal(layout.journal(shard)), dict[str, Record]()
        self._previous = Journal(previous_path(layout, shard))
        for record in self._journal.records:
            self._take(record)
        self._verified: set[int] = set()
        self.verify([part for stage, part in self._files if is_modified(self._path(stage, part), self._table)])

    def _path(self, stage: str, part: int) -> Path:
        return stage_file(self._layout, stage, self._shard, part)

    def _is_stored(self, row: Row) -> bool:
        files = (self._files.get((stage, row["part"]), {}) for stage in stored_stages(row["version"]))
        return all(keys.get(row["name"]) == result_key(row) for keys in files)

    def verify(self, parts: Sequence[int] | None = None) -> None:
        """Read these files, or all. A damaged one is set aside, and only its damaged clips lose their rows."""
        for part in {part for _, part in self._files if parts is None or part in parts} - self._verified:
            self._verified.add(part)
            rows = [row for name, row in self.rows.items() if row.get("part") == part and name not in self._journaled]
            if not (damaged := [row for row in rows if unless_damaged(self._result, row) is None]):
                continue
            for row in rows:
                if row in damaged:
                    del self.rows[row["name"]]
                else:
                    self._take(self._journal.append(_own_columns(row), self._result(row)))
            stages = [stage for stage in self._stages if self._files.pop((stage, part), None)]
            remove((self._path(stage, part) for stage in stages), root=self.results)

    # ------------------------------------------------------------------------------------------------ changes

    def add(self, row: Row, result: bytes = b"") -> None:
        """Journal the row of a clip, with its result if it is done."""
        if not self._keeps_tracks(row):
            self._keep_previous(row["name"])
        self._take(self._journal.append(row | {"shard": self._shard}, result, sync=row["status"] != UNFINISHED))

    def restore(self, name: str, is_valid: Callable[[Row], bool]) -> bool:
        """Give a clip back a valid result that was set aside; returns whether it has one."""
        for record in reversed(self._previous.records):
            if record.header["name"] == name and is_valid(record.header):
                self.add(record.header, self._previous.payload(record))
                return True
        return False

    def _keeps_tracks(self, row: Row) -> bool:
        """Whether a row tells of a try without a result, after which the clip keeps its finished tracks."""
        is_harmless = row["status"] == UNFINISHED or (row["status"] != DONE and row.get(KEEPS_TRACKS, False))
        return is_harmless and self.rows.get(row["name"], row)["status"] == DONE

    def _take(self, record: Record) -> None:
        row, name = record.header, record.header["name"]
        if self._keeps_tracks(row):
            self.rows[name] = self.rows[name] | {"attempt": json.dumps(row), "cause": row["cause"]}
        else:
            self.rows[name], self._journaled[name] = row, record

    def _keep_previous(self, name: str) -> None:
        if (row := self.rows.get(name)) and row["status"] == DONE:
            self._previous.append(_own_columns(row) | {"attempt": None, "cause": None}, self._result(row))

    # --------------------------------------------------------------------------------------------- publishing

    def publish(self, names: Sequence[str]) -> None:
        """Write the clips with these names into the Parquet files, and set all others aside. Unchanged files stay."""
        for name in self.rows.keys() - set(names):
            self._keep_previous(name)
            del self.rows[name]
        names = [name for name in names if name in self.rows]
        used = set()
        for part, rows in self._parts([self.rows[name] for name in names if self.rows[name]["status"] == DONE]).items():
            for stage in self._stages:
                if own := [row for row in rows if stage in stored_stages(row["version"])]:
                    self._write(stage, part, own)
                    used.add((stage, part))
            self.rows |= {row["name"]: row | {"part": part} for row in rows}
        rows = [self.rows[name] for name in names]
        if not rows:
            remove([self._table], is_ours, root=self.results)
        elif rows != self._published:
            write_table(self._table, rows)
        for file in self._files.keys() - used:
            remove([self._path(*file)], is_ours, root=self.results)
            del self._files[file]
        self._published, self._journaled = rows, {}
        self._tidy_up()
        self._journal.clear()

    def _parts(self, rows: list[Row]) -> dict[int, list[Row]]:
        """The rows of each file of tracks. A clip stays in the file that has it, and new ones take free places."""
        places = {name: part for (stage, part), keys in self._files.items() if stage == "tracks" for name in keys}
        counts = collections.Counter(places[row["name"]] for row in rows if row["name"] in places)
        parts = collections.defaultdict(list)
        for row in rows:
            if (part := places.get(row["name"])) is None:
                part = next(part for part in itertools.count() if counts[part] < CLIPS_PER_FILE)
                counts[part] += 1
            parts[part].append(row)
        return parts

    def _write(self, stage: str, part: int, rows: list[Row]) -> None:
        keys = {row["name"]: result_key(row) for row in rows}
        if keys == self._files.get((stage, part)) and not keys.keys() & self._journaled.keys():
            return
        if stage == "tracks":
            write_tracks(self._path(stage, part), ((row, self._tracks(row)) for row in rows))
        else:
            write_columns(self._path(stage, part), [(row, self._columns(stage, row)) for row in rows])
        self._files[stage, part] = keys
        self._verified.add(part)

    def _tidy_up(self) -> None:
        """Drop restored results and temporary files, and note that the files have been checked."""
        records = {(of.header["name"], of.header.get("finished")): of for of in self._previous.records}
        restored = {(name, row.get("finished")) for name, row in self.rows.items()}
        self._previous.keep_only([record for name, record in records.items() if name not in restored])
        for path in itertools.starmap(self._path, self._files):
            if is_modified(path, self._table):
                os.utime(path, ns=(self._table.stat().st_mtime_ns,) * 2)
        # A killed job may have left temporary files, which another program's pattern *.parquet would match.
        for folder in (self._table.parent, *(self._path(stage, 0).parent for stage in self._stages)):
            remove(folder.glob(f".{self._shard:05d}[.-]*.tmp.parquet"), root=self.results)

    # ------------------------------------------------------------------------------------------------ reading

    def _result(self, row: Row) -> bytes:
        if record := self._journaled.get(row["name"]):
            return self._journal.payload(record)
        arrays = stored_arrays(self._tracks(row))
        for stage in stored_stages(row["version"])[1:]:
            arrays |= {f"{stage}/{name}": values for name, values in self._columns(stage, row).items()}
        return atomic.npz_bytes(arrays)

    def _tracks(self, row: Row) -> Tracks:
        if row["name"] in self._journaled:
            return load_tracks(cast(Path, io.BytesIO(self._result(row))))
        return read_tracks(self._path("tracks", row["part"]), row)

    def _columns(self, stage: str, row: Row) -> Columns:
        if row["name"] not in self._journaled:
            return read_columns(self._layout, stage, row)
        arrays, prefix = atomic.load_npz(cast(Path, io.BytesIO(self._result(row)))), f"{stage}/"
        return {name.removeprefix(prefix): values for name, values in arrays.items() if name.startswith(prefix)}


def _own_columns(row: Row) -> Row:
    """A row without the columns of its list, which ``listed`` has too."""
    return {name: value for name, value in row.items() if name in SCHEMA.names}


def _read_or_set_aside(read: Callable[[Path], Any], path: Path) -> Any:
    if (content := unless_damaged(read, path)) is None:
        remove([path], root=path.parents[2])
    return content
