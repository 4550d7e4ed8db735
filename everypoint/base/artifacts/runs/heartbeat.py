"""Notice a second holder of a lock. On some Lustre, GPFS and NFS mounts, every node gets the same lock.

Each holder keeps touching an empty file ``LOCK.PID@HOST``, and only then looks for those of others. So of two that
start together, at least one sees the other.
"""

import contextlib
import glob
import logging
import os
import re
import socket
import threading
import time
from collections.abc import Iterator
from pathlib import Path

from everypoint.base.host import system

RUN_LOCK = ".everypoint.lock"  # in a folder of results
BEAT = 5.0  # s between two touches
SILENCE = 60  # s without a touch after which a holder counts as dead

logger = logging.getLogger(__name__)


@contextlib.contextmanager
def beating(lock: Path) -> Iterator[str | None]:
    """Keep touching a heartbeat file within the block. Yields the name of another living holder, or None."""
    lock, host = lock.absolute(), _host()  # the working directory may change
    own, ended = lock.with_name(f"{lock.name}.{os.getpid()}@{host}"), threading.Event()

    def beat() -> None:
        while not ended.wait(BEAT):
            _touch(own)

    _touch(own)
    now = _touched(own) or time.time()  # by the file system's clock, which may differ from this node's
    thread = threading.Thread(target=beat, name="heartbeat", daemon=True)
    thread.start()
    try:
        yield next(filter(None, (_living(path, now) for path in _heartbeat_files(lock) if path != own)), None)
    finally:
        ended.set()
        thread.join()
        _remove(own)


def wait_for_silence(lock: Path) -> None:
    """Wait until the present holders of a lock have ended or died, without writing a heartbeat."""
    for path in _heartbeat_files(lock):
        while (last := _touched(path)) is not None and _beats(path, last, SILENCE):
            pass


def lock_path(log: Path) -> Path:
    """The lock of the job with this log."""
    return log.with_name(f".{log.stem}.lock")


def last_beats(lock: Path, grace: float = BEAT + 2) -> dict[str, float]:
    """When each living holder of a lock, on any host, last touched its file. This neither waits nor writes.

    One whose process is not found on this host still counts for ``grace`` seconds, since a container may hide it.
    """
    found = {}
    for path in _heartbeat_files(lock):
        if (holder := _holder(path)) and (last := _touched(path)):
            name, is_gone = holder
            if time.time() - last < (grace if is_gone else SILENCE):
                found[name] = last
    return found


def _host() -> str:
    return re.sub(r"[^\w.-]", "_", socket.gethostname())


def _holder(path: Path) -> tuple[str, bool] | None:
    """The name of a heartbeat file's process, and whether that was on this host and has ended."""
    if not (named := re.fullmatch(r".*\.(\d+)@(.+)", path.name)):
        return None
    return f"process {named[1]} on {named[2]}", named[2] == _host() and not system.memory_of(int(named[1]))


def _heartbeat_files(lock: Path) -> list[Path]:
    return list(lock.parent.glob(f"{glob.escape(lock.name)}.*@*"))


def _living(path: Path, now: float) -> str | None:
    """The name of a file's holder if it touches the file again."""
    holder, last = _holder(path), _touched(path)
    if holder is None or last is None:
        return None
    name, is_gone = holder
    seconds = 0 if is_gone else min(round(last + SILENCE - now), SILENCE)
    if seconds > 0:
        logger.warning("Waiting up to %d s to see whether %s still uses %s.", seconds, name, path.parent)
    return name if _beats(path, last, seconds) else None


def _beats(path: Path, last: float, seconds: int) -> bool:
    """Whether a file is touched again within so many seconds. If not, it is removed."""
    for _ in range(seconds):
        time.sleep(1)
        if (touched := _touched(path)) != last:
            return touched is not None
    _remove(path)
    return False


def _touched(path: Path) -> float | None:
    """When a file was last touched; None if it is gone. NFS refreshes that time only for a file that is opened."""
    try:
        with open(path, "rb", opener=system.shared) as file:
            return os.fstat(file.fileno()).st_mtime
    except FileNotFoundError:
        return None
    except PermissionError:  # another user's
        return path.stat().st_mtime


def _touch(path: Path) -> None:
    with contextlib.suppress(OSError):  # the run itself explains a full or read-only disk
        path.touch()


def _remove(path: Path) -> None:
    with contextlib.suppress(OSError):
        path.unlink()
