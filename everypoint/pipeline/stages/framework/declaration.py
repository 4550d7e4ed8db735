"""How a stage declares itself, and what follows from that for one video."""

from __future__ import annotations

import enum
import functools
import importlib
import pkgutil
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from types import ModuleType
from typing import Any, Literal, NamedTuple, cast

import numpy as np

from everypoint.base.artifacts.folder import fingerprint_of
from everypoint.config.base import Options
from everypoint.config.cost import NOTES, Cost
from everypoint.config.user import Config
from everypoint.data.video.sources.discover import Entry
from everypoint.pipeline.jobs import costs
from everypoint.pipeline.stages.framework.job import Job, Recipe
from everypoint.pipeline.stages.framework.video import Video


class Frames(enum.Enum):
    """What a job reads of the frames."""

    NONE = enum.auto()
    META = enum.auto()  # only their description
    ON_DEMAND = enum.auto()  # those of a long video come from its source
    ALL = enum.auto()


class Role(enum.Enum):
    """What kind of result a stage makes."""

    DECODING = enum.auto()
    EXPENSIVE = enum.auto()  # the store keeps it, and only other pixels of its frames outdate it
    RESULT = enum.auto()  # a data set keeps it
    PRESENTATION = enum.auto()  # shards leave these stages out


class Input(NamedTuple):
    """A file of another job. An empty name stands for the folders of all its shards."""

    step: Step
    file: str


Inputs = dict[str, Input | list[Input]]  # by the argument of ``run``


@dataclass(eq=False, slots=True)  # not frozen, which is slow for 100,000 clips
class Step:
    """One stage for one video, such as the flows of a clip. The functions of a declaration take it as their argument.

    A video can have several results of one stage, and ``scope`` selects one. It depends on the stage's ``per``:

    * ``video``, as for the queries: None, since there is only one result.
    * ``key``, as for flows: a :class:`Job`, which holds one choice of the stage's options and inputs.
    * ``preset``, as for tracks: a :class:`Recipe`, which holds a preset with its ``Job`` for each stage.
    """

    stage: Stage
    video: Video
    scope: Job | Recipe | None = None

    @property
    def config(self) -> Config:
        """The configuration, with the video's own changes."""
        return self.video.config

    @property
    def entry(self) -> Entry:
        """The source, for stages that cannot do without one."""
        return cast(Entry, self.video.entry)

    @property
    def recipe(self) -> Recipe:
        """The preset, for a stage per preset."""
        return cast(Recipe, self.scope)

    @property
    def job(self) -> Job:
        """The options and inputs that the preset has chosen for this stage.

        A stage that does a part of another one gets those of that stage: ``window`` those of ``optimize``. A stage for
        which presets choose nothing, such as ``overlay``, gets those of ``tracks``.
        """
        if isinstance(self.scope, Job):
            return self.scope
        return self.recipe.job(self.stage.whole)

    @property
    def key(self) -> str:
        """The name of its folder within that of the stage."""
        return "" if self.scope is None else self.job.key

    @property
    def seed(self) -> int:
        """That of the preset's run if it has its own, else that of the video."""
        own = self.scope.seed if isinstance(self.scope, Recipe) else None
        return self.config.seed if own is None else own

    def other(self, name: str) -> Step:
        """The step of another stage, for the same video and preset."""
        stage = stage_named(name)
        return Step(stage, self.video, None if stage.per == "video" else self.scope)

    def result(self) -> Input:
        """Its first output, as another job reads it."""
        return Input(self, self.stage.result)

    def declared_inputs(self) -> Inputs:
        """Those of the stage's ``inputs`` that the preset uses and that are made for this video."""
        found: Inputs = {}
        for name, path in self.stage.inputs.items():
            stage, _, file = path.partition("/")
            if stage_named(stage).per == "key":
                if chosen := self.job.inputs.get(name):
                    found[name] = list(map(self._of, chosen)) if isinstance(chosen, list) else self._of(chosen)
            elif (other := self.other(stage)).is_wanted():
                found[name] = Input(other, file or other.stage.result)
        return found

    def _of(self, job: Job) -> Input:
        return Step(stage_named(job.stage), self.video, job).result()

    def inputs(self) -> Inputs:
        """What it reads from other jobs, besides the frames."""
        return self.stage.choose_inputs(self, self.declared_inputs())

    def with_inputs(self) -> Iterator[Step]:
        """All steps that this one needs, each after its own inputs, and then itself. Shared ones come repeatedly."""
        for given in self.inputs().values():
            for one in given if isinstance(given, list) else [given]:
                yield from one.step.with_inputs()
        yield self

    def is_wanted(self) -> bool:
        """Whether a run makes it."""
        return bool(self.stage.wanted(self))

    def frames(self) -> Frames:
        """What it reads of the frames."""
        return self.stage.frames if isinstance(self.stage.frames, Frames) else self.stage.frames(self)

    def options(self) -> dict[str, Any]:
        """The values of the configuration that its result depends on."""
        return {name: value(self) for name, value in self.stage.options.items()}

    def files(self) -> list[Path]:
        """The user's files that its result depends on."""
        return list(filter(None, self.stage.files(self))) if self.stage.files else []

    def excerpt(self) -> str:
        """A digest of the stage's ``excerpt``; empty if there is none."""
        found = self.stage.excerpt and self.stage.excerpt(self)
        return fingerprint_of(repr(found))[:16] if found else ""

    def jobs(self) -> list[Job]:
        """The jobs of its preset whose work it does, with their options and plug-ins."""
        if job_options not in self.stage.options.values():
            return []
        return list(self.job.with_inputs()) if self.stage.runs_inputs else [self.job]

    def version(self) -> int:
        """That of the stage, plus the corrections that concern only steps such as this one."""
        return self.stage.version + self.stage.corrections(self)

    def uses_gpu(self) -> bool:
        """Whether it computes on a GPU if it gets one."""
        return self.stage.gpu_speed is not None and self.stage.needs_device(self)

    def cost(self) -> Cost:
        """What it takes, with all its shards."""
        return self.stage.cost(self)


@dataclass(frozen=True, eq=False)
class Stage:
    """All that the workflow, shards and Python need to know about a stage.

    Attributes:
        module: ``__name__`` of its module, which has ``run`` and ``VERSION``.
        per: whether a video has one result, one per preset, or one per key, which presets with equal options share.
        role: what kind of result it makes.
        corrections: how many corrections have changed a step's result without raising ``VERSION`` for all others.
        part_of: the stage whose work it does in part.
        runs_inputs: whether it also does the work of all jobs before that of its preset.
        wanted: whether a run makes it. That may depend on options, and on which files lie beside the video.
        frames: what it reads of them.
        inputs: by argument, the ``stage`` or ``stage/file`` that it may read.
        choose_inputs: changes these inputs for one job.
        outputs: its files, by argument. The first one is also passed as ``output``. Empty: it writes a folder.
        targets: the files or folders that a run asks for. None: all outputs. Stages per key have none.
        options: by argument, the values of the configuration that the result depends on.
        ignored: the paths of those of them that have no effect on a step, such as ``queries.grid``.
        files: the user's files and folders that it depends on. Items may be None.
        excerpt: the values that it takes from further files, whose other content does not count.
        arguments: further ones of ``run``, which are no part of the key. ``run`` may also take ``digest``, the key.
        kept: patterns of the files that the store keeps. None: the outputs and notes of an expensive stage.
        relabel: gives a result from the store the names of its video and preset, and derives its other files.
        weights: the options that name the weights which a job loads.
        gpu_speed: the cores that one GPU replaces in the cost's ``device_seconds``; not measured.
            None: it never uses a GPU.
        needs_device: whether a job does use one.
        cost: of a job, with all its shards.
        imports: slow ones, which the jobs of one machine share.
        columns: the values that the first output adds to a clip's row in a data set.
        table: the first output as columns of equal length, which a data set stores in Parquet files of this stage.
    """

    module: str
    per: Literal["video", "key", "preset"] = "video"
    role: Role = Role.RESULT
    part_of: str = ""
    wanted: Callable[[Step], object] = lambda _: True
    frames: Frames | Callable[[Step], Frames] = Frames.ALL
    inputs: Mapping[str, str] = field(default_factory=dict)
    choose_inputs: Callable[[Step, Inputs], Inputs] = lambda _, inputs: inputs
    outputs: Mapping[str, str] = field(default_factory=dict)
    targets: Callable[[Step], Iterable[str]] | None = None
    options: Mapping[str, Callable[[Step], Any]] = field(default_factory=dict)
    files: Callable[[Step], Iterable[Path | None]] | None = None
    excerpt: Callable[[Step], Any] | None = None
    arguments: Mapping[str, Callable[[Step], Any]] = field(default_factory=dict)
    weights: Callable[[Config, Job], Iterable[Options]] = lambda *_: ()
    gpu_speed: float | None = None
    needs_device: Callable[[Step], bool] = lambda _: True
    cost: Callable[[Step], Cost] = lambda step: costs.small(step.video.size, NOTES)
    imports: tuple[str, ...] = ()
    columns: Callable[[Step, str], Mapping[str, Any]] | None = None
    table: Callable[[str], Mapping[str, np.ndarray]] | None = None
    ignored: Callable[[Step], Iterable[str]] = lambda _: ()
    kept: tuple[str, ...] | None = None
    relabel: Callable[[Path, str, str], None] | None = None
    runs_inputs: bool = False
    corrections: Callable[[Step], int] = lambda _: 0

    @functools.cached_property
    def name(self) -> str:
        """That of its module, rule and folder."""
        return self.module.rpartition(".")[2]

    @property
    def whole(self) -> str:
        """The name of the stage that it is a part of, or else its own."""
        return self.part_of or self.name

    @property
    def version(self) -> int:
        """The ``VERSION`` of its module."""
        return sys.modules[self.module].VERSION

    @property
    def run(self) -> Callable[..., None]:
        """The function ``run`` of its module."""
        return sys.modules[self.module].run

    @property
    def result(self) -> str:
        """The name of its first output; empty for a folder."""
        return next(iter(self.outputs.values()), "")

    @property
    def parameters(self) -> dict[str, Callable[[Step], Any]]:
        """The functions for the arguments of ``run`` that are no files."""
        return {**self.options, **self.arguments}

    @functools.cached_property
    def stored(self) -> tuple[str, ...]:
        """Patterns of the files that the store keeps; empty if it keeps none."""
        if self.kept is None and self.role is Role.EXPENSIVE:
            return (*self.outputs.values(), "notes*.json") if self.outputs else ("*",)
        return self.kept or ()


@functools.cache
def stage_named(name: str) -> Stage:
    """The declaration in the module of this name."""
    return stage_module(name).STAGE


def stage_module(name: str) -> ModuleType:
    """The module of a stage."""
    return importlib.import_module(stage_modules()[name])


@functools.cache
def stage_modules() -> dict[str, str]:
    """The full names of the stages' modules, by their last part."""
    packages = map(importlib.import_module, ("everypoint.pipeline.stages", "everypoint.pipeline.stages.applications"))
    found = (module for of in packages for module in pkgutil.iter_modules(of.__path__, f"{of.__name__}."))
    return {module.name.rpartition(".")[2]: module.name for module in found if not module.ispkg}


def job_options(step: Step) -> dict[str, Any]:
    """The options that the preset has chosen for a step."""
    return step.job.options


# Arguments and options that many stages have.
Parameters = dict[str, Callable[[Step], Any]]
ENTRY: Parameters = {"entry": lambda step: step.video.entry}
SHOT: Parameters = {"shot": lambda step: step.video.shot}
JOB: Parameters = {"job": lambda step: step.job}
JOB_OPTIONS: Parameters = {"options": job_options}
SEED: Parameters = {"seed": lambda step: step.seed}


def job_file(step: Step) -> Path | None:
    """The user's file of tracks or folder of depth that the preset names for this job."""
    return step.job.user_file(step.video.parent, step.video.entry)


def job_files(step: Step) -> list[Path]:
    """The paths that make up the content of :func:`job_file`."""
    return step.job.user_paths(step.video.parent, step.video.entry)
