"""Which shard each clip belongs to. A clip never moves, so a change costs only the shards that it touches."""

from __future__ import annotations

import collections
from collections.abc import Container, Mapping
from dataclasses import dataclass, field
from pathlib import Path

from everypoint.base.artifacts import atomic
from everypoint.data.video.cache import recall
from everypoint.pipeline.dataset.layout import ASSIGNMENT


@dataclass(frozen=True)
class Assignment:
    """The size of shards with which it was made, and the shard and source of each clip by name."""

    size: int
    clips: dict[str, tuple[int, str]]
    removed: dict[str, tuple[int, str]] = field(default_factory=dict)  # whose tracks may have been set aside there

    @classmethod
    def load(cls, results: Path) -> Assignment:
        """That of the last run; an empty one if its file is missing or damaged."""
        return recall(results / ASSIGNMENT, cls) or cls(0, {})

    def save(self, results: Path) -> None:
        """Write it into the folder of results."""
        atomic.write_json(results / ASSIGNMENT, vars(self))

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
