"""The job of one shard: tracks its new and changed clips, and publishes all of them."""

import contextlib
import functools
import itertools
import logging
import os
import time
from collections.abc import Mapping
from pathlib import Path
from typing import Any, cast

from everypoint.base.artifacts import atomic
from everypoint.base.host import progress
from everypoint.dataset.clip_tables import Row, listed_columns
from everypoint.dataset.layout import DONE, FAILED, UNFINISHED, Layout
from everypoint.dataset.public_paths import public_path, without_folders
from everypoint.errors import ResourceError, some
from everypoint.pipeline.plan.lists.naming import source_text
from everypoint.pipeline.plan.shards.orders import Order
from everypoint.pipeline.plan.shards.stored import last_try
from everypoint.pipeline.plan.shards.tasks import Task, has_key, source_bytes
from everypoint.pipeline.shards.store import KEEPS_TRACKS, ShardStore
from everypoint.pipeline.shards.supervisor import Supervisor

INTERRUPTED = "its job ended while it was being tracked, for example for lack of memory or time"

logger = logging.getLogger(__name__)


def run(*, results: str, output: str, device: str, threads: int) -> None:
    """Carry out the order that lies beside the marker ``output``, and then write the marker."""
    if order := Order.load(Path(output).with_suffix(".json")):
        with contextlib.closing(Supervisor(order, device, threads)) as supervisor:
            track_shard(order, ShardStore(Layout(Path(results), order.preset), order.shard), supervisor)
    else:
        logger.info("a later run has taken over this shard")
    atomic.write_text(output, "")


def track_shard(order: Order, store: ShardStore, supervisor: Supervisor) -> None:
    """Bring a shard up to date; raises :class:`ResourceError` at the end if clips are unfinished.

    A clip that was unfinished before may kill the whole job again. So these come last, the longest waiting first, and
    the other clips are published before them.
    """
    tasks = _with_shots(order, store)
    is_unchanged = [_refresh_row(order, task, store) for task in tasks]
    if not all(is_unchanged) or len(store.rows) > len(tasks):  # then clips are copied from the files
        store.verify()
    tries = {name: last_try(row) for name, row in store.rows.items()}
    unfinished = {name: row["finished"] for name, row in tries.items() if row["status"] == UNFINISHED}
    tried = set(unfinished)
    _update_all(order, store, supervisor, tried)
    if retries := [task for task in _with_shots(order, store) if task.name in unfinished]:
        for task in sorted(retries, key=lambda task: unfinished[task.name]):
            if not _reuse_result(order, task, store):
                _track(task, None, store, supervisor)
        _update_all(order, store, supervisor, tried)
    if remaining := [row for row in map(last_try, store.rows.values()) if row["status"] == UNFINISHED]:
        # Report a memory failure first, because the driver then retries the job with more memory.
        remaining.sort(key=lambda row: "memory" not in row["cause"])
        names = some([row["name"] for row in remaining], 2)
        raise ResourceError(f"{names} could not be finished", remaining[0]["cause"])


def _with_shots(order: Order, store: ShardStore) -> list[Task]:
    return [shot for task in order.tasks for shot in task.shots(store.rows.get(task.name))]


def _update_all(order: Order, store: ShardStore, supervisor: Supervisor, tried: set[str]) -> None:
    """Track the outdated clips that are not yet among those ``tried``, and publish all.

    The first shot of a video tells how many it has, so the others follow in a second pass.
    """
    for is_first_pass in (True, False):
        tasks = [
            task for task in (order.tasks if is_first_pass else _with_shots(order, store)) if task.name not in tried
        ]
        tried.update(task.name for task in tasks)
        outdated = (task for task in tasks if not _reuse_result(order, task, store))
        for task, upcoming in itertools.pairwise(itertools.chain(outdated, [None])):
            _track(cast(Task, task), upcoming, store, supervisor)
    store.publish([task.name for task in _with_shots(order, store)])


def _reuse_result(order: Order, task: Task, store: ShardStore) -> bool:
    """Keep a clip's row, or restore a valid result that was set aside. Returns False if it must be tracked."""
    if _refresh_row(order, task, store):
        return True
    return store.restore(task.name, functools.partial(_is_valid, order, task)) and _refresh_row(order, task, store)


def _is_valid(order: Order, task: Task, row: Mapping[str, Any]) -> bool:
    return order.policy.keeps(row, task) and _has_same_files(task, row)


def _has_same_files(task: Task, row: Mapping[str, Any]) -> bool:
    return row["stamp"] == task.stamp or row["content"] == task.content()


def _refresh_row(order: Order, task: Task, store: ShardStore) -> bool:
    """Update the stamp of a valid row. Returns whether the row stays: it is valid, or a new try would fail again."""
    if (old := store.rows.get(task.name)) is None:
        return False
    if _is_valid(order, task, old):
        store.rows[task.name] = (
            old | _identity(task, store.results) | ({"attempt": None, "cause": None} if old.get("attempt") else {})
        )
        return True
    if old.get("attempt") and last_try(old)["stamp"] == task.stamp and order.policy.keeps(last_try(old), task):
        store.rows[task.name] = old | listed_columns(task.entry)
        return True
    return False


def _track(task: Task, upcoming: Task | None, store: ShardStore, supervisor: Supervisor) -> None:
    """Track a clip and journal its result. The ``upcoming`` one is decoded meanwhile."""
    row, started = (
        _identity(task, store.results) | {"content": task.content(), "options": task.options.digest},
        time.time(),
    )
    row |= {"version": task.options.version, "finished": started, "shots": 0 if task.shot else None}
    store.add(row | {"status": UNFINISHED, "cause": INTERRUPTED})  # the next record replaces it
    outcome, tracks = supervisor.track(task, upcoming)
    row = row | {"seconds": time.time() - started} | outcome | {"finished": time.time()}
    source = source_text(task.entry.path)
    row |= {name: without_folders(row[name], source) for name in ("cause", "warnings") if row.get(name)}
    if row["status"] == FAILED:
        row[KEEPS_TRACKS] = _is_same_clip(task, store.rows[task.name])
    store.add(row, tracks)
    progress.saved.set()  # from now on, the job may go back into the queue at its time limit
    logger.info("%s: %s", task.name, f"done in {row['seconds']:.1f} s" if row["status"] == DONE else row["cause"])


def _is_same_clip(task: Task, row: Row) -> bool:
    """Whether earlier tracks may still be those of a clip: it has their key, or its files are out of reach for now."""
    entry = task.entry
    is_readable = all(os.access(path, os.R_OK) for path in (entry.path, entry.queries) if path)
    return has_key(row, task) and (not is_readable or bool(entry.listing.problem) or _has_same_files(task, row))


def _identity(task: Task, results: Path) -> Row:
    """The columns that tell which files a row belongs to."""
    path = task.entry.path
    about = {"name": task.name, "source": public_path(source_text(path), results), "source_bytes": source_bytes(path)}
    return about | {"stamp": task.stamp} | listed_columns(task.entry)
