"""Locks that end with their process, however it ends: the operating system's, on files."""

from __future__ import annotations

import contextlib
import errno
import os
import time

from filelock import lock_descriptor

from everypoint.base.artifacts.read_errors import retried
from everypoint.base.host import system
from everypoint.errors import ResourceError

POLL = 0.05  # s between two tries
# How file systems without locks answer; 524 is ENOTSUPP, which some drivers of Linux pass on.
UNSUPPORTED = {errno.ENOSYS, errno.ENOLCK, errno.ENOTSUP, errno.EOPNOTSUPP, errno.EINVAL, 524}


@retried  # on NFS, a file that its holder has just removed gives ESTALE
def take(path: str | os.PathLike[str]) -> int | None:
    """The open, locked file; None while another process holds it. It is free again when it is closed.

    On a file system without locks everybody gets one; :mod:`.runs.heartbeat` notices a second holder.
    Any other failure to lock raises :class:`ResourceError`. A holder may :func:`remove` its file.
    """
    while True:
        file = system.patiently(os.open, path, os.O_RDWR | os.O_CREAT, 0o666)
        try:
            if not lock_descriptor(file, blocking=False):
                os.close(file)
                return None
        except OSError as error:
            if error.errno in UNSUPPORTED:
                return file
            os.close(file)
            raise ResourceError(f"{path} cannot be locked", str(error), "check its file system") from error
        with contextlib.suppress(OSError):
            if os.path.samestat(os.stat(path), os.fstat(file)):
                return file
        os.close(file)  # its holder had removed it before it let go: nobody else would see this lock


def wait_for(path: str | os.PathLike[str]) -> int:
    """The same, as soon as no other process holds it."""
    while (file := take(path)) is None:
        time.sleep(POLL)
    return file


def remove(path: str | os.PathLike[str], file: int) -> None:
    """Free a lock and remove its file, so that no two processes can hold it afterwards."""
    if system.WINDOWS:  # it removes no open file, so neither one that the next holder has opened
        os.close(file)
    with contextlib.suppress(FileNotFoundError, PermissionError):
        os.unlink(path)
    if not system.WINDOWS:
        os.close(file)
