"""Compares the tasks of one preset with its stored rows: what is valid, and what a run will replace, and why."""

import collections
import functools
import os
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from everypoint.base.artifacts.journal import read_records
from everypoint.base.artifacts.read_errors import unless_damaged
from everypoint.dataset.clip_tables import Row, listed_columns, read_table
from everypoint.dataset.layout import DONE, Layout
from everypoint.dataset.stage_tables import stage_file
from everypoint.dataset.superseded import Superseded
from everypoint.errors import some
from everypoint.pipeline.plan import changes
from everypoint.pipeline.plan.display.view import count
from everypoint.pipeline.plan.shards import stored
from everypoint.pipeline.plan.shards.tasks import Policy, Task, has_key

COMPARED = (
    *("name", "status", "source", "source_bytes", "shard", "part", "stamp", "content", "options", "version"),
    *("listed", "attempt", "shots", "finished"),
)


class Pending(NamedTuple):
    """An outdated shard: all its clips, and those of them that are new or may have changed."""

    tasks: list[Task]
    outdated: list[Task]


def stored_rows(layout: Layout) -> list[Row]:
    """The rows of a preset's undamaged tables."""
    tables = (unless_damaged(read_table, layout.table(shard), list(COMPARED)) for shard in layout.shards())
    return [row for table in tables if table for row in table.to_pylist()]


class Comparison:
    """Takes the tasks of a preset one by one. It adds the clips of other keys to ``superseded``."""

    def __init__(self, layout: Layout, rows: Sequence[Row], policy: Policy, superseded: Superseded) -> None:
        self._layout, self._policy = layout, policy
        self._unseen = {(row["shard"], row["name"]): row for row in rows}
        self._shards = collections.defaultdict[int, Pending](lambda: Pending([], []))
        self._damaged_tables = set(layout.shards()) - {row["shard"] for row in rows}
        self._to_write = self._damaged_tables | set(layout.journals())
        self._is_intact, self._previous = functools.cache(self._has_files), functools.cache(self._read_previous)
        self._earlier, self.superseded = Superseded.load(layout), superseded
        self._replaced = collections.defaultdict[str, list[str]](list)  # by cause
        self._restored: list[str] = []

    def add(self, task: Task, shard: int) -> None:
        """Compare a clip with its row, or a split video with the rows of its shots."""
        pending = self._shards[shard]
        pending.tasks.append(task)
        shots = task.shots(self._unseen.get((shard, task.name))) if task.shot else (task,)
        needs_tracking = [self._compare(shot, shard) for shot in shots]
        if any(needs_tracking):
            pending.outdated.append(task)

    def _compare(self, task: Task, shard: int) -> bool:
        """Note what happens to the row of a task, and return whether its clip may have to be tracked."""
        name = task.name
        row = self._unseen.pop((shard, name), None)
        if row and row["status"] == DONE and not self._is_intact(shard, row["part"], row["version"]):
            self._replaced[changes.DAMAGED].append(name)
            row = None
        if row and (row["listed"] != listed_columns(task.entry)["listed"] or os.path.isabs(row["source"])):
            self._to_write.add(shard)
        if row and self._fits(row, task):
            if row["attempt"] or self._earlier.digests.get(name) == row["options"]:  # the user has gone back
                self._to_write.add(shard)
            return False
        if row and row["status"] == DONE:
            if not has_key(row, task):
                self.superseded.digests[name] = row["options"]
            if row["attempt"] and self._fits(stored.last_try(row), task):
                return False
            self._replaced[self._cause(row, task)].append(name)
        self._to_write.add(shard)
        if any(self._fits(previous, task) for previous in self._previous(shard).get(name, ())):
            self._restored.append(name)
            return False
        return True

    def _fits(self, row: Mapping[str, Any], task: Task) -> bool:
        return row["stamp"] == task.stamp and self._policy.keeps(row, task)

    def _cause(self, row: Row, task: Task) -> str:
        if not has_key(row, task):
            return self.superseded.why
        return changes.FILES if self._policy.keeps(row, task) else changes.FORCED

    def _has_files(self, shard: int, part: int, version: str) -> bool:
        """Whether the files of a row are complete. The job of its shard reads those that were modified."""
        files = [stage_file(self._layout, stage, shard, part) for stage in stored.stored_stages(version)]
        if not all(map(stored.is_complete, files)):
            return False
        if any(stored.is_modified(file, self._layout.table(shard)) for file in files):
            self._to_write.add(shard)
        return True

    def _read_previous(self, shard: int) -> dict[str, list[Row]]:
        rows = collections.defaultdict(list)
        for record in read_records(stored.previous_path(self._layout, shard), verify=False):
            rows[record.header["name"]].append(record.header)
        return rows

    def pending(self) -> dict[int, Pending]:
        """The shards that have a new, changed or removed clip, a missing or modified file, or a journal."""
        return {shard: self._shards[shard] for shard in sorted(self._to_write | {shard for shard, _ in self._unseen})}

    def sentences(self) -> Iterator[str]:
        """What the run does to finished tracks."""
        start = f"{self._layout.preset}: this run"
        if tables := [self._layout.table(shard) for shard in sorted(self._damaged_tables)]:
            yield f"{start} tracks the clips of {some(tables, 2)} again, because that is damaged."
        for cause, names in self._replaced.items():
            if cause == changes.FILES:
                yield f"{start} compares the files of {_clips(names)}, and replaces the tracks of those that differ."
            else:
                yield f"{start} replaces the tracks of {_clips(names)}, because {cause}."
        if removed := [row["name"] for row in self._unseen.values() if row["status"] == DONE]:
            yield f"{start} removes the tracks of {_clips(removed)}, because they are no longer chosen."
        if self._restored:
            yield f"{start} restores the tracks of {_clips(self._restored)} from the store."
        if removed or self._replaced.keys() - {changes.DAMAGED, changes.FILES}:
            yield changes.KEPT


def _clips(names: list[str]) -> str:
    return f"{count(len(names), 'clip')} ({some(names, 2)})"
