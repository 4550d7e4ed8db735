"""One clip with one preset: what it is tracked with, and whether its row in the table is up to date.

Planning cannot read 100,000 files, so it compares only their stamps: paths, sizes and times. If a stamp differs, the
job compares the content, and a file that was only touched or copied keeps its tracks.
"""

from __future__ import annotations

import functools
import hashlib
import os
from collections.abc import Mapping
from pathlib import Path
from typing import Any, NamedTuple

from everypoint.artifacts.folder import fingerprint_of
from everypoint.config.load import part
from everypoint.config.trackers import Preset
from everypoint.config.user import Config, VideoOptions
from everypoint.dataset.layout import FAILED, UNFINISHED
from everypoint.plan.plan import stage_module
from everypoint.plan.preset_jobs import jobs_of
from everypoint.plan.selection import Chosen
from everypoint.video.discover import Entry
from everypoint.video.paths import is_image_name, names_in


class ClipOptions(NamedTuple):
    """The options of a clip, as plain values, and a digest of all that its tracks depend on."""

    frames: dict[str, Any]
    queries: dict[str, Any]
    seed: int
    digest: str


class Task(NamedTuple):
    """A clip, its options, the user's files that it reads, and their stamp."""

    entry: Entry
    options: ClipOptions
    inputs: list[Path]
    stamp: str


class Policy(NamedTuple):
    """Which rows stay valid, besides their files and options."""

    version: str  # of the stages that this release tracks the preset with
    recompute_outdated: bool
    retry_failed: bool

    def keeps(self, row: Mapping[str, Any], task: Task) -> bool:
        """Whether a row is valid for a task, provided that the clip's files have the same content."""
        if row["status"] == UNFINISHED or (row["status"] == FAILED and self.retry_failed):
            return False
        return row["options"] == task.options.digest and (row["version"] == self.version or not self.recompute_outdated)


class TaskMaker:
    """Makes the tasks of one preset. Most clips have equal options, which are resolved once."""

    def __init__(self, config: Config, name: str, preset: Preset) -> None:
        self._config, self._preset, jobs = config, preset.depends(), jobs_of(name, preset)
        self._reading_files = [job for job in jobs if job.file is not None]
        self._options = functools.cache(self._resolved)
        stages = dict.fromkeys(("frames", "queries", *(job.stage for job in jobs)))
        version = ".".join(str(stage_module(stage).VERSION) for stage in stages)
        self.policy = Policy(version, config.recompute_outdated, config.shards.retry_failed)

    def task(self, clip: Chosen) -> Task:
        """The task of a clip."""
        entry, own = clip.entry, clip.options(self._config)
        uses = bool(entry.queries), bool(entry.annotations), bool(entry.objects or entry.drawn_objects)
        options = self._options(own.model_dump_json(exclude={"methods", "measure"}) if own else "{}", *uses)
        is_series = entry.kind == "images" and entry.path.is_file()
        mask = entry.mask if options.queries["mask"] != "ignore" else None
        scale = entry.measure if entry.queries else None  # points may be given in its unit
        beside = entry.annotations, entry.queries, mask, scale, entry.objects, entry.drawn_objects
        inputs = [entry.path.parent if is_series else entry.path, *filter(None, beside)]
        inputs += [path for job in self._reading_files for path in job.user_paths(entry.name, entry)]
        return Task(entry, options, inputs, stamp_of_all(inputs))

    def _resolved(self, changes: str, has_queries: bool, annotated: bool, has_objects: bool) -> ClipOptions:
        config, own = self._config, VideoOptions.model_validate_json(changes)
        frames, queries = (part(config, name, getattr(own, name), "per_video") for name in ("frames", "queries"))
        seed = config.seed if own.seed is None else own.seed
        depends = {
            "preset": self._preset,
            "seed": seed,
            "frames": frames.depends() | ({"max_side": None} if frames.resize else {}),
            "queries": None if has_queries else queries.depends(),
            "evaluate": config.evaluate.depends() if annotated else None,
            "objects": config.objects.depends() if has_objects else None,
        }
        plain = frames.model_dump(mode="json"), queries.model_dump(mode="json")
        return ClipOptions(*plain, seed, fingerprint_of(depends)[:16])


def source_bytes(path: Path) -> int | None:
    """The size of a video file, or of all images in a folder; None if it cannot be read."""
    try:
        files = [path / name for name in os.listdir(path) if is_image_name(name)] if path.is_dir() else [path]
        return sum(map(os.path.getsize, files))
    except OSError:
        return None


def stamp_of_all(paths: list[Path]) -> str:
    """A digest of the paths, sizes and times of files, and of the files in folders."""
    stamps = []
    for path in map(os.path.abspath, paths):
        inside = sorted(names_in(Path(path))) if os.path.isdir(path) else None
        for file in [path] if inside is None else (os.path.join(path, name) for name in inside):
            try:
                status = os.stat(file)
                stamps.append((file, status.st_size, status.st_mtime_ns, status.st_ctime_ns))
            except OSError:  # its job explains that
                stamps.append((file, 0, 0, 0))
    return hashlib.sha256(ascii(stamps).encode()).hexdigest()[:16]
