"""Identify a user's files by their content: other content is always noticed, a touch or a copy never matters.

Files are read whole. Their digest is remembered until the size, a time or the inode of one of them changes.
"""

from __future__ import annotations

import contextlib
import functools
import hashlib
import os
import time
from collections.abc import Callable, Collection, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from stat import S_ISREG
from typing import NamedTuple

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.folder import sha256_of
from everypoint.base.artifacts.read_errors import is_transient, retried
from everypoint.base.host import system
from everypoint.data.video.cache import AT_ONCE
from everypoint.errors import ResourceError

CACHE = "contents.txt"  # a line per video or file: digests of its paths, of their stamps, and of its content
YOUNG = 3.0  # s; two writes within one clock tick of a file system (2 s at most, on FAT) have the same time


class _File(NamedTuple):
    path: Path
    name: str  # in its folder; empty for a file that was named itself
    status: os.stat_result

    @property
    def stamp(self) -> list[int]:
        """What differs after nearly every change. A copy keeps the time of modification, but not that of the inode."""
        return [self.status.st_size, self.status.st_mtime_ns, self.status.st_ctime_ns, self.status.st_ino]


class _Cache:
    """The digests that this process knows. With a file, it starts with those of earlier ones and appends its own."""

    def __init__(self, file: Path | None) -> None:
        self._file, lines = file, []
        with contextlib.suppress(OSError):
            lines = file.read_text("ascii", "replace").splitlines() if file else []
        rows = (line.split() for line in lines if line.endswith("."))  # a killed process may leave half a line
        self._known = {row[0]: (row[1], row[2]) for row in rows if len(row) == 4}
        if file and len(lines) > 2 * len(self._known) + 100:
            with contextlib.suppress(ResourceError):
                atomic.write_text(file, "".join(map(self._line, self._known)))

    def _line(self, name: str) -> str:
        return f"{name} {' '.join(self._known[name])} .\n"

    def digest(self, name: str, files: Sequence[_File], read: Callable[[], tuple[str, bool]]) -> str:
        """The remembered digest of some files, or that of ``read``, which also tells whether all were readable."""
        name, stamp = _digest(name)[:24], _digest(repr([(file.name, file.stamp) for file in files]))[:24]
        if (known := self._known.get(name)) and known[0] == stamp:
            return known[1]
        started = time.time()
        digest, is_complete = read()
        if is_complete and all(abs(started - file.status.st_mtime) > YOUNG for file in files):
            self._known[name] = stamp, digest
            if self._file:
                with contextlib.suppress(OSError):  # the files are then read again next time
                    self._file.parent.mkdir(parents=True, exist_ok=True)
                    with open(self._file, "a", encoding="ascii") as cache:
                        cache.write(self._line(name))
        return digest


_cache_in = functools.lru_cache(8)(_Cache)


def _cache(folder: Path | None) -> _Cache:
    return _cache_in(folder and folder.absolute() / CACHE)


@retried
def content_of(paths: Sequence[Path], cache_folder: Path | None = None, skipped: Collection[str] = ()) -> str:
    """16 hex digits for the contents of files, and for the names and contents of all files in folders.

    Files that are no ordinary ones, such as pipes, are left out. What cannot be read counts by its size; the job that
    needs it explains the error. The files with the ``skipped`` names in the first folder are left out too.
    """
    files = [file for n, path in enumerate(paths) for file in _files(path) if n or file.name not in skipped]
    name = "\0".join([*map(os.path.abspath, paths), *["selected"] * bool(skipped)])
    return _cache(cache_folder).digest(name, files, lambda: _content(files))


def cached_sha256(path: Path, cache_folder: Path | None) -> str:
    """The SHA-256 of a file; empty if it cannot be read."""
    name = f"sha256 {os.path.abspath(path)}"
    return _cache(cache_folder).digest(name, _files(path), lambda: (digest := _hash(path), bool(digest)))


def _content(files: Sequence[_File]) -> tuple[str, bool]:
    paths = [file.path for file in files]
    if len(paths) > 1:
        with ThreadPoolExecutor(max_workers=AT_ONCE) as pool:
            hashes = list(pool.map(_hash, paths))
    else:
        hashes = list(map(_hash, paths))
    parts = [(file.name, file.status.st_size, value) for file, value in zip(files, hashes, strict=True)]
    return _digest(repr(parts))[:16], all(hashes)


def _digest(text: str) -> str:
    return hashlib.sha256(text.encode(errors="surrogateescape")).hexdigest()


def _files(path: Path) -> list[_File]:
    """The ordinary files in a folder by name, without hidden ones, or the file itself."""
    found = []
    for item, name in [(item, item.name) for item in sorted(path.iterdir())] if path.is_dir() else [(path, "")]:
        if name.startswith(".") or system.is_litter(name):
            continue
        try:
            found.append(_File(item, name, item.stat()))
        except OSError as error:  # a link that leads nowhere
            if is_transient(error):
                raise
    return [file for file in found if S_ISREG(file.status.st_mode)]


def _hash(path: Path) -> str:
    try:
        return sha256_of(path)
    except OSError as error:
        if is_transient(error):
            raise
        return ""
