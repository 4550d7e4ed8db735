"""The first use of the compiled loops: one notice, and a second process that compiles half of them meanwhile."""

import atexit
import contextlib
import functools
import logging
import os
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

from everypoint.base.host.system import processors

NOTICE = "First use on this kind of processor: compiling the inner loops, which takes up to half a minute."
FIRST, LATER = (
    "everypoint.correspondences.flow.",
    "everypoint.trackers.alignment.",
)  # trackers align templates after they have computed flows
HELPER = "everypoint.trackers.alignment.precompile"
PATIENCE_SECONDS = 120

logger = logging.getLogger(__name__)
listeners: list[Callable[[str], None]] = []  # get the notice
_helpers: dict[int, subprocess.Popen[bytes]] = {}  # by the process that started them, since a fork inherits this


def begin_compiling(module: str, cache: str) -> None:
    """Announce that a module's loops are being compiled, and start a process that compiles the later ones."""
    _announce()
    is_python = Path(sys.executable or "").name.startswith("python")  # not a program that embeds it
    may_help = is_python and processors() > 1 and os.access(cache, os.W_OK)
    if may_help and module.startswith(FIRST) and os.getpid() not in _helpers:
        with contextlib.suppress(OSError):
            _start_helper()


def wait_for_helper(module: str) -> None:
    """Wait for the helper process if it compiles this module's loops."""
    if module.startswith(LATER) and (helper := _helpers.get(os.getpid())):
        with contextlib.suppress(subprocess.TimeoutExpired):
            helper.wait(PATIENCE_SECONDS)


@functools.cache
def _announce() -> None:
    logger.info(NOTICE)
    for listener in listeners:
        listener(NOTICE)
    if sys.stderr and sys.stderr.isatty():
        sys.stderr.write(NOTICE + "\n")


def _start_helper() -> None:
    quiet = subprocess.DEVNULL
    helper = subprocess.Popen([sys.executable, "-P", "-m", HELPER], stdin=quiet, stdout=quiet, stderr=quiet)
    _helpers[os.getpid()] = helper
    atexit.register(_stop_helper)


def _stop_helper() -> None:
    if helper := _helpers.get(os.getpid()):
        helper.kill()
        helper.wait()
