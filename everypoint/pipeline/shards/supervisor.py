"""Runs the worker process of a job, and starts a new one when a clip has crashed it.

Both exchange lines of JSON. The worker gets its settings and then one task at a time, each with the upcoming one, which
it decodes meanwhile. It answers with ``log`` records, with ``opened`` once a clip's files are read, and with the clip's
``row``, or with an ``error`` that ends the job.
"""

from __future__ import annotations

import contextlib
import json
import logging
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

from everypoint import errors
from everypoint.base.host import system
from everypoint.errors import ResourceError, shown
from everypoint.pipeline.dataset.clip_tables import Row
from everypoint.pipeline.dataset.layout import DONE, FAILED, UNFINISHED
from everypoint.pipeline.plan.shards.orders import Order, encoded
from everypoint.pipeline.plan.shards.tasks import Task

WORKER = "everypoint.pipeline.shards.worker"
FROM_OUTSIDE = {system.KILLED, *system.STOPS, *system.SAVES}  # signals that tell nothing about a clip

logger = logging.getLogger(__name__)


class Supervisor:
    """Tracks clips in a child process, which starts with the first one and keeps its networks loaded."""

    def __init__(self, order: Order, device: str, threads: int) -> None:
        self._settings = {"config": order.config, "preset": order.preset, "device": device, "threads": threads}
        self._process: Any = None
        self._scratch = Path()

    def track(self, task: Task, upcoming: Task | None = None) -> tuple[Row, bytes]:
        """The columns that tracking a clip gives, and the bytes of its ``tracks.npz`` if it is done.

        The ``upcoming`` clip is decoded meanwhile. A crash or a lack of memory may be its fault, so ``task`` then gets
        a second try without it.

        Raises :class:`everypoint.errors.EverypointError` for what would fail every clip, such as missing weights.
        """
        if self._process is None:
            self._start()
        self._send([encoded(task), upcoming and encoded(upcoming)])
        is_opened = False
        while (message := self._receive()) and "row" not in message:
            is_opened = True
        row = message["row"] if message else self._crash(task, is_opened)
        if row["status"] == UNFINISHED:  # its memory or its GPU may be in any state
            self.close()
            if upcoming and is_opened:
                return self.track(task)
        return row, (self._scratch / "tracks.npz").read_bytes() if row["status"] == DONE else b""

    def _crash(self, task: Task, is_opened: bool) -> Row:
        """The row of a clip during which the worker has ended. It has failed for good if its decoder crashed."""
        code = self._process.wait()
        self.close()
        if -code in FROM_OUTSIDE:
            return {"status": UNFINISHED, "cause": "its process was killed, most often for lack of memory"}
        if is_opened:
            return {"status": UNFINISHED, "cause": f"the tracker crashed ({_ending(code)})"}
        return {"status": FAILED, "cause": f"{shown(task.entry.path.name)} crashed the decoder ({_ending(code)})"}

    def _start(self) -> None:
        self._scratch = Path(tempfile.mkdtemp(prefix="everypoint-"))  # in TMPDIR, which is on the node's own disk
        environment = os.environ | dict.fromkeys(("TMPDIR", "TEMP", "TMP"), str(self._scratch))
        # As multiprocessing does: in a conda environment, only Snakemake's additions to the path find everypoint.
        environment |= {"PYTHONPATH": os.pathsep.join(filter(os.path.isabs, sys.path)), "PYTHONSAFEPATH": "1"}
        command = [sys.executable, "-m", WORKER]
        self._process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=environment)
        self._send(self._settings | {"scratch": str(self._scratch)})
        if self._receive() is None:
            raise ResourceError("the process that tracks the clips did not start", _ending(self._process.wait()))

    def _send(self, message: Any) -> None:
        with contextlib.suppress(OSError):  # it has ended, which the next read reveals
            self._process.stdin.write(json.dumps(message).encode() + b"\n")
            self._process.stdin.flush()

    def _receive(self) -> dict[str, Any] | None:
        """The next message that is no log record; None if the worker has ended."""
        while (line := self._process.stdout.readline()).endswith(b"\n"):
            message = json.loads(line)
            if "error" in message:
                raise getattr(errors, message["error"], errors.EverypointError)(message["text"])
            if "log" not in message:
                return message
            logger.log(message["level"], "%s", message["log"])
        return None

    def close(self) -> None:
        """End the worker and delete its files."""
        if process := self._process:
            self._process = None
            process.kill()
            process.wait()
            for pipe in (process.stdin, process.stdout):
                with contextlib.suppress(OSError):
                    pipe.close()
            shutil.rmtree(self._scratch, ignore_errors=True)


def _ending(code: int) -> str:
    return (signal.strsignal(-code) or f"signal {-code}").lower() if code < 0 else f"exit code {code}"
