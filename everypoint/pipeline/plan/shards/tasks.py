"""One clip with one preset: what it is tracked with, and whether its row in the table is up to date.

Planning cannot read 100,000 files, so it compares only their stamps: paths, sizes and times. If a stamp differs, the
job compares the content, and a file that was only touched or copied keeps its tracks.
"""

from __future__ import annotations

import hashlib
import os
import stat
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any, NamedTuple

from everypoint.base.artifacts.folder import fingerprint_of
from everypoint.config.load import part
from everypoint.config.sections import FramesOptions
from everypoint.config.user import Config, VideoOptions
from everypoint.data.video.datasets.registry import reader_of, with_protocol_size
from everypoint.data.video.paths import is_image_name, names_in
from everypoint.data.video.sources.content import content_of
from everypoint.data.video.sources.corrections import had_wrong_intervals, order_mark
from everypoint.data.video.sources.discover import Entry
from everypoint.pipeline.dataset.layout import FAILED, UNFINISHED
from everypoint.pipeline.plan.lists.selection import Chosen, with_clocks
from everypoint.pipeline.plan.provenance import Provenance, is_current
from everypoint.pipeline.plan.shards import legacy
from everypoint.pipeline.plan.weights import WITHOUT_WEIGHTS
from everypoint.pipeline.stages.framework.declaration import Step, stage_named
from everypoint.pipeline.stages.framework.job import Recipe
from everypoint.pipeline.stages.framework.registry import shard_steps
from everypoint.pipeline.stages.framework.video import Video

SECTIONS = ("frames", "queries", "measure")  # that a clip may have for itself


class ClipOptions(NamedTuple):
    """The options of a clip as plain values, a digest of all that its results depend on, and its stages' versions."""

    frames: dict[str, Any]
    queries: dict[str, Any]
    measure: dict[str, Any]  # only its own changes
    seed: int
    digest: str
    version: str

    def applied(self, config: Config) -> Config:
        """The configuration of a run with these options."""
        return _own_config(config, VideoOptions(seed=self.seed, **{name: getattr(self, name) for name in SECTIONS}))


class Task(NamedTuple):
    """A clip, its options, the user's files that it reads, and their stamp."""

    entry: Entry
    options: ClipOptions
    inputs: list[Path]
    stamp: str
    excerpts: str = ""  # digests of what its stages take from further files
    shot: int = 0  # from 1, if the video is split

    @property
    def name(self) -> str:
        """That of its row."""
        return f"{self.entry.name}-shot{self.shot:02d}" if self.shot else self.entry.name

    def shots(self, row: Mapping[str, Any] | None) -> list[Task]:
        """This task, and those of the further shots that its row tells of."""
        count = (row["shots"] or 0) if self.shot and row else 0
        return [self, *(self._replace(shot=shot) for shot in range(2, count + 1))]

    def contents(self) -> Iterator[str]:
        """The digest of its files, and then those that earlier releases gave the same files. This reads them."""
        from everypoint.data.video.sources.identity import part_content  # which loads the decoders

        try:
            if own := part_content(self.entry, FramesOptions.model_validate(self.options.frames)):
                yield own + content_of(self.inputs[1:]) + self.excerpts  # the first input is the source
                if self.entry.is_member or self.entry.listing.problem:
                    return
            yield content_of(self.inputs) + self.excerpts
            if not self.excerpts:
                yield content_of(legacy.inputs_of(self.entry, self.inputs))
        except OSError:  # a folder that may not be listed, which the worker explains
            yield ""


class Policy(NamedTuple):
    """Which rows stay valid, besides their files and options."""

    recompute_outdated: bool = False
    retry_failed: bool = False
    forced_at: float = 0.0  # the start of a run with --forcerun: earlier rows are invalid
    has_weights: bool = False  # which the preset can also do without

    def keeps(self, row: Mapping[str, Any], task: Task) -> bool:
        """Whether a row is valid for a task, provided that the clip's files have the same content."""
        if row["status"] == UNFINISHED or (row["status"] == FAILED and self.retry_failed):
            return False
        if (self.forced_at and row["finished"] < self.forced_at) or self.finds_weights(row):
            return False
        recorded = Provenance(row["options"], row["version"])
        wanted = Provenance(task.options.digest, task.options.version)
        return is_current(recorded, wanted, recompute_outdated=self.recompute_outdated)

    def finds_weights(self, row: Mapping[str, Any]) -> bool:
        """Whether a clip was tracked without weights that are there now."""
        return self.has_weights and lacked_weights(row)


def lacked_weights(row: Mapping[str, Any]) -> bool:
    """Whether a row records that DINOv2's weights were missing."""
    return WITHOUT_WEIGHTS in (row.get("meta") or "")


class _Resolved(NamedTuple):
    """What all clips share that have the same options and the same kinds of files beside them."""

    config: Config
    options: ClipOptions
    reading_files: list[Step]


class TaskMaker:
    """Makes the tasks of one preset from the declarations of its stages. No graph of jobs is built per clip."""

    def __init__(self, config: Config, recipe: Recipe) -> None:
        self._config, self._recipe = config, recipe
        self._steps: dict[tuple[Any, ...], list[Step]] = {}
        self._resolved: dict[tuple[Any, ...], _Resolved] = {}

    @property
    def stages(self) -> set[tuple[str, str]]:
        """The stages that the tasks so far go through, each with its key."""
        return {(step.stage.name, step.key) for steps in self._steps.values() for step in steps}

    def task(self, clip: Chosen) -> Task:
        """The task of a clip, or that of its first shot."""
        (entry,), own = with_clocks(self._config, [clip.entry]), clip.options(self._config)
        kinds = entry.kind, reader_of(entry), *[name for name, value in vars(entry).items() if value is None]
        key = own and own.model_dump_json(exclude={"methods"}), kinds, had_wrong_intervals(entry)
        if key not in self._resolved:
            self._resolved[key] = self._resolve(entry, own or VideoOptions(), kinds)
        config, options, reading_files = self._resolved[key]
        video, inputs, excerpts = Video(config, entry.name, entry), list[Path](), order_mark(entry)
        for shared in reading_files:
            step = Step(shared.stage, video, shared.scope)
            inputs += step.files()
            excerpts += step.excerpt()
        stamp = stamp_of_all(inputs) + excerpts + (fingerprint_of(entry.selector)[:16] if entry.selector else "")
        return Task(entry, options, inputs, stamp, excerpts, int(_is_split(config)))

    def _resolve(self, entry: Entry, own: VideoOptions, kinds: tuple[Any, ...]) -> _Resolved:
        config = _own_config(self._config, own)
        config = config.model_copy(update={"frames": with_protocol_size(config.frames, entry)})
        video, key = Video(config, entry.name, entry), (repr(own.queries), repr(own.measure), kinds)
        if key not in self._steps:  # the range of frames does not change them
            self._steps[key] = self._steps_of(video)
        steps = [Step(step.stage, video, step.scope) for step in self._steps[key]]
        plain = config.frames.model_dump(mode="json"), config.queries.model_dump(mode="json"), own.measure
        digest = fingerprint_of(self._depends(video, steps))[:16]
        version = legacy.version_of(steps, self._recipe)
        options = ClipOptions(*plain, config.seed, digest, version)
        return _Resolved(config, options, [step for step in steps if step.stage.files or step.stage.excerpt])

    def _steps_of(self, video: Video) -> list[Step]:
        """All steps of a clip, in the order in which their files are hashed."""
        steps = [Step(stage_named(name), video) for name in ("frames", "queries")]
        steps += [step for wanted in shard_steps(video, self._recipe) for step in wanted.with_inputs()]
        return list({(step.stage.name, step.key): step for step in steps}.values())

    def _depends(self, video: Video, steps: list[Step]) -> dict[str, Any]:
        """The options of all steps. Those of the preset include the options of its own stages."""
        config, recipe = video.config, self._recipe
        found: dict[str, Any] = {"preset": recipe.job("tracks").options, "seed": config.seed}
        found |= {"evaluate": None, "objects": None}  # stored digests have these keys even without the stages
        own = {(job.stage, job.key) for job in recipe.jobs} | {("frames", "")}
        for step in (step for step in steps if (step.stage.name, step.key) not in own):
            name = step.stage.name if step.key in ("", recipe.name) else f"{step.stage.name}.{step.key}"
            options = step.options()
            found[name] = options.pop("options", {})
            if step.stage.files_in_options:  # they differ between clips, and each task's stamp covers them
                found[name] = {key: value for key, value in found[name].items() if key != "files"}
            found |= {f"{name}.{key}": value for key, value in options.items() if key not in found}
        # An exact size overrides max_side.
        found["frames"] = config.frames.depends() | ({"max_side": None} if config.frames.resize else {})
        if video.entry and video.entry.queries and not _is_split(config):  # a shot without points gets a grid
            found["queries"] = None  # the options of the grid do not affect points from a file
        return found


def _own_config(config: Config, own: VideoOptions) -> Config:
    sections = {name: part(config, name, getattr(own, name), "per_video") for name in SECTIONS}
    return config.model_copy(update=sections | {"seed": config.seed if own.seed is None else own.seed})


def _is_split(config: Config) -> bool:
    return config.frames.on_cut == "split"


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
        status = _status(path)
        files = [(path, status)]
        if status and stat.S_ISDIR(status.st_mode):
            files = [
                (file, _status(file)) for file in (os.path.join(path, name) for name in sorted(names_in(Path(path))))
            ]
        stamps += [(file, of.st_size, of.st_mtime_ns, of.st_ctime_ns) if of else (file, 0, 0, 0) for file, of in files]
    return hashlib.sha256(ascii(stamps).encode()).hexdigest()[:16]


def _status(path: str) -> os.stat_result | None:
    try:
        return os.stat(path)
    except OSError:  # its job explains that
        return None
