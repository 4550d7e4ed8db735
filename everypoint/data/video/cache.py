"""Small JSON files in which planning remembers results between runs. They may be lost or not writable at any time."""

from __future__ import annotations

import functools
import logging
import os
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from pydantic import TypeAdapter

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.read_errors import is_transient, retried
from everypoint.errors import EverypointError

logger = logging.getLogger(__name__)

AT_ONCE = 8  # files read in parallel, which suits network file systems


@retried
def recall[T](cache: Path, kind: type[T]) -> T | None:
    """The remembered value, or None if the file is missing or does not contain a value of type ``kind``."""
    try:
        return TypeAdapter(kind).validate_json(cache.read_bytes(), strict=True)
    except (OSError, ValueError) as error:
        if is_transient(error):
            raise
        return None


def remember(cache: Path, value: Any, what: str) -> bool:
    """Write ``value`` and return whether that worked. If not, log a warning that starts with ``what``."""
    try:
        atomic.write_json(cache, value)
    except (EverypointError, OSError, UnicodeEncodeError) as error:  # file names may contain undecodable bytes
        logger.warning("%s not remembered: %s", what, error)
        return False
    return True


def stamp_of(path: Path) -> list[int]:
    """The size and the times of a file, which change with its content or permissions; empty if it is not there."""
    try:
        status = path.stat()
    except OSError:
        return []
    return [status.st_size, status.st_mtime_ns, status.st_ctime_ns]


def cached_per_file[T](size: int) -> Callable[[Callable[..., T]], Callable[..., T]]:
    """Like ``functools.lru_cache`` for a function whose first argument is a file: a changed file is read again."""

    def decorate(read: Callable[..., T]) -> Callable[..., T]:
        cached = functools.lru_cache(size)(lambda _stamp, *arguments: read(*arguments))

        @functools.wraps(read)
        def lookup(path: Path, *arguments: Any) -> T:
            return cached((os.path.abspath(path), *stamp_of(path)), path, *arguments)

        return lookup

    return decorate


def of_files[T](paths: Iterable[Path], read: Callable[[Path], T], kind: Any, cache: Path | None) -> dict[Path, T]:
    """The sizes that ``read`` finds in files, of the type ``kind``. Each is remembered until its file changes."""
    known = (cache and recall(cache, dict[str, tuple[list[int], kind]])) or {}
    stamps = {path: stamp_of(path) for path in paths}
    missing = [path for path, stamp in stamps.items() if known.get(str(path), [None])[0] != stamp]
    with ThreadPoolExecutor(AT_ONCE) as pool:
        found = pool.map(read, missing)
        known |= {str(path): (stamps[path], of) for path, of in zip(missing, found, strict=True)}
    if cache and missing:
        remember(cache, known, "the sizes of videos are")
    return {path: known[str(path)][1] for path in stamps}
