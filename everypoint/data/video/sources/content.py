"""Identify a user's files by their content: other content is always noticed, a touch or a copy never matters.

Large files are identified by their size and 64 evenly spaced pieces, because planning cannot read terabytes of video.
What was read is remembered until the size or a time of a file changes.
"""

from __future__ import annotations

import hashlib
import os
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from stat import S_ISREG
from typing import NamedTuple

from pydantic import BaseModel

from everypoint.base.artifacts.read_errors import is_transient, retried
from everypoint.base.host import system
from everypoint.data.video.cache import AT_ONCE, recall, remember

CACHE = "content"  # folder with one small file per video
PIECES, PIECE = 64, 1 << 16  # files of up to 4 MB are read whole
YOUNG = 3.0  # s; two writes within one clock tick of a file system (2 s at most, on FAT) have the same time


class _File(NamedTuple):
    path: Path
    name: str  # in its folder; empty for a file that was named itself
    status: os.stat_result

    @property
    def stamp(self) -> list[int]:
        """What differs after nearly every change. A copy keeps the time of modification, but not that of the inode."""
        return [self.status.st_size, self.status.st_mtime_ns, self.status.st_ctime_ns, self.status.st_ino]


class _Record(BaseModel):
    """What is remembered of a video."""

    stamp: str
    content: str


@retried
def content_of(paths: Sequence[Path], cache_folder: Path | None = None) -> str:
    """16 hex digits for the contents of files, and for the names and contents of all files in folders.

    Files that are no ordinary ones, such as pipes, are left out. What cannot be read counts by its size; the job that
    needs it explains the error.
    """
    files = [file for path in paths for file in _files(path)]
    stamp = _digest(repr([(file.name, file.stamp) for file in files]))
    key = _digest("\0".join(map(str, paths)))[:32]
    cache = cache_folder and cache_folder / CACHE / f"{key}.json"
    known = cache and recall(cache, _Record)
    if known and known.stamp == stamp:
        return known.content
    with ThreadPoolExecutor(max_workers=AT_ONCE) as pool:
        hashes = list(pool.map(_hash, files))
    parts = [(file.name, file.status.st_size, value) for file, value in zip(files, hashes, strict=True)]
    content = _digest(repr(parts))[:16]
    now = time.time()
    if cache and all(hashes) and all(abs(now - file.status.st_mtime) > YOUNG for file in files):
        remember(cache, {"stamp": stamp, "content": content}, "the contents of videos are")
    return content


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


def _hash(file: _File) -> str:
    """Hex sha256 of a file, or of pieces of a large one; empty if it cannot be read."""
    digest, size = hashlib.sha256(), file.status.st_size
    starts = range(0, size, PIECE)
    if len(starts) > PIECES:
        starts = [(size - PIECE) * piece // (PIECES - 1) for piece in range(PIECES)]
    try:
        with open(file.path, "rb") as data:
            for start in starts:
                data.seek(start)
                digest.update(data.read(PIECE))
    except OSError as error:
        if is_transient(error):
            raise
        return ""
    return digest.hexdigest()
