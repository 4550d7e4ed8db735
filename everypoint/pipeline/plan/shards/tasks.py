"""One clip with one preset: what it is tracked with, and whether its row in the table is up to date.

Planning cannot read 100,000 files. So a row has the two halves of a key: ``options``, the key without the clip's own
files, and ``content``, the digest of these. The plan compares only their stamps: paths, sizes, times and inodes. If a
stamp differs, the job compares the content, and a file that was only touched or copied keeps its tracks.
"""

import hashlib
import os
import stat
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any, NamedTuple

from everypoint.base.artifacts.folder import fingerprint_of
from everypoint.base.artifacts.runs.key import Key
from everypoint.config.load import part
from everypoint.config.sections import FramesOptions
from everypoint.config.user import Config, VideoOptions
from everypoint.config.variants import Run
from everypoint.data.video.datasets.registry import reader_of, with_protocol_size
from everypoint.data.video.paths import is_image_name, names_in
from everypoint.data.video.sources.content import content_of
from everypoint.data.video.sources.discover import Entry
from everypoint.data.video.sources.source_files import names_excluded_from_hash
from everypoint.dataset.layout import FAILED, UNFINISHED
from everypoint.pipeline.plan.lists.selection import options_of, with_clocks
from everypoint.pipeline.stages.chain import Chain
from everypoint.pipeline.stages.framework.declaration import Step
from everypoint.pipeline.stages.framework.keys import Keys
from everypoint.pipeline.stages.framework.video import Video

OF_THE_PRESET = ("optimize", "tracks")
SECTIONS = ("frames", "queries", "measure")  # that a clip may have for itself


class ClipOptions(NamedTuple):
    """The options of a clip as plain values, a digest of all that its results depend on, and its stages' versions."""

    frames: dict[str, Any]
    queries: dict[str, Any]
    measure: dict[str, Any]  # only its own changes
    seed: int
    digest: str
    version: str
    with_weights: str  # the digest if the optional weights were there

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

    def content(self) -> str:
        """The digest of its files. This reads them."""
        from everypoint.data.video.sources.identity import part_content  # which loads the decoders

        try:
            if own := part_content(self.entry, FramesOptions.model_validate(self.options.frames)):
                return own + content_of(self.inputs[1:]) + self.excerpts  # the first input is the source
            return content_of(self.inputs, skipped=names_excluded_from_hash(self.entry)) + self.excerpts
        except OSError:  # a folder that may not be listed, which the worker explains
            return ""


class Policy(NamedTuple):
    """Which rows stay valid, besides their files and options."""

    retry_failed: bool = False
    forced_at: float = 0.0  # the start of a run with --forcerun: earlier rows are invalid

    def keeps(self, row: Mapping[str, Any], task: Task) -> bool:
        """Whether a row is valid for a task, provided that the clip's files have the same content."""
        if row["status"] == UNFINISHED or (row["status"] == FAILED and self.retry_failed):
            return False
        return has_key(row, task) and not (self.forced_at and row["finished"] < self.forced_at)


def has_key(row: Mapping[str, Any], task: Task) -> bool:
    """Whether a row was made with the options, weights and code of a task."""
    return row["options"] in (task.options.digest, task.options.with_weights)


class _Resolved(NamedTuple):
    """What all clips share that have the same options and the same kinds of files beside them."""

    config: Config
    options: ClipOptions


class _Shared(NamedTuple):
    """The steps of clips that differ at most in their frames, their keys without these, and two digests of all keys."""

    steps: list[Step]
    keys: dict[str, Key]
    digest: str
    with_weights: str


class TaskMaker:
    """Makes the tasks of one preset from its chain. Clips of one kind share the work on their options.

    ``has_weights`` tells whether jobs will have the optional weights. ``keys`` are those of the stages of its first
    clip, from which a later run explains what has changed.
    """

    def __init__(
        self, config: Config, runs: Mapping[str, Run], name: str, has_weights: Callable[[], bool] = lambda: True
    ) -> None:
        self._config, self._runs, self._name, self._has_weights = config, runs, name, has_weights
        self._shared: dict[tuple[Any, ...], _Shared] = {}
        self._resolved: dict[tuple[Any, ...], _Resolved] = {}
        self.keys: dict[str, Key] = {}

    @property
    def stages(self) -> set[tuple[str, str]]:
        """The stages that the tasks so far go through, each with its name."""
        return {(step.stage.name, step.name) for shared in self._shared.values() for step in shared.steps}

    def task(self, clip: Entry) -> Task:
        """The task of a clip, or that of its first shot."""
        (entry,), own = with_clocks(self._config, [clip]), options_of(clip, self._config)
        kinds = entry.kind, reader_of(entry), *[name for name, value in vars(entry).items() if value is None]
        key = own and own.model_dump_json(exclude={"methods"}), kinds
        if key not in self._resolved:
            self._resolved[key] = self._resolve(entry, own or VideoOptions(), kinds)
        config, options = self._resolved[key]
        inputs, excerpts = list[Path](), ""
        for step in self._steps_of(Video(config, entry.name, entry)):
            inputs += step.files()
            excerpts += step.excerpt()
        stamp = stamp_of_all(inputs) + excerpts + (fingerprint_of(entry.selector)[:16] if entry.selector else "")
        return Task(entry, options, inputs, stamp, excerpts, int(_is_split(config)))

    def _resolve(self, entry: Entry, own: VideoOptions, kinds: tuple[Any, ...]) -> _Resolved:
        config = _own_config(self._config, own)
        config = config.model_copy(update={"frames": with_protocol_size(config.frames, entry)})
        video = Video(config, entry.name, entry)
        if (name := (repr(own.queries), repr(own.measure), own.seed, _is_split(config), kinds)) not in self._shared:
            self._shared[name] = self._share(video)
        shared, frames = self._shared[name], Keys(reads_clips=False).of(Chain(video, {}).frames)
        steps = self._steps_of(video)
        self.keys = self.keys or shared.keys | {"frames": frames}
        digest, with_weights = (fingerprint_of([frames.digest, of])[:16] for of in (shared.digest, shared.with_weights))
        plain = config.frames.model_dump(mode="json"), config.queries.model_dump(mode="json"), own.measure
        options = ClipOptions(*plain, config.seed, digest, self._version(steps), with_weights)
        return _Resolved(config, options)

    def _share(self, video: Video) -> _Shared:
        """What all clips with the options of this one have in common. Each adds the key of its frames later."""
        steps, any_frames = self._steps_of(video), Key("any")
        actual = Keys(lambda *_: not self._has_weights(), frames=any_frames, reads_clips=False)
        with_weights = Keys(lambda *_: False, frames=any_frames, reads_clips=False)
        return _Shared(
            steps,
            keys={step.stage.name: actual.of(step) for step in steps},
            digest=fingerprint_of([actual.of(step).digest for step in steps]),
            with_weights=fingerprint_of([with_weights.of(step).digest for step in steps]),
        )

    def _steps_of(self, video: Video) -> list[Step]:
        """All steps of a clip, in the order in which their files are hashed."""
        chain = Chain(video, self._runs)
        steps = [chain.frames, chain.queries]
        steps += [step for wanted in chain.of_shard(self._name) for step in wanted.with_inputs()]
        return list({(step.stage.name, step.name): step for step in steps}.values())

    def _version(self, steps: list[Step]) -> str:
        """The column ``version``: ``3.3.22`` for frames, queries and the preset's stages, then ``+objects:7``."""
        versions = {step.stage.name: step.stage.version for step in steps}
        own = (step.stage.name for step in steps if step.stage.per == "method" or step.stage.name in OF_THE_PRESET)
        first = dict.fromkeys(("frames", "queries", *own))
        text = ".".join(str(versions.pop(name)) for name in first)
        return text + "".join(f"+{name}:{number}" for name, number in versions.items())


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
    """A digest of the paths, sizes, times and inodes of files, and of the files in folders."""
    stamps = []
    for path in map(os.path.abspath, paths):
        status = _status(path)
        files = [(path, status)]
        if status and stat.S_ISDIR(status.st_mode):
            files = [
                (file, _status(file)) for file in (os.path.join(path, name) for name in sorted(names_in(Path(path))))
            ]
        stamps += [(file, of and (of.st_size, of.st_mtime_ns, of.st_ctime_ns, of.st_ino)) for file, of in files]
    return hashlib.sha256(ascii(stamps).encode()).hexdigest()[:16]


def _status(path: str) -> os.stat_result | None:
    try:
        return os.stat(path)
    except OSError:  # its job explains that
        return None
