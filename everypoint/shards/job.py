"""The job of one shard: tracks its new and changed clips, and publishes all of them."""

from __future__ import annotations

import contextlib
import itertools
import logging
import time
from pathlib import Path
from typing import cast

from everypoint.artifacts import atomic
from everypoint.dataset.clip_tables import Row, listed_columns
from everypoint.dataset.layout import DONE, UNFINISHED, Layout
from everypoint.errors import ResourceError, some
from everypoint.host import progress
from everypoint.plan.selection import source_text
from everypoint.plan.shards.orders import Order
from everypoint.plan.shards.tasks import Task, source_bytes
from everypoint.shards.store import ShardStore
from everypoint.shards.supervisor import Supervisor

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
    names = [task.entry.name for task in order.tasks]
    unfinished = {name: row["finished"] for name, row in store.rows.items() if row["status"] == UNFINISHED}
    outdated = (task for task in order.tasks if task.entry.name not in unfinished and not _keep(order, task, store))
    for task, upcoming in itertools.pairwise(itertools.chain(outdated, [None])):
        _track(cast(Task, task), upcoming, store, supervisor)
    store.publish(names)
    if retries := [task for task in order.tasks if task.entry.name in unfinished]:
        for task in sorted(retries, key=lambda task: unfinished[task.entry.name]):
            _track(task, None, store, supervisor)
        store.publish(names)
    if remaining := [name for name in names if store.rows[name]["status"] == UNFINISHED]:
        # Report a memory failure first, because the driver then retries the job with more memory.
        remaining.sort(key=lambda name: "memory" not in store.rows[name]["cause"])
        raise ResourceError(f"{some(remaining, 2)} could not be finished", store.rows[remaining[0]]["cause"])


def _keep(order: Order, task: Task, store: ShardStore) -> bool:
    """Whether a clip's row is valid. If so, it gets the present stamp and the columns of its list."""
    old = store.rows.get(task.entry.name)
    if not old or not order.policy.keeps(old, task):
        return False
    if old["stamp"] != task.stamp and old["content"] not in task.contents():
        return False
    store.rows[task.entry.name] = old | _identity(task)
    return True


def _track(task: Task, upcoming: Task | None, store: ShardStore, supervisor: Supervisor) -> None:
    """Track a clip and journal its result. The ``upcoming`` one is decoded meanwhile."""
    name, row, started = task.entry.name, _identity(task) | {"content": next(task.contents())}, time.time()
    row |= {"version": task.options.version, "finished": started}
    store.add(row | {"status": UNFINISHED, "cause": INTERRUPTED})  # the next record replaces it
    outcome, tracks = supervisor.track(task, upcoming)
    row = row | {"seconds": time.time() - started} | outcome | {"finished": time.time()}
    store.add(row, tracks)
    progress.saved.set()  # from now on, the job may go back into the queue at its time limit
    logger.info("%s: %s", name, f"done in {row['seconds']:.1f} s" if row["status"] == DONE else row["cause"])


def _identity(task: Task) -> Row:
    """The columns that tell which files and options a row belongs to."""
    path = task.entry.path
    about = {"name": task.entry.name, "source": source_text(path), "source_bytes": source_bytes(path)}
    return about | {"stamp": task.stamp, "options": task.options.digest} | listed_columns(task.entry)
