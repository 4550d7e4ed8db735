"""Remembers the files beside videos that Save has deleted, to tell them from files that were not copied along."""

import contextlib
import os
from pathlib import Path

from everypoint.base.artifacts import atomic
from everypoint.data.assets.cache import cache_folder
from everypoint.errors import ResourceError
from everypoint.interfaces.viewer.kept import digest_of


def is_missing(path: Path) -> bool:
    """Whether a file is absent although no Save has deleted it."""
    return not path.exists() and not _record_of(path).exists()


def note_saved(path: Path) -> None:
    """Record whether a Save has left this file absent."""
    with contextlib.suppress(ResourceError, OSError):  # the page then offers the last run's items again
        if path.exists():
            _record_of(path).unlink(missing_ok=True)
        else:
            atomic.write_text(_record_of(path), "")


def _record_of(path: Path) -> Path:
    return cache_folder() / "view" / "deleted" / digest_of([os.path.realpath(path)])
