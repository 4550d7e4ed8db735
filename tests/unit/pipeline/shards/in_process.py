"""Carries out a run with shards in this process, with the real planner, store, decoder and stages."""

import tempfile
from pathlib import Path
from unittest import mock

from everypoint.config.load import parse_config
from everypoint.dataset.layout import Layout
from everypoint.pipeline.plan.shards.orders import Order
from everypoint.pipeline.plan.shards.planner import plan_shards
from everypoint.pipeline.plan.shards.workflow import NO_DEMAND
from everypoint.pipeline.shards.job import track_shard
from everypoint.pipeline.shards.store import ShardStore
from everypoint.pipeline.shards.tracking import ClipRunner
from everypoint.pipeline.shards.worker import Prefetcher, outcome


class Worker:
    """Takes the place of the supervisor and its child process. It adds the clips that it finishes to ``tracked``."""

    def __init__(self, keys, preset, scratch, tracked):
        self._runner, self._scratch, self._tracked = ClipRunner(keys, preset, "cpu", 1, scratch), scratch, tracked

    def track(self, task, upcoming=None):
        row = outcome(self._runner, Prefetcher(self._runner), task, None, mock.Mock())
        if row["status"] != "done":
            return row, b""
        self._tracked.append(task.name)
        return row, (self._scratch / "tracks.npz").read_bytes()


def run_shards(keys, tracked=None):
    """Returns the names of the clips that were tracked."""
    plan, tracked = plan_shards(parse_config(keys), "x"), [] if tracked is None else tracked
    if plan.pending:
        plan.save()
    for (preset, shard), pending in plan.pending.items():
        with tempfile.TemporaryDirectory() as scratch:
            Order(preset, shard, keys, plan.policies[preset], NO_DEMAND, pending.tasks).save(Path(scratch, "order"))
            store = ShardStore(Layout(plan.results, preset), shard)
            track_shard(Order.load(Path(scratch, "order")), store, Worker(keys, preset, Path(scratch), tracked))
    return tracked
