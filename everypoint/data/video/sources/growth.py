"""Tells a recording that a camera or a copy still appends to from one that has been replaced."""

import contextlib
import hashlib
import json
import os
import time
from collections.abc import Sequence
from pathlib import Path

from everypoint.data.video.paths import bytes_of, listed
from everypoint.errors import InputError

RECENT_SECONDS = 600  # since its last change, during which a source may still grow
END_BYTES = 1 << 16  # that are compared at both ends of a file


def snapshot_of(paths: Sequence[Path]) -> str:
    """Text that describes files and folders for :func:`has_only_grown`; empty if none has changed recently."""
    with contextlib.suppress(OSError, InputError):
        if any(time.time() - path.stat().st_mtime < RECENT_SECONDS for path in paths):
            return json.dumps([(extent, _digest(path, extent)) for path in paths for extent in [_extent(path)]])
    return ""


def has_only_grown(paths: Sequence[Path], snapshot: str) -> bool:
    """Whether files have got further bytes, or folders further files, and still contain what they did."""
    with contextlib.suppress(OSError, InputError):
        earlier = list(zip(paths, json.loads(snapshot or "[]"), strict=False))
        is_longer = any(_extent(path) > extent for path, (extent, _) in earlier)
        return is_longer and all(_digest(path, extent) == digest for path, (extent, digest) in earlier)
    return False


def _extent(path: Path) -> int:
    """The size of a file, or the time of the newest file in a folder."""
    if path.is_dir():
        return max((item.stat().st_mtime_ns for item in listed(path)), default=0)
    return os.path.getsize(path)


def _digest(path: Path, extent: int) -> str:
    """A digest of what a file or folder contained at this extent. The newest file may have been incomplete."""
    if path.is_dir():
        older = [(item.name, item.stat().st_size) for item in listed(path) if item.stat().st_mtime_ns < extent]
        return hashlib.sha256(ascii(sorted(older)).encode()).hexdigest()
    count = min(extent, END_BYTES)
    return hashlib.sha256(bytes_of(path, count) + bytes_of(path, count, extent - count)).hexdigest()
