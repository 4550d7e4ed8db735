"""The record of what is current in a folder of results: for each video and preset, the jobs that a run last planned.

A run replaces the entries of its own videos and presets. Those that it leaves out keep theirs.
"""

import os
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NamedTuple

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.read_errors import unless_damaged
from everypoint.base.artifacts.runs.key import KEY_FILE, load_key

FILE = ".plan.json"


class PlannedJob(NamedTuple):
    """The result of one job. Its paths are relative to the folder of its video."""

    digest: str  # of its key
    folder: str  # with the key
    shown: str  # the folder from which the report takes it; empty if only other jobs read it
    files: list[str]  # that the finished result must have

    def is_finished(self, video: Path) -> bool:
        """Whether the job has made its result."""
        return self._is_in(f"{video}/{self.folder}")

    def is_published(self, video: Path) -> bool:
        """Whether that result is where the report takes it from."""
        return bool(self.shown) and self._is_in(f"{video}/{self.shown}")

    def _is_in(self, folder: str) -> bool:
        key = load_key(f"{folder}/{KEY_FILE}")
        has_key = key is not None and bool(key.files) and key.digest == self.digest
        return has_key and all(os.path.exists(f"{folder}/{name}") for name in self.files)


type Jobs = dict[str, PlannedJob]  # by the names of their logs


@dataclass
class PlanRecord:
    """The jobs by video or shot, and by preset. ``last`` has the presets of the last run, by video or shot."""

    videos: dict[str, dict[str, Jobs]] = field(default_factory=dict)
    last: dict[str, list[str]] = field(default_factory=dict)

    @classmethod
    def load(cls, results: Path) -> PlanRecord:
        """That of a folder of results; empty if it is missing or damaged, as in the results of earlier releases."""
        try:
            stored = unless_damaged(atomic.read_json, results / FILE) or {}
            videos = {
                video: {preset: _jobs(jobs) for preset, jobs in presets.items()}
                for video, presets in stored["videos"].items()
            }
            return cls(videos, dict(stored["last"]))
        except TypeError, KeyError, AttributeError, ValueError:
            return cls()

    def save(self, results: Path) -> None:
        """Write it into the folder of results."""
        atomic.write_json(results / FILE, {"videos": self.videos, "last": self.last})

    def jobs_of(self, video: str) -> Iterator[PlannedJob]:
        """The jobs of all presets of a video."""
        return (job for jobs in self.videos.get(video, {}).values() for job in jobs.values())

    def wants(self, video: str, digest: str) -> bool:
        """Whether any preset of a video needs the result with this key, or another part of it."""
        return any(job.digest.partition("-")[0] == digest.partition("-")[0] for job in self.jobs_of(video))


def _jobs(stored: Mapping[str, list[Any]]) -> Jobs:
    return {log: PlannedJob(*values) for log, values in stored.items()}
