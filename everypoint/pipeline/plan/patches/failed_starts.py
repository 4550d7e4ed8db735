"""Explains a job that ends before it has opened its log, such as one whose Python or container cannot start.

Such a job writes only to stderr, which Snakemake shares with all other jobs. So each of ours gets a pipe instead.
"""

import contextlib
import os
import re
import signal
import subprocess
import sys
import threading
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any

from snakemake.exceptions import WorkflowError

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.runs.result import record_path
from everypoint.errors import EXIT_INTERRUPTED, EXIT_TRY_AGAIN, ResourceError
from everypoint.pipeline.plan.cluster.messages import WAS_STOPPED, one_line, with_start_cure

MAX_BYTES = 20_000  # of the end of the output
DRAIN_SECONDS = 1  # to wait for the end of the output; a child of the job may keep the pipe open
STOPPED = (EXIT_INTERRUPTED, EXIT_TRY_AGAIN, -signal.SIGINT, -signal.SIGTERM)  # exit codes that are no failure
LAST_LINES = 3  # in the summary
STACK_LINE = re.compile(r"\s|$|Traceback |Current thread |Python runtime state")

_thread = threading.local()  # Snakemake starts each job from its own thread


def job_stderr() -> int | None:
    """The descriptor to which the job of this thread writes its errors; None if it is not one of ours."""
    return getattr(_thread, "stderr", None)


def redirect_shell_errors() -> None:
    """Let Snakemake's ``shell`` use :func:`job_stderr`, so that it covers conda's and Apptainer's messages too."""

    def start(*arguments: Any, **options: Any) -> subprocess.Popen[Any]:
        options.setdefault("stderr", job_stderr())
        return subprocess.Popen(*arguments, **options)

    vars(sys.modules["snakemake.shell"])["sp"] = SimpleNamespace(**vars(subprocess) | {"Popen": start})


@contextlib.contextmanager
def explaining_failed_start(rule: str, log: Path) -> Iterator[None]:
    """If the job of this block fails without a log, write its output there, and record the cause for the summary."""
    output = bytearray()
    try:
        with _copying_stderr(output):
            yield
    except subprocess.CalledProcessError as error:
        if error.returncode in STOPPED:
            raise WorkflowError(f"{rule} {WAS_STOPPED} (exit code {error.returncode}).") from None
        if not log.exists():  # Snakemake has removed that of an earlier try
            cause = _cause(output.decode(errors="replace"), error.returncode)
            record = {"rule": rule, "sentence": f"it could not start: {cause}.", "log": str(log)}
            with contextlib.suppress(ResourceError):
                atomic.write_bytes(log, bytes(output))
                atomic.write_json(record_path(log), record)
        raise WorkflowError(f"{rule} ended with exit code {error.returncode}.") from None  # shown without a stack


def _cause(output: str, code: int) -> str:
    """The last lines of the output without Python's stacks, and the cure if one is known."""
    if lines := [line for line in output.splitlines() if not STACK_LINE.match(line)]:
        return with_start_cure(one_line("\n".join(lines[-LAST_LINES:])), output)
    return f"it printed nothing, and ended with {f'signal {-code}' if code < 0 else f'exit code {code}'}"


@contextlib.contextmanager
def _copying_stderr(output: bytearray) -> Iterator[None]:
    """Pass what is written to :func:`job_stderr` on to our own stderr, and keep its end in ``output``."""
    reading, _thread.stderr = os.pipe()

    def copy() -> None:
        while data := os.read(reading, MAX_BYTES):
            output[:] = (output + data)[-MAX_BYTES:]
            with contextlib.suppress(OSError):  # a full disk or a closed terminal must not block the job
                os.write(2, data)
        os.close(reading)

    (copier := threading.Thread(target=copy, daemon=True)).start()
    try:
        yield
    finally:
        os.close(_thread.stderr)
        del _thread.stderr
        copier.join(DRAIN_SECONDS)
