"""Send requests to :mod:`.libav` in a worker process, whose time and memory are limited whatever a file does to it."""

from __future__ import annotations

import collections
import contextlib
import importlib.util
import json
import math
import os
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from dataclasses import dataclass, field
from io import BufferedReader
from pathlib import Path
from typing import Any, NamedTuple, cast

from everypoint.base.host import system
from everypoint.data.video.paths import shown
from everypoint.errors import MissingPackageError

MEMORY_BYTES = 4 * 2**30
MAX_LINE_BYTES = 1 << 20
WATCH_SECONDS = 0.1  # between two looks at the time and the memory of a worker
IDLE_SECONDS = 2.0  # for which a worker waits for another request, since starting one takes 50 ms
_SERVE = "import sys; sys.path += sys.argv[1:]; import libav; libav.serve()"

_idle: dict[int, list[_Worker]] = collections.defaultdict(list)  # by process, so that a fork starts its own


class Input(NamedTuple):
    """What a worker opens."""

    url: str
    demuxer: str
    options: dict[str, str]
    number: int | None = None  # of the video among the streams; None for the largest


@dataclass
class Log:
    """What a worker has noticed. It is complete after the last answer."""

    errors: list[str] = field(default_factory=list)  # that have cost a packet, or have ended the request
    messages: list[str] = field(default_factory=list)  # the errors that FFmpeg has logged, which are more specific
    damaged: int = 0  # frames that the decoder reports as corrupt
    restarts: int = 0  # times that the clock has jumped back
    sizes: list[list[int]] = field(default_factory=list)  # (H, W) of the frames as stored
    failure: str = ""  # why the worker has died

    def reason(self, otherwise: str = "") -> str:
        """The first error, because later ones often follow from it; ``otherwise`` if there is none."""
        return shown(self.failure or next(iter(self.messages + self.errors), otherwise))


class _Worker:
    """A process that is killed when it passes its ``deadline``, exceeds its ``memory`` in bytes, or stays idle."""

    def __init__(self, memory: int) -> None:
        if (av := importlib.util.find_spec("av")) is None or av.origin is None:
            raise MissingPackageError("videos cannot be read", "PyAV is missing", "pip install av")
        # On Windows, the Python of a virtual environment only launches this one, which we could then not watch.
        python = getattr(sys, "_base_executable", sys.executable)
        folders = Path(av.origin).parents[1], Path(__file__).parent
        self.process = subprocess.Popen(
            [python, "-B", "-P", "-S", "-c", _SERVE, *map(os.path.abspath, folders)],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
            cwd=os.path.dirname(os.path.abspath(python)),
            env={**os.environ, "MALLOC_ARENA_MAX": "2"},  # each arena reserves address space, which is limited
        )
        self.input, self.output = cast(Any, self.process.stdin), cast(BufferedReader, self.process.stdout)
        system.widen_pipe(self.output.fileno())
        self.deadline, self.idle_since, self.failure = math.inf, math.inf, ""
        watched = None if system.confine(self.process.pid, memory) else memory
        threading.Thread(target=self._watch, args=(watched,), daemon=True).start()

    def _watch(self, memory: int | None) -> None:
        while self.process.poll() is None:
            if time.monotonic() > self.deadline:
                self.kill("its decoder does not answer")
            elif memory and system.memory_of(self.process.pid) > memory:
                self.kill("it needs too much memory")
            elif time.monotonic() > self.idle_since + IDLE_SECONDS:
                with contextlib.suppress(ValueError):  # a request has just taken it
                    _idle[os.getpid()].remove(self)
                    self.close()
            time.sleep(WATCH_SECONDS)

    def kill(self, failure: str = "") -> None:
        self.failure = self.failure or failure
        self.process.kill()

    def close(self) -> None:
        self.kill()
        if not sys.is_finalizing():  # a stopped thread may hold the lock of a pipe, and Python would abort
            self.process.wait()
            with contextlib.suppress(OSError):  # a request that nobody reads
                self.input.close()
            self.output.close()


def _take_worker(memory: int) -> _Worker:
    with contextlib.suppress(IndexError):
        while memory == MEMORY_BYTES:
            worker = _idle[os.getpid()].pop()
            worker.idle_since = math.inf
            if worker.process.poll() is None:
                return worker
            worker.close()
    return _Worker(memory)


class Request:
    """Calls of methods of :class:`.libav.Source`, which begin at once. Iterate once to get the answers.

    Each answer is a message with the bytes that follow it. The next answer may reuse these bytes.

    Args:
        source: what is opened.
        calls: the arguments of each method, by its name.
        seconds: the longest wait for an answer.
        memory: bytes that the worker may use. On Linux it cannot write files either. Only workers with the usual limit
            serve further requests.
    """

    def __init__(self, source: Input, calls: dict[str, Any], seconds: float, memory: int = MEMORY_BYTES) -> None:
        self.log, self.worker = Log(), _take_worker(memory)
        self._seconds, self._is_reusable = seconds, memory == MEMORY_BYTES
        self._running = [self.worker]  # whoever removes it, by ending or by stopping, decides what becomes of it
        with contextlib.suppress(OSError):  # it has died, which iterating reports
            self.worker.input.write(json.dumps({"input": source._asdict(), "calls": calls}).encode() + b"\n")
            self.worker.input.flush()

    def __iter__(self) -> Iterator[tuple[dict[str, Any], bytearray]]:
        worker, data, is_reused = self.worker, bytearray(), False
        try:
            while (message := self._next_message()) and not message.pop("end", False):
                data = data if len(data) == message["bytes"] else bytearray(message["bytes"])
                if worker.output.readinto(data) < len(data):
                    message = None
                    break
                worker.deadline = math.inf
                yield message, data
            if message:
                vars(self.log).update({name: message[name] for name in vars(self.log) if name in message})
                is_reused = self._is_reusable and self._release()
            elif self._release():
                self.log.failure = worker.failure or "its decoder has crashed or was killed"
        finally:
            worker.deadline = math.inf
            if is_reused:
                worker.idle_since = time.monotonic()
                _idle[os.getpid()].append(worker)
            else:
                worker.close()

    def _next_message(self) -> dict[str, Any] | None:
        self.worker.deadline = time.monotonic() + self._seconds
        line = self.worker.output.readline(MAX_LINE_BYTES)
        return json.loads(line) if self._running and line.endswith(b"\n") else None

    def _release(self) -> bool:
        """Whether the request was running until this call."""
        try:
            self._running.pop()
        except IndexError:
            return False
        return True

    def stop(self) -> None:
        """End the request at once, and with it the iteration. Any thread may call this."""
        if self._release():
            self.worker.kill()
