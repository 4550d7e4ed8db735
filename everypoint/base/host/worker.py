"""An object in a child process, whose methods this process calls. The child ends as soon as its parent does.

Both exchange lines of JSON, each followed by the raw bytes of its arrays. ``multiprocessing`` is no option, because its
child imports the parent's main script again, which in a job is that of Snakemake.
"""

import contextlib
import faulthandler
import functools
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
from collections.abc import Callable, Generator, Mapping
from concurrent.futures import CancelledError
from io import BufferedReader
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
        variables: are added to its environment.
        has_stdin: the child can read what :meth:`feed` sends. Otherwise its standard input is empty.
    """

    def __init__(
        self,
        target: str,
        settings: dict[str, Any],
        *,
        scratch: Path | None = None,
        background: bool = False,
        variables: Mapping[str, str] | None = None,
        has_stdin: bool = False,
    ) -> None:
        # In a conda environment, only Snakemake's additions to the path find everypoint.
        paths = {"PYTHONPATH": os.pathsep.join(filter(os.path.isabs, sys.path)), "PYTHONSAFEPATH": "1"}
        temporary = dict.fromkeys(("TMPDIR", "TEMP", "TMP"), str(scratch)) if scratch else {}
        python, environment = sys.executable, {**os.environ, **paths, **temporary, **(variables or {})}
        if system.WINDOWS and sys.prefix != sys.base_prefix:  # as in multiprocessing: skip the environment's launcher
            python, environment["__PYVENV_LAUNCHER__"] = vars(sys)["_base_executable"], sys.executable
        pipe = subprocess.PIPE
        self.process = subprocess.Popen([python, "-m", __name__], stdin=pipe, stdout=pipe, env=environment)
        self._pipes = _Pipes(cast(BufferedReader, self.process.stdout), cast(IO[bytes], self.process.stdin))
        system.widen_pipe(self._pipes.input.fileno())
        self._scratch = scratch
        self._pipes.send(target, settings, scratch and str(scratch), background, has_stdin)

    def call(self, method: str, *arguments: Any, on_note: Callable[[Any], bool] = lambda _: True) -> Any:
        """The result of a method of the child's object. Only one thread at a time may call this.

        ``on_note`` gets each value that the method notifies, and cancels the call by returning False. The child's
        warnings are logged here, and its :class:`EverypointError` and ``CancelledError`` are raised here. After any
        other exception or a crash, this raises :class:`WorkerEndedError`.
        """
        self._pipes.send("call", [method, arguments])
        while (answer := self._answer())[0] == "note":
            self._pipes.send("reply", on_note(answer[1]))
        return answer[1]

    def iterate(self, method: str, *arguments: Any) -> Generator[Any]:
        """Like :meth:`call`, for a generator. The child runs ahead, and closing this waits until it has stopped."""
        self._pipes.send("call", [method, arguments])
        return self._items()

    def _items(self) -> Generator[Any]:
        try:
            while (answer := self._answer())[0] == "item":
                yield answer[1]
        except GeneratorExit:
            if not sys.is_finalizing() and self.process.poll() is None:  # which is false in a fork, too
                self._pipes.send("cancel", None)
                while self._answer()[0] == "item":
                    pass

    def feed(self, data: bytes) -> None:
        """Write to the child's standard input, and wait while it is full. Empty ``data`` end it."""
        self._pipes.send("stdin", data)

    def _answer(self) -> list[Any]:
        """The kind and the value of the child's next note, item or result."""
        while message := self._pipes.receive():
            kind, value = message
            if kind == "cancelled":
                raise CancelledError
            if kind == "error":
                raise getattr(errors, value["type"], errors.EverypointError)(value["text"])
            if kind != "log":
                return message
            logger.log(value["level"], "%s", value["text"])
        raise WorkerEndedError(self.process.wait())

    def close(self) -> None:
        """Kill the child, also during another thread's call."""
        self.process.kill()
        if sys.is_finalizing():  # a stopped thread may hold the lock of a pipe, and Python would abort
            return
        self.process.wait()
        for pipe in (self._pipes.output, self._pipes.input):
            with contextlib.suppress(OSError):
                pipe.close()
        if self._scratch:
            shutil.rmtree(self._scratch, ignore_errors=True)


class _Pipes:
    """One end of the connection. Several threads may send."""

    def __init__(self, input: BufferedReader, output: IO[bytes]) -> None:
        self.input, self.output, self._lock = input, output, threading.Lock()

    def send(self, *message: Any) -> None:
        """Send JSON values, bytes and arrays. A ``memoryview`` arrives as a ``bytearray``."""
        buffers: list[Any] = []
        line = json.dumps(message, default=functools.partial(_placeholder, buffers)).encode() + b"\n"
        with self._lock, contextlib.suppress(OSError, ValueError):  # the other process has ended, as a read will tell
            self.output.writelines([line, *buffers])
            self.output.flush()

    def receive(self) -> list[Any] | None:
        """The next message; None if the other process has ended, or the pipe was closed."""
        try:
            return list(json.loads(self.input.readline(), object_hook=self._read_buffer))
        except OSError, ValueError:
            return None

    def _read_buffer(self, value: dict[str, Any]) -> Any:
        """The reverse of :func:`_placeholder`. Other values stay."""
        if "$bytes" not in value:
            return value
        if self.input.readinto(data := bytearray(value["$bytes"])) < len(data):
            raise OSError("the pipe has ended")
        if "shape" not in value:
            return bytes(data) if value["readonly"] else data
        import numpy as np  # a job without arrays does not wait for it

        return np.frombuffer(data, value["type"]).reshape(value["shape"])


def _placeholder(buffers: list[Any], value: Any) -> dict[str, Any]:
    """Describe bytes or an array in JSON, and append the data to ``buffers``."""
    if isinstance(value, (bytes, memoryview)):
        buffers.append(value)
        return {"$bytes": memoryview(value).nbytes, "readonly": isinstance(value, bytes)}
    buffers.append(value.tobytes())
    return {"$bytes": value.nbytes, "type": value.dtype.str, "shape": value.shape}


class _Child(logging.Handler):
    """The child's end of the pipes. It also sends the child's warnings."""

    def __init__(self) -> None:
        super().__init__(logging.WARNING)
        self._pipes = _Pipes(os.fdopen(os.dup(0), "rb"), os.fdopen(os.dup(1), "wb"))
        readable, self._stdin = os.pipe()
        os.dup2(readable, 0)  # libraries and their programs must not use the connection
        os.dup2(2, 1)
        self._inbox: queue.SimpleQueue[Any] = queue.SimpleQueue()
        self._is_cancelled = False

    def emit(self, record: logging.LogRecord) -> None:
        self._pipes.send("log", {"level": record.levelno, "text": self.format(record)})

    def serve(self) -> None:
        """Answer calls until the process ends."""
        target, settings, scratch, background, has_stdin = self._pipes.receive() or os._exit(1)
        if not has_stdin:
            os.close(self._stdin)
        threading.Thread(target=self._listen, args=(scratch,), daemon=True).start()
        if background:
            system.give_way()
        served = None
        while True:
            method, arguments = self._inbox.get()
            try:
                served = served or pkgutil.resolve_name(target)(self._notify, **settings)
                result = getattr(served, method)(*arguments)
                if isinstance(result, Generator):
                    self._send_items(result)
                self._pipes.send("result", None if isinstance(result, Generator) else result)
            except errors.EverypointError as error:
                self._pipes.send("error", {"type": type(error).__name__, "text": str(error)})
            except CancelledError:
                self._pipes.send("cancelled", None)

    def _send_items(self, items: Generator[Any]) -> None:
        with contextlib.closing(items):
            for item in items:
                self._pipes.send("item", item)
                if self._is_cancelled:
                    return

    def _notify(self, value: Any) -> None:
        self._pipes.send("note", value)
        if not self._inbox.get():
            raise CancelledError

    def _listen(self, scratch: str | None) -> None:
        """Handle the parent's messages. When it has ended, end this process at once, whatever is being computed."""
        while message := self._pipes.receive():
            kind, value = message
            self._is_cancelled = kind == "cancel"
            if kind in ("call", "reply"):
                self._inbox.put(value)
            elif kind == "stdin" and value:
                system.write_all(self._stdin, value)
            elif kind == "stdin":
                os.close(self._stdin)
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
