"""``sources.json`` in a folder of results: which video each of its folders was made from."""

import os
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.runs.locations import Locations
from everypoint.data.video.cache import recall

SOURCES = "sources.json"
JOINED = "\0"  # between the paths of a recording, so that none of its files alone inherits its name

Stored = dict[str, tuple[str, str, str]]  # by name: the path, a digest of the content, and the path without links


class RecordedSource(NamedTuple):
    """A video that results were made from. Its paths are absolute, and lead to where it is now."""

    path: str
    content: str  # a digest
    place: str  # the path without symbolic links
    original: str = ""  # if a copy of a project lacks the video: that of the original project, which is only to be read

    @classmethod
    def of(cls, files: Sequence[str | Path], content: str) -> RecordedSource:
        """The source that consists of these files."""
        return cls(JOINED.join(map(os.path.abspath, files)), content, JOINED.join(map(os.path.realpath, files)))

    @property
    def readable(self) -> str:
        """The path from which its frames are read; of a recording, that of the first file."""
        return self.original or self.path.partition(JOINED)[0]


@dataclass(frozen=True)
class _Record:
    """The content of the file."""

    origin: str
    videos: Stored


def read_sources(results: Path) -> dict[str, RecordedSource]:
    """The videos that a folder of results was made from, by name; empty if the file is missing or damaged."""
    if record := recall(results / SOURCES, _Record):
        videos, locations = record.videos, Locations(results / SOURCES, record.origin)
    else:
        videos = recall(results / SOURCES, Stored) or {}
        locations = Locations.inferred(results / SOURCES, [path.partition(JOINED)[0] for path, _, _ in videos.values()])
    return {name: _found(locations, *stored) for name, stored in videos.items()}


def left_behind(results: Path) -> set[str]:
    """The names of the videos that are read at their former place, because the results were moved without them."""
    record = recall(results / SOURCES, _Record)
    if record is None or os.path.realpath(record.origin) == os.path.realpath(results):
        return set()
    locations = Locations(results / SOURCES, record.origin)
    firsts = {name: path.partition(JOINED)[0] for name, (path, _, _) in record.videos.items()}
    return {name for name, path in firsts.items() if locations.find(path).path != os.path.abspath(results / path)}


def _found(locations: Locations, path: str, content: str, place: str) -> RecordedSource:
    files = [locations.find(file) for file in path.split(JOINED)]
    places = (found.original or found.path for found in map(locations.find, place.split(JOINED)))
    return RecordedSource(JOINED.join(file.path for file in files), content, JOINED.join(places), files[0].original)


def write_sources(results: Path, sources: Mapping[str, RecordedSource]) -> None:
    """Record these videos, unless the file already does."""
    locations = Locations(results / SOURCES)

    def stored(paths: str) -> str:
        return JOINED.join(map(locations.stored, paths.split(JOINED)))

    videos = {name: (stored(source.path), source.content, stored(source.place)) for name, source in sources.items()}
    if (record := _Record(locations.origin, videos)) != recall(results / SOURCES, _Record):
        atomic.write_json(results / SOURCES, vars(record))
