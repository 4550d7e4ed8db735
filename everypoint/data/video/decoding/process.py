"""Send requests to :mod:`.libav` in a worker process, whose time and memory are limited whatever a file does to it."""

import collections
import contextlib
import math
import os
import threading
from collections.abc import Generator
from dataclasses import dataclass, field
from time import monotonic, sleep
from typing import Any, NamedTuple

from everypoint.base.host import system
from everypoint.base.host.worker import Worker, WorkerEndedError
from everypoint.errors import shown

MEMORY_BYTES = 4 * 2**30
WATCH_SECONDS = 0.05  # between two looks at the time and the memory of a worker
CANCEL_SECONDS = 0.05  # for an abandoned request to end; after that, starting another worker is quicker
IDLE_SECONDS = 2.0  # for which a worker waits for another request
_VARIABLES = {"MALLOC_ARENA_MAX": "2", "PYTHONDONTWRITEBYTECODE": "1"}  # each arena reserves address space

_idle: dict[int, list[_LimitedWorker]] = collections.defaultdict(list)  # by process, so that a fork starts its own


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


class _LimitedWorker(Worker):
    """A decoder that is killed when it passes its ``deadline``, exceeds its ``memory`` in bytes, or stays idle."""

    def __init__(self, memory: int) -> None:
        super().__init__("everypoint.data.video.decoding.libav:Server", {}, variables=_VARIABLES, has_stdin=True)
        self.deadline, self.idle_since, self.failure = math.inf, math.inf, ""
        watched = None if system.confine(self.process.pid, memory) else memory
        threading.Thread(target=self._watch, args=(watched,), daemon=True).start()

    def _watch(self, memory: int | None) -> None:
        while self.process.poll() is None:
            if monotonic() > self.deadline:
                self.kill("its decoder does not answer")
            elif memory and system.memory_of(self.process.pid) > memory:
                self.kill("it needs too much memory")
            elif monotonic() > self.idle_since + IDLE_SECONDS:
                with contextlib.suppress(ValueError):  # a request has just taken it
                    _idle[os.getpid()].remove(self)
                    self.close()
            sleep(WATCH_SECONDS)

    def kill(self, failure: str) -> None:
        self.failure = self.failure or failure
        self.process.kill()


def _take_worker(memory: int) -> _LimitedWorker:
    with contextlib.suppress(IndexError):
        while memory == MEMORY_BYTES:
            worker = _idle[os.getpid()].pop()
            worker.idle_since = math.inf
            if worker.process.poll() is None and not worker.failure:
                return worker
            worker.close()
    return _LimitedWorker(memory)


class WorkerCalls:
    """Calls of methods of :class:`.libav.Source`. Iterate once to get their messages; ``log`` is then complete.

    Args:
        source: what is opened.
        calls: the arguments of each method, by its name.
        seconds: the longest wait for a message.
        memory: bytes that the worker may use. On Linux it cannot write files either. Only workers with the usual limit
            serve further requests.
    """

    def __init__(self, source: Input, calls: dict[str, Any], seconds: float, memory: int = MEMORY_BYTES) -> None:
        self.log, self.worker = Log(), _take_worker(memory)
        self._messages = self.worker.iterate("answers", source._asdict(), calls)
        self._seconds, self._is_reusable = seconds, memory == MEMORY_BYTES
        self._running = threading.Semaphore()  # whoever acquires it, by ending or by stopping, decides on the worker

    def __iter__(self) -> Generator[dict[str, Any]]:
        worker, is_intact = self.worker, False
        try:
            worker.deadline = monotonic() + self._seconds
            for message in self._messages:
                worker.deadline, is_intact = math.inf, True
                if "findings" in message:
                    vars(self.log).update(message["findings"])
                else:
                    yield message
                worker.deadline, is_intact = monotonic() + self._seconds, False
            is_intact = True
        except WorkerEndedError:
            if self._running.acquire(blocking=False):
                self.log.failure = worker.failure or "its decoder has crashed or was killed"
        finally:
            if is_intact and self._is_reusable and self._running.acquire(blocking=False):
                self._keep_worker()
            else:
                worker.close()

    def _keep_worker(self) -> None:
        """Cancel what is left of the request, and leave its worker to the next one."""
        self.worker.deadline = monotonic() + CANCEL_SECONDS
        with contextlib.suppress(WorkerEndedError):
            self._messages.close()
        self.worker.deadline, self.worker.idle_since = math.inf, monotonic()
        _idle[os.getpid()].append(self.worker)

    def stop(self) -> None:
        """End the request at once, and with it the iteration. Any thread may call this."""
        if self._running.acquire(blocking=False):
            self.worker.process.kill()
