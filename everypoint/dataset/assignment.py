"""Which shard each clip belongs to. A clip never moves, so a change costs only the shards that it touches."""

from __future__ import annotations

import collections
import functools
from collections.abc import Callable, Container, Mapping
from dataclasses import dataclass, field
from pathlib import Path

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.runs.locations import Locations
from everypoint.data.video.cache import recall
from everypoint.dataset.layout import ASSIGNMENT

Clips = dict[str, tuple[int, str]]


@dataclass(frozen=True)
class _Record:
    """The content of the file, with paths as :class:`Locations` stores them."""

    size: int
    clips: Clips
    removed: Clips = field(default_factory=dict)
    origin: str = ""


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
        locations = Locations(results / ASSIGNMENT, record.origin)
        if not record.origin:
            locations = Locations.inferred(results / ASSIGNMENT, [path for _, path in record.clips.values()])

        def found(stored: str) -> str:
            location = locations.find(stored)
            return location.original or location.path

        return cls(record.size, _with_paths(record.clips, found), _with_paths(record.removed, found))

    def save(self, results: Path) -> None:
        """Write it into the folder of results."""
        locations = Locations(results / ASSIGNMENT)
        clips, removed = _with_paths(self.clips, locations.stored), _with_paths(self.removed, locations.stored)
        atomic.write_json(results / ASSIGNMENT, vars(_Record(self.size, clips, removed, locations.origin)))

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
