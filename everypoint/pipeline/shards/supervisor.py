"""Runs the worker process of a job, and starts a new one when a clip has crashed it."""

import contextlib
from pathlib import Path

from everypoint.base.artifacts.runs.scratch import scratch_folder
from everypoint.base.host import system
from everypoint.base.host.worker import Worker, WorkerEndedError
from everypoint.dataset.clip_tables import Row
from everypoint.dataset.layout import DONE, FAILED, UNFINISHED
from everypoint.errors import ResourceError, shown
from everypoint.pipeline.plan.shards.orders import Order, encoded
from everypoint.pipeline.plan.shards.tasks import Task

WORKER = "everypoint.pipeline.shards.worker:ClipWorker"
FROM_OUTSIDE = {system.KILLED, *system.STOPS, *system.SAVES}  # signals that tell nothing about a clip


class Supervisor:
    """Tracks clips in a child process, which starts with the first one and keeps its networks loaded."""

    def __init__(self, order: Order, device: str, threads: int) -> None:
        self._settings = {"config": order.config, "preset": order.preset, "device": device, "threads": threads}
        self._worker: Worker | None = None
        self._scratch, self._cleaning = Path(), contextlib.ExitStack()

    def track(self, task: Task, upcoming: Task | None = None) -> tuple[Row, bytes]:
        """The columns that tracking a clip gives, and the bytes of its ``tracks.npz`` if it is done.

        The ``upcoming`` clip is decoded meanwhile. A crash or a lack of memory may be its fault, so ``task`` then gets
        a second try without it.

        Raises :class:`everypoint.errors.EverypointError` for what would fail every clip, such as missing weights.
        """
        worker, is_opened = self._worker or self._start(), False

        def opened(_: None) -> bool:
            nonlocal is_opened
            is_opened = True
            return True

        try:
            row = worker.call("track", encoded(task), upcoming and encoded(upcoming), on_note=opened)
        except WorkerEndedError as ending:
            self.close()
            row = _crash(task, ending, is_opened)
        if row["status"] == UNFINISHED:  # its memory or its GPU may be in any state
            self.close()
            if upcoming and is_opened:
                return self.track(task)
        return row, (self._scratch / "tracks.npz").read_bytes() if row["status"] == DONE else b""

    def _start(self) -> Worker:
        self._scratch = self._cleaning.enter_context(scratch_folder())  # in TMPDIR, on the node's own disk
        self._worker = Worker(WORKER, self._settings | {"scratch": str(self._scratch)}, scratch=self._scratch)
        try:
            self._worker.call("ready")
        except WorkerEndedError as ending:
            raise ResourceError("the process that tracks the clips did not start", str(ending)) from None
        return self._worker

    def close(self) -> None:
        """End the worker and delete its files."""
        if worker := self._worker:
            self._worker = None
            worker.close()
            self._cleaning.close()


def _crash(task: Task, ending: WorkerEndedError, is_opened: bool) -> Row:
    """The row of a clip during which the worker has ended. It has failed for good if its decoder crashed."""
    if -ending.code in FROM_OUTSIDE:
        return {"status": UNFINISHED, "cause": "its process was killed, most often for lack of memory"}
    if is_opened:
        return {"status": UNFINISHED, "cause": f"the tracker crashed ({ending})"}
    return {"status": FAILED, "cause": f"{shown(task.entry.path.name)} crashed the decoder ({ending})"}
