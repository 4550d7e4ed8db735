"""The results of one shard: its Parquet files, and the journal of what has changed since they were written.

Publishing replaces the files of tracks, then the table, and then deletes the journal. A job that is killed between
these steps leaves the journal, from which the next one repeats them.
"""

from __future__ import annotations

import collections
import io
import itertools
from collections.abc import Sequence
from pathlib import Path
from typing import cast

from everypoint.artifacts.journal import Journal, Record
from everypoint.artifacts.stored_tracks import Tracks, load_tracks
from everypoint.dataset.clip_tables import Row, read_table, result_key, write_table
from everypoint.dataset.layout import DONE, UNFINISHED, Layout
from everypoint.dataset.track_files import CLIPS_PER_FILE, keys_in, read_tracks, write_tracks


class ShardStore:
    """A shard, opened by its only writer. ``rows`` has the latest row of each clip, by name."""

    def __init__(self, layout: Layout, shard: int) -> None:
        self._layout, self._shard = layout, shard
        self._files = {part: keys_in(layout.tracks(shard, part)) for part in layout.parts(shard)}
        self._published = read_table(layout.table(shard)).to_pylist() if layout.table(shard).exists() else []
        self.rows = {row["name"]: row for row in self._published if row["status"] != DONE or self._is_in_file(row)}
        self._journal, self._journaled = Journal(layout.journal(shard)), dict[str, Record]()
        for record in self._journal.records:
            self._take(record)

    def _is_in_file(self, row: Row) -> bool:
        return self._files.get(row["part"], {}).get(row["name"]) == result_key(row)

    def _take(self, record: Record) -> None:
        self.rows[record.header["name"]], self._journaled[record.header["name"]] = record.header, record

    def add(self, row: Row, tracks: bytes = b"") -> None:
        """Journal the row of a clip, with the bytes of its ``tracks.npz`` if it is done."""
        self._take(self._journal.append(row | {"shard": self._shard}, tracks, sync=row["status"] != UNFINISHED))

    def publish(self, names: Sequence[str]) -> None:
        """Write the clips with these names into the Parquet files, and remove all others. Unchanged files stay."""
        rows = [self.rows[name] for name in names if name in self.rows]
        parts = self._parts([row for row in rows if row["status"] == DONE])
        for part, part_rows in parts.items():
            keys = {row["name"]: result_key(row) for row in part_rows}
            if keys != self._files.get(part) or keys.keys() & self._journaled.keys():
                path = self._layout.tracks(self._shard, part)
                write_tracks(path, ((row, self._tracks(row, path)) for row in part_rows))
                self._files[part] = keys
            self.rows |= {row["name"]: row | {"part": part} for row in part_rows}
        rows, table = [self.rows[row["name"]] for row in rows], self._layout.table(self._shard)
        if not rows:
            table.unlink(missing_ok=True)
        elif rows != self._published:
            write_table(table, rows)
        for part in self._files.keys() - parts.keys():
            self._layout.tracks(self._shard, part).unlink()
            del self._files[part]
        self._published, self._journaled = rows, {}
        self._journal.clear()
        # A killed job may have left temporary files, which another program's pattern *.parquet would match.
        for folder in (table.parent, self._layout.tracks(self._shard, 0).parent):
            for temporary in folder.glob(f".{self._shard:05d}[.-]*.tmp.parquet"):
                temporary.unlink(missing_ok=True)

    def _parts(self, rows: list[Row]) -> dict[int, list[Row]]:
        """The rows of each file of tracks. A clip stays in the file that has it, and new ones take free places."""
        places = {name: part for part, keys in self._files.items() for name in keys}
        counts = collections.Counter(places[row["name"]] for row in rows if row["name"] in places)
        parts = collections.defaultdict(list)
        for row in rows:
            if (part := places.get(row["name"])) is None:
                part = next(part for part in itertools.count() if counts[part] < CLIPS_PER_FILE)
                counts[part] += 1
            parts[part].append(row)
        return parts

    def _tracks(self, row: Row, file: Path) -> Tracks:
        if record := self._journaled.get(row["name"]):
            return load_tracks(cast(Path, io.BytesIO(self._journal.payload(record))))
        return read_tracks(file, row)
