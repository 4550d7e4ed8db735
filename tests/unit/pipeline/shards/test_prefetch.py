"""The worker decodes the next clip while it tracks, and each clip keeps its own warnings and errors."""

import logging
import threading
from pathlib import Path
from unittest.mock import Mock

from everypoint.data.video.sources.discover import Entry
from everypoint.errors import InputError
from everypoint.pipeline.plan.shards.tasks import Task


class MockRunner:
    def __init__(self):
        self.opened, self.second_is_open = [], threading.Event()

    def open(self, task):
        self.opened.append(name := task.entry.name)
        logging.getLogger("everypoint.data.video").warning("about %s", name)
        if name == "broken":
            raise InputError("it is broken")
        if name == "second":
            self.second_is_open.set()

    def track(self, opened):
        assert self.second_is_open.wait(60)
        return {}


def test_the_next_clip_is_decoded_meanwhile():
    from everypoint.pipeline.shards.worker import Prefetcher, outcome

    tasks = [Task(Entry(name, "video", Path(name)), None, [], "") for name in ("first", "second", "broken")]
    prefetcher = Prefetcher(runner := MockRunner())
    rows = [outcome(runner, prefetcher, *pair, Mock()) for pair in zip(tasks, [*tasks[1:], None])]
    assert [row["warnings"] or row["cause"] for row in rows] == ["about first", "about second", "it is broken."]
    assert runner.opened.count("second") == 1
