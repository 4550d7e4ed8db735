"""How results store the paths of their inputs, so that a project can be moved or copied whole.

A record stores paths relative to its folder of results, and the *origin*: where that folder was when it was written.
The origin finds the inputs that have stayed behind when the results were moved alone.
"""

import contextlib
import filecmp
import functools
import os
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

MAX_DEPTH = 3  # of a folder of results below its project, when the origin has to be inferred
MAX_SAMPLES = 16  # paths from which it is inferred


class Location(NamedTuple):
    """Where an input is now."""

    path: str  # absolute; the file may be missing
    original: str = ""  # if a copy of a project lacks the file: that of the original project, which is only to be read


class Locations:
    """Converts between the paths in a record and absolute ones.

    Args:
        record: the file in the folder of results that contains the paths.
        origin: where that folder was when the record was written. None: where it is now.
    """

    def __init__(self, record: Path, origin: str | None = None) -> None:
        self._record, self.results = record, os.path.abspath(record.parent)
        self._origin = os.path.normpath(origin or self.results)

    @classmethod
    def inferred(cls, record: Path, paths: Sequence[str]) -> Locations:
        """The locations of a record without an origin, whose paths are all absolute."""
        samples = paths[:: len(paths) // MAX_SAMPLES + 1]
        origins = (origin for path in samples for origin in _origins(Path(os.path.abspath(record)), Path(path)))
        return cls(record, next(origins, None))

    @property
    def origin(self) -> str:
        """The origin as a record stores it."""
        return self._origin.replace(os.sep, "/")

    def stored(self, path: str) -> str:
        """An absolute path as a record stores it: relative, if it shares a folder below the root with the results."""
        shared = _shared_folder(path, self._origin)
        return (os.path.relpath(path, self._origin) if shared else path).replace(os.sep, "/")

    def find(self, stored: str) -> Location:
        """Where a stored path leads now. A file that came along with the results is preferred to one that stayed.

        If the results are a copy outside the original project, a file that stayed is given only as ``original``.
        The project is the deepest folder that contained both the file and the results.
        """
        former = os.path.normpath(os.path.join(self._origin, stored))
        if self._origin == self.results or not (project := _shared_folder(former, self._origin)):
            return Location(former)
        here = os.path.normpath(os.path.join(self.results, os.path.relpath(former, self._origin)))
        if os.path.exists(here) or not os.path.exists(former):
            return Location(here)
        is_foreign = self._is_copy and not Path(self.results).is_relative_to(project)
        return Location(here, former) if is_foreign else Location(former)

    @functools.cached_property
    def _is_copy(self) -> bool:
        """Whether other results are still at the origin. A symbolic link leads to the same ones."""
        return os.path.exists(Path(self._origin, self._record.name)) and not os.path.samefile(
            self._origin, self.results
        )


def _shared_folder(first: str, second: str) -> str:
    """The deepest folder that contains two absolute paths; empty if that is the root, or if their drives differ."""
    with contextlib.suppress(ValueError):
        shared = os.path.commonpath([first, second])
        return "" if shared == os.path.dirname(shared) else shared
    return ""


def _origins(record: Path, source: Path) -> Iterator[str]:
    """The places at which the results may have been when they recorded the absolute path of a source.

    Each folder above the results may be the project now, and each folder above the source may have been it then.
    If the project now has a file at the source's place, a guess counts if the source is gone, has the same content,
    or the guessed place has a record. Without such a file, it counts only if the record there equals this one.
    """
    results = record.parent
    for project in (results, *results.parents[:MAX_DEPTH]):
        for former_project in source.parents[:-1]:
            origin = former_project / results.relative_to(project)
            here = project / source.relative_to(former_project)
            if project == results and not os.path.isfile(here):  # a folder in the results may be named as its video
                continue
            if os.path.exists(here):
                if not os.path.exists(source) or os.path.exists(origin / record.name) or _are_equal(here, source):
                    yield str(origin)
            elif _are_equal(origin / record.name, record):
                yield str(origin)


def _are_equal(first: Path, second: Path) -> bool:
    try:
        return filecmp.cmp(first, second)
    except OSError:
        return False
