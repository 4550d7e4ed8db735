"""The order of a job: all that it needs to track the clips of one shard. The driver writes it before jobs start."""

import os
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple

from everypoint.base.artifacts import atomic
from everypoint.config.cost import Cost
from everypoint.data.video.sources.discover import Entry
from everypoint.pipeline.plan.shards.tasks import ClipOptions, Policy, Task


class Demand(NamedTuple):
    """What a job needs. Its seconds are elapsed ones, with these threads and this device."""

    cost: Cost
    on_gpu: bool
    threads: int


@dataclass(frozen=True)
class Order:
    """The clips of one shard and preset, including those that are up to date.

    ``config`` has the keys that the run started with, so a file that is edited while jobs wait does not affect them.
    """

    preset: str
    shard: int
    config: dict[str, Any]
    policy: Policy
    demand: Demand
    tasks: list[Task]

    def save(self, path: Path) -> None:
        """Write the order as JSON."""
        atomic.write_json(path, vars(self) | {"tasks": [encoded(task) for task in self.tasks]})

    @classmethod
    def load(cls, path: Path) -> Order | None:
        """Read an order; None if it is gone, because a later run has replaced it."""
        if not os.path.exists(path):
            return None
        values = atomic.read_json(path)
        cost, on_gpu, threads = values["demand"]
        demand, tasks = Demand(Cost(*cost), on_gpu, threads), [decoded(task) for task in values["tasks"]]
        return cls(**values | {"policy": Policy(*values["policy"]), "demand": demand, "tasks": tasks})


def encoded(task: Task) -> list[Any]:
    """A task as plain JSON values."""
    return atomic.plain(task._replace(entry=task.entry.to_json()))  # type: ignore[arg-type]


def decoded(values: list[Any]) -> Task:
    """The reverse of :func:`encoded`."""
    entry, options, inputs, *others = values
    return Task(Entry.from_json(entry), ClipOptions(*options), [Path(path) for path in inputs], *others)
