"""Which shard each clip belongs to. A clip never moves, so a change costs only the shards that it touches."""

import collections
import functools
import os
from collections.abc import Callable, Container, Mapping
from dataclasses import dataclass, field
from pathlib import Path

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.runs.locations import Locations
from everypoint.data.video.cache import recall
from everypoint.dataset.layout import ASSIGNMENT
from everypoint.dataset.public_paths import public_path

PLACES = ".places.json"  # names folders of the author, so it is no part of the data set

Clips = dict[str, tuple[int, str]]


@dataclass(frozen=True)
class _Record:
    """The content of the file, with the public paths of sources. Earlier releases had all of ``_Places`` here."""

    size: int
    clips: Clips
    removed: Clips = field(default_factory=dict)
    origin: str = ""


@dataclass(frozen=True)
class _Places:
    """The content of the hidden file: the origin of :class:`Locations`, and the paths that are not public, by clip."""

    origin: str = ""
    paths: dict[str, str] = field(default_factory=dict)


@dataclass(frozen=True)
class Assignment:
    """The size of shards with which it was made, and the shard and the source's absolute path of each clip by name."""

    size: int
    clips: Clips
    removed: Clips = field(default_factory=dict)  # whose tracks may have been set aside there

    @classmethod
    def load(cls, results: Path) -> Assignment:
        """That of the last run; an empty one if its file is missing or damaged."""
        record = recall(results / ASSIGNMENT, _Record) or _Record(0, {})
        places = _Places(record.origin) if record.origin else recall(results / PLACES, _Places) or _Places()
        locations = Locations(results / ASSIGNMENT, places.origin)
        if not places.origin and (absolute := [path for _, path in record.clips.values() if os.path.isabs(path)]):
            locations = Locations.inferred(results / ASSIGNMENT, absolute)

        def found(stored: str) -> str:
            location = locations.find(stored)
            return location.original or location.path

        def located(clips: Clips) -> Clips:
            stored = {name: (shard, places.paths.get(name, path)) for name, (shard, path) in clips.items()}
            return _with_paths(stored, found)

        return cls(record.size, located(record.clips), located(record.removed))

    def save(self, results: Path) -> None:
        """Write it into the folder of results."""
        locations = Locations(results / ASSIGNMENT)
        every = self.removed | self.clips
        public, stored = _with_paths(every, lambda of: public_path(of, results)), _with_paths(every, locations.stored)
        hidden = {name: path for name, (_, path) in stored.items() if path != public[name][1]}
        atomic.write_json(results / PLACES, vars(_Places(locations.origin, hidden)))
        clips, removed = ({name: public[name] for name in names} for names in (self.clips, self.removed))
        atomic.write_json(results / ASSIGNMENT, {"size": self.size, "clips": clips, "removed": removed})

    def updated(self, sources: Mapping[str, str], size: int, started: Container[int]) -> Assignment:
        """The assignment of these clips. New ones fill up the last shard and then open further ones.

        If the size has changed, the shards that have not ``started`` are divided again.
        """
        known = self.removed | self.clips
        kept = {
            name: shard
            for name, (shard, _) in known.items()
            if name in sources and (size == self.size or shard in started or name in self.removed)
        }
        counts = collections.Counter(kept.values())
        last, clips = max(counts, default=0), {}
        for name, source in sources.items():
            if name not in kept:
                last += counts[last] >= size
                counts[last] += 1
            clips[name] = kept.get(name, last), source
        return Assignment(size, clips, {name: place for name, place in known.items() if name not in clips})


def _with_paths(clips: Clips, convert: Callable[[str], str]) -> Clips:
    convert = functools.cache(convert)  # the clips of a container share their path
    return {name: (shard, convert(path)) for name, (shard, path) in clips.items()}
