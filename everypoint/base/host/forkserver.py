"""Starts Python scripts as forks of one process, which imports their libraries once. For Linux.

A script still has its own process, environment and exit code. The server computes nothing and has one thread, so a
fork inherits no locks. Between the server and each script, a small process waits for it and reports how it ended.

The fork server of ``multiprocessing`` would import Snakemake's main script in every job, and reports neither a job's
time nor its memory.
"""

import atexit
import contextlib
import gc
import importlib
import json
import os
import runpy
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from everypoint.base.host import system

THREADS = tuple(f"{library}_NUM_THREADS" for library in ("OMP", "GOTO", "OPENBLAS", "MKL", "NUMEXPR"))


class Ended(NamedTuple):
    """How a script has ended."""

    code: int  # -N after signal N
    seconds: float = 0.0  # of processor time, with its children
    megabytes: float = 0.0  # the peak of its largest process


class ForkServer:
    """The caller's side, for any number of threads. The server starts with the first script, and again if it dies.

    ``variables`` are added to the server's environment, for libraries that read them when they are loaded.
    """

    def __init__(self, variables: Mapping[str, str] | None = None) -> None:
        self._variables = dict(variables or {})
        self._lock, self._open = threading.Lock(), contextlib.ExitStack()
        self._process: subprocess.Popen[bytes] | None = None

    def run(
        self,
        script: Sequence[str],
        modules: Sequence[str],
        environment: Mapping[str, str],
        watching: Callable[[int], contextlib.AbstractContextManager[Any]] = contextlib.nullcontext,
        stderr: int | None = None,
    ) -> Ended:
        """Run a script, which its arguments follow, with ``modules`` imported, within ``watching(its process id)``.

        ``stderr`` is the file descriptor for its errors, by default the caller's.
        """
        call = [script, modules, dict(environment), os.getcwd(), time.monotonic()]
        with (
            contextlib.suppress(ConnectionError, StopIteration),
            self._connect(stderr or 2) as own,
            own.makefile("rb") as lines,
        ):
            own.sendall(json.dumps(call).encode() + b"\n")
            with watching(int(next(lines))):
                own.sendall(b"\n")  # the script has waited for this
                return Ended(*json.loads(next(lines)))
        return Ended(-system.KILLED)

    def close(self) -> None:
        """End the server, after its scripts. Their processor time then counts as that of this process's children."""
        self._open.close()

    def _connect(self, stderr: int) -> socket.socket:
        with self._lock:
            if self._process is None or self._process.poll() is not None:
                self._control, other = socket.socketpair()
                names = os.environ | self._variables | dict.fromkeys(THREADS, "1") | {"PYTHONSAFEPATH": "1"}
                with other:
                    process = subprocess.Popen([sys.executable, "-m", __name__], stdin=other.fileno(), env=names)
                self._process = self._open.enter_context(process)
                self._open.enter_context(self._control)
            own, other = socket.socketpair()
            with other:
                socket.send_fds(self._control, [b"\n"], [other.fileno(), stderr])
        return own


def _serve() -> list[str] | None:
    """Answer the calls that arrive on stdin. Returns the script in its own process, and None in the server's."""
    control, waiting = socket.socket(fileno=os.dup(0)), set[int]()
    with open(os.devnull) as nothing:
        os.dup2(nothing.fileno(), 0)
    stops = [number for number in {*system.STOPS, *system.SAVES} if signal.getsignal(number) != signal.SIG_IGN]
    arrived: dict[int, float] = {}  # when each signal last came; it also ends scripts that are still to be forked
    with control, system.handling(stops, lambda number, _: arrived.update({number: time.monotonic()})):
        while files := socket.recv_fds(control, 1, 2)[1]:
            with socket.socket(fileno=files[0]) as caller, caller.makefile("rb") as lines, _closing(files[1]):
                if not (call := lines.readline()).endswith(b"\n"):
                    continue
                script, modules, environment, folder, called = json.loads(call)
                _import(modules)
                if child := system.fork():
                    waiting = {pid for pid in (*waiting, child) if not os.waitpid(pid, os.WNOHANG)[0]}
                    continue
                control.close()
                if child := system.fork():
                    _report(child, caller)
                with contextlib.suppress(ConnectionError):
                    caller.sendall(b"%d\n" % os.getpid())
                    if lines.readline():  # else the run has been stopped during the imports
                        _adopt(environment, folder, files[1])
                        if missed := [number for number, when in arrived.items() if when > called]:
                            sys.exit(128 + missed[0])
                        return script
                return None
        for pid in waiting:
            os.waitpid(pid, 0)
    return None


@contextlib.contextmanager
def _closing(descriptor: int) -> Iterator[None]:
    try:
        yield
    finally:
        os.close(descriptor)


def _import(modules: Sequence[str]) -> None:
    gc.disable()
    for name in modules:
        with contextlib.suppress(Exception):  # a script that needs the module explains it
            importlib.import_module(name)
    gc.freeze()  # else the collector of each fork touches, and so copies, all objects
    gc.enable()


def _report(child: int, caller: socket.socket) -> None:
    """Wait for the script, tell the caller how it has ended, and end this process."""
    _, status, used = os.wait4(child, 0)
    ended = Ended(os.waitstatus_to_exitcode(status), used.ru_utime + used.ru_stime, used.ru_maxrss / 1024)
    with contextlib.suppress(ConnectionError):
        caller.sendall(json.dumps(ended).encode() + b"\n")
    os._exit(0)


def _adopt(environment: dict[str, str], folder: str, stderr: int) -> None:
    """Set the working directory, environment, stderr and thread count that a new interpreter would have."""
    os.dup2(stderr, 2)
    os.chdir(folder)
    os.environ.clear()
    os.environ.update(environment)
    tempfile.tempdir = None
    if torch := sys.modules.get("torch"):
        torch.set_num_threads(int(environment.get(THREADS[0], 1)))


def _main() -> None:
    succeeded = False

    @atexit.register  # first, so it runs last
    def skip_unloading() -> None:
        if succeeded:  # torch would take a quarter of a second
            sys.stdout.flush()
            sys.stderr.flush()
            os._exit(0)

    if script := _serve():
        sys.argv = script
        runpy.run_path(script[0], run_name="__main__")
    succeeded = True


if __name__ == "__main__":
    _main()
