"""Temporary folders that do not outlast a killed process for good: the next one on its machine removes them."""

import contextlib
import os
import shutil
import socket
import tempfile
from collections.abc import Iterator
from pathlib import Path

from everypoint.base.artifacts import locks
from everypoint.base.artifacts.folder import fingerprint_of
from everypoint.base.host import system
from everypoint.errors import ResourceError

LOCK = ".lock"


@contextlib.contextmanager
def scratch_folder() -> Iterator[Path]:
    """A new folder in TMPDIR, which is removed when the block ends. Raises ``OSError`` if it cannot be made."""
    remove_abandoned()
    folder = Path(tempfile.mkdtemp(prefix=f"{_prefix()}{os.getpid()}-"))
    with contextlib.ExitStack() as stack:
        stack.callback(shutil.rmtree, folder, ignore_errors=True)
        if (lock := locks.take(folder / LOCK)) is not None:
            stack.callback(os.close, lock)
        yield folder


def remove_abandoned() -> None:
    """Remove the folders of this machine's processes that have ended.

    Both signs must agree: a container may not see the process, and a file system may have no locks.
    """
    for folder in Path(tempfile.gettempdir()).glob(f"{_prefix()}*-*"):
        with contextlib.suppress(OSError, ValueError, ResourceError):  # it is another user's, or just being removed
            process = int(folder.name.removeprefix(_prefix()).partition("-")[0])
            if folder.is_symlink() or system.memory_of(process):
                continue
            if (lock := locks.take(folder / LOCK)) is not None:
                os.close(lock)
                shutil.rmtree(folder, ignore_errors=True)


def _prefix() -> str:
    return f"everypoint-{fingerprint_of(socket.gethostname())[:6]}-"
