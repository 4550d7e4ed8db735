"""An object in a child process, whose methods this process calls. The child ends as soon as its parent does.

Both exchange lines of JSON, in which arrays and bytes are base64. ``multiprocessing`` is no option, because its child
imports the parent's main script again, which in a job is that of Snakemake.
"""

from __future__ import annotations

import base64
import contextlib
import faulthandler
import json
import logging
import os
import pkgutil
import queue
import shutil
import signal
import subprocess
import sys
import threading
from collections.abc import Callable
from concurrent.futures import CancelledError
from pathlib import Path
from typing import IO, Any, cast

from everypoint import errors
from everypoint.base.host import system

Notify = Callable[[Any], None]

logger = logging.getLogger("everypoint.base.host.worker")  # in the child, __name__ is "__main__"


class WorkerEndedError(Exception):
    """The child has ended during a call. A negative ``code`` is the signal that ended it."""

    def __init__(self, code: int) -> None:
        self.code = code
        super().__init__((signal.strsignal(-code) or f"signal {-code}").lower() if code < 0 else f"exit code {code}")


class Worker:
    """Starts a child process, which makes the object ``target(notify, **settings)`` at the first call.

    Args:
        target: a class, as ``module:name``. Its methods can call ``notify(value)``; see :meth:`call`.
        settings: its other arguments.
        scratch: a folder for the child's temporary files, which is deleted when either process ends.
        background: give the child a low priority.
    """

    def __init__(
        self, target: str, settings: dict[str, Any], *, scratch: Path | None = None, background: bool = False
    ) -> None:
        # In a conda environment, only Snakemake's additions to the path find everypoint.
        paths = {"PYTHONPATH": os.pathsep.join(filter(os.path.isabs, sys.path)), "PYTHONSAFEPATH": "1"}
        temporary = dict.fromkeys(("TMPDIR", "TEMP", "TMP"), str(scratch)) if scratch else {}
        command, environment = [sys.executable, "-m", __name__], os.environ | paths | temporary
        self._process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=environment)
        self._input, self._output = cast(IO[bytes], self._process.stdin), cast(IO[bytes], self._process.stdout)
        self._scratch = scratch
        _send(self._input, [target, settings, scratch and str(scratch), background])

    def call(self, method: str, *arguments: Any, on_note: Callable[[Any], bool] = lambda _: True) -> Any:
        """The result of a method of the child's object. Only one thread at a time may call this.

        ``on_note`` gets each value that the method notifies, and cancels the call by returning False. The child's
        warnings are logged here, and its :class:`EverypointError` and ``CancelledError`` are raised here. After any
        other exception or a crash, this raises :class:`WorkerEndedError`.
        """
        _send(self._input, [method, arguments])
        while message := _receive(self._output):
            kind, value = message
            if kind == "result":
                return value
            if kind == "cancelled":
                raise CancelledError
            if kind == "error":
                raise getattr(errors, value["type"], errors.EverypointError)(value["text"])
            if kind == "note":
                _send(self._input, [on_note(value)])
            else:
                logger.log(value["level"], "%s", value["text"])
        raise WorkerEndedError(self._process.wait())

    def close(self) -> None:
        """Kill the child, also during another thread's call."""
        self._process.kill()
        self._process.wait()
        for pipe in (self._input, self._output):
            with contextlib.suppress(OSError):
                pipe.close()
        if self._scratch:
            shutil.rmtree(self._scratch, ignore_errors=True)


def _send(pipe: IO[bytes], message: list[Any]) -> None:
    line = json.dumps(message, default=_encoded).encode() + b"\n"
    with contextlib.suppress(OSError, ValueError):  # the other process has ended, which the next read reveals
        pipe.write(line)
        pipe.flush()


def _receive(pipe: IO[bytes]) -> Any:
    """The next message; None if the other process has ended, or the pipe was closed."""
    try:
        line = pipe.readline()
    except (OSError, ValueError):
        return None
    return json.loads(line, object_hook=_decoded) if line.endswith(b"\n") else None


def _encoded(value: Any) -> dict[str, Any]:
    """Bytes or an array as JSON."""
    if isinstance(value, bytes):
        return {"$bytes": base64.b64encode(value).decode()}
    return {"$array": value.tobytes(), "type": value.dtype.str, "shape": value.shape}


def _decoded(value: dict[str, Any]) -> Any:
    if "$array" in value:
        import numpy as np  # a job without arrays does not wait for it

        return np.frombuffer(bytearray(value["$array"]), value["type"]).reshape(value["shape"])
    return base64.b64decode(value["$bytes"]) if "$bytes" in value else value


class _Child(logging.Handler):
    """The child's end of the pipes. It also sends the child's warnings."""

    def __init__(self) -> None:
        super().__init__(logging.WARNING)
        self._input, self._output = os.fdopen(os.dup(0), "rb"), os.fdopen(os.dup(1), "wb")
        os.dup2(os.open(os.devnull, os.O_RDONLY), 0)  # libraries and their programs must not use the pipes
        os.dup2(2, 1)
        self._inbox: queue.SimpleQueue[Any] = queue.SimpleQueue()

    def emit(self, record: logging.LogRecord) -> None:
        _send(self._output, ["log", {"level": record.levelno, "text": self.format(record)}])

    def serve(self) -> None:
        """Answer calls until the process ends."""
        target, settings, scratch, background = _receive(self._input) or os._exit(1)
        threading.Thread(target=self._listen, args=(scratch,), daemon=True).start()
        if background:
            system.give_way()
        served = None
        while True:
            method, arguments = self._inbox.get()
            try:
                served = served or pkgutil.resolve_name(target)(self._notify, **settings)
                answer = ["result", getattr(served, method)(*arguments)]
            except errors.EverypointError as error:
                answer = ["error", {"type": type(error).__name__, "text": str(error)}]
            except CancelledError:
                answer = ["cancelled", None]
            _send(self._output, answer)

    def _notify(self, value: Any) -> None:
        _send(self._output, ["note", value])
        (go_on,) = self._inbox.get()
        if not go_on:
            raise CancelledError

    def _listen(self, scratch: str | None) -> None:
        """Queue the parent's messages. When it has ended, end this process at once, whatever is being computed."""
        while message := _receive(self._input):
            self._inbox.put(message)
        if scratch:
            shutil.rmtree(scratch, ignore_errors=True)
        os._exit(1)


def _main() -> None:
    faulthandler.enable()
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    child = _Child()
    logging.basicConfig(handlers=[child], format="%(message)s", level=logging.WARNING, force=True)
    logging.captureWarnings(True)
    try:
        child.serve()
    except KeyboardInterrupt:  # a fit has caught the signal
        signal.raise_signal(signal.SIGINT)
    except Exception:
        logger.exception("a bug in everypoint, please report it with this log")
    finally:
        os._exit(1)  # Python's own exit would wait for the pipe, which the other thread reads


if __name__ == "__main__":
    _main()
