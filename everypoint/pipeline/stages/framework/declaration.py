"""A stage is a typed function. A step is one call of it, for one video."""

import enum
import functools
import importlib
import pkgutil
import sys
import typing
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Annotated, Any, Literal, NamedTuple, cast

import numpy as np

from everypoint.base.artifacts.folder import fingerprint_of
from everypoint.base.host.threads import thread_limit
from everypoint.config.base import Options, type_arguments
from everypoint.config.cost import NOTES, Cost
from everypoint.config.extensions.method_code import Code
from everypoint.data.video.sources.discover import Entry
from everypoint.data.video.sources.source_files import source_files
from everypoint.pipeline.jobs import costs
from everypoint.pipeline.stages.framework.video import Video, files_beside

UserFile = Annotated[Path, "user"]
"""The type of an argument that names a user's file or folder. A plain ``Path`` names the result of another stage."""

# The arguments that say how and where a step runs, or repeat what the key of its frames covers. No key has them.
CIRCUMSTANCES = ("output", "part", "device", "threads", "digest", "video", "preset", "shot", "resized", "earlier")


class Role(enum.Enum):
    """What kind of result a stage makes."""

    DECODING = enum.auto()
    EXPENSIVE = enum.auto()  # the store keeps it, and only other pixels of its frames outdate it
    RESULT = enum.auto()  # a data set keeps it
    PRESENTATION = enum.auto()  # shards leave these stages out


class GpuChoice(enum.Enum):
    """When a job that can use a GPU requests one, with ``device: auto``."""

    ALWAYS = enum.auto()
    IF_LONG = enum.auto()  # a short job would wait longer for it than it works
    IF_LONG_OR_LOCAL = enum.auto()
    NEVER = enum.auto()


class Input(NamedTuple):
    """A file of another step. An empty name stands for the folders of all its parts."""

    step: Step
    file: str


@dataclass(eq=False, slots=True)  # not frozen, which is slow for 100,000 clips
class Step:
    """One call of a stage for one video, such as the flows of a clip.

    Attributes:
        stage: that is called.
        video: for which it is called.
        arguments: of the stage's ``run``. Each :class:`Input` stands for its path.
        name: tells the video's results of this stage apart: that of a preset, or of a method such as ``raft-22add5``.
        preset: that it serves, for estimates of its cost.
        parts: the names of the parts into which its work is divided, such as ``2of4``. Each is a job.
        part: one of these, in the step of that part alone.
    """

    stage: Stage
    video: Video
    arguments: dict[str, Any]
    name: str = ""
    preset: Any = None
    parts: Sequence[str] = ()
    part: str = ""

    @property
    def options(self) -> Any:
        """Its argument ``options``."""
        return self.arguments["options"]

    @property
    def entry(self) -> Entry:
        """Its argument ``entry``, for stages that cannot do without a source."""
        return cast(Entry, self.arguments["entry"])

    @property
    def identity(self) -> tuple[str, str, str, str]:
        """The names of its video, its stage, itself and its part."""
        return self.video.name, self.stage.name, self.name, self.part

    def file(self, name: str | None = None) -> Input:
        """One of its files as the input of another step; by default its first output."""
        return Input(self, self.stage.result if name is None else name)

    def inputs(self) -> dict[str, list[Input]]:
        """What it reads of other steps, by argument."""
        given = ((name, value) for name, value in self.arguments.items() if name in self.stage.input_names)
        return {name: value if isinstance(value, list) else [value] for name, value in given}

    def sources(self) -> list[Step]:
        """The steps whose results it reads."""
        return [one.step for given in self.inputs().values() for one in given]

    def with_inputs(self) -> Iterator[Step]:
        """All steps that this one needs, each after its own inputs, and then itself. Shared ones come repeatedly."""
        for step in self.sources():
            yield from step.with_inputs()
        yield self

    def split(self) -> list[Step]:
        """The steps of its parts."""
        return [replace(self, parts=(), part=part) for part in self.parts]

    def jobs(self) -> list[Step]:
        """The steps that each are one job: its parts, and itself unless its result consists of their folders."""
        return self.split() + [self] * bool(self.stage.outputs) if self.parts else [self]

    def inner(self) -> Sequence[Step]:
        """The steps whose options, weights and files it uses: itself, unless it runs several stages."""
        return self.stage.inner(self) if self.stage.inner else [self]

    def named_files(self) -> list[Path]:
        """The user's files and folders that its arguments of the type ``UserFile`` name."""
        found: list[Path | None] = []
        for step in self.inner():
            for value in map(step.arguments.get, step.stage.file_names):
                found += value.values() if isinstance(value, dict) else value if isinstance(value, list) else [value]
        return list(filter(None, found))

    def files_beside(self) -> dict[str, Path]:
        """The files that its argument ``entry`` names beside the video, as far as its result depends on them."""
        found = files_beside(entry) if (entry := self.arguments.get("entry")) else {}
        return {kind: path for kind, path in found.items() if kind.split()[0] not in self.stage.unkeyed}

    def files(self) -> list[Path]:
        """All files of the user that its result depends on, but not through the results of other steps."""
        if self.stage.role is Role.DECODING:
            return source_files(self.entry)
        return [*self.named_files(), *self.files_beside().values()]

    def excerpt(self) -> str:
        """A digest of the stage's ``excerpt``; empty if there is none."""
        found = self.stage.excerpt and self.stage.excerpt(self)
        return fingerprint_of(repr(found))[:16] if found else ""

    def uses_gpu(self) -> bool:
        """Whether it computes on a GPU if it gets one."""
        return self.stage.gpu_speed is not None and self.stage.needs_device(self)

    def cost(self) -> Cost:
        """What it takes, with all its parts."""
        return self.stage.cost(self)


def gpu_by_preset(step: Step) -> GpuChoice:
    """The fast presets, which have the section ``long_tracks``, request a GPU only for long jobs; all others always."""
    return GpuChoice.IF_LONG if getattr(step.preset, "long_tracks", None) else GpuChoice.ALWAYS


def _own_options(step: Step) -> list[Options]:
    return [step.options] if "options" in step.arguments else []


@dataclass(frozen=True, eq=False)
class Stage:
    """What the workflow, shards and Python need to know about a stage besides its function.

    Attributes:
        module: ``__name__`` of its module, which has ``run`` and ``VERSION``.
        per: whether a video has one result, one per preset, or one per method, which presets with equal options share.
        role: what kind of result it makes.
        outputs: the names of its files. ``run`` gets the path of the first as ``output``. Empty: it writes a folder.
        shown: those of them that the report shows. None: all.
        instead_of: the stage whose result it makes in another way.
        part_of: the stage for which it prepares temporary files.
        kept: patterns of the files that the store keeps. None: the outputs and notes of an expensive stage.
        is_large: whether a result may have gigabytes. The jobs that read it then check it, so that no plan waits.
        relabel: gives a result from the store the names of its video and preset, and derives its other files.

        sections: of an argument that is a whole preset, the sections that the stage reads. "" stands for all.
        ignored: the paths of options that have no effect on a step, such as ``queries.grid``.
        unkeyed: further arguments, or kinds of files beside the video, that never change the result.
        excerpt: the values that it takes from further files, whose other content does not count.
        reads_source: whether a step may open the user's video although it has its frames, which lie in this folder.
        methods: the options that name the code which it runs, and which may be that of plug-ins.
        code: the code of the motion models that it runs, whose edits change its key.
        weights: the options that name the weights which it loads.
        loads_bundled_weights: whether it runs our trackers, whose weights ``EVERYPOINT_TRAINED`` can replace.
        inner: the steps that it runs itself. The last one needs all others.

        gpu_speed: the cores that one GPU replaces in the cost's ``device_seconds``; not measured.
            None: it never uses a GPU.
        needs_device: whether a step does use one.
        gpu_choice: when its job requests one.
        fits: whether it trains the model of its preset, on which the speed of a GPU then depends.
        tracks: whether it runs the tracker of its preset, which can use a GPU that the user has chosen.
        cost: of a step, with all its parts.
        imports: slow ones, which the jobs of one machine share.
        columns: the values that the first output adds to a clip's row in a data set.
        table: the first output as columns of equal length, which a data set stores in Parquet files of this stage.
    """

    module: str
    per: Literal["video", "method", "preset"] = "video"
    role: Role = Role.RESULT
    outputs: tuple[str, ...] = ()
    shown: tuple[str, ...] | None = None
    instead_of: str = ""
    part_of: str = ""
    kept: tuple[str, ...] | None = None
    is_large: bool = False
    relabel: Callable[[Path, str, str], None] | None = None

    sections: Callable[[Step], Sequence[str]] = lambda _: ("",)
    ignored: Callable[[Step], Sequence[str]] = lambda _: ()
    unkeyed: tuple[str, ...] = ()
    excerpt: Callable[[Step], Any] | None = None
    reads_source: Callable[[Step, Path], bool] = lambda *_: True
    methods: Callable[[Step], Iterable[Options]] = field(default=_own_options)
    code: Callable[[Step], Code | None] = lambda _: None
    weights: Callable[[Step], Iterable[Options]] = lambda _: ()
    loads_bundled_weights: bool = False
    inner: Callable[[Step], Sequence[Step]] | None = None

    gpu_speed: float | None = None
    needs_device: Callable[[Step], bool] = lambda _: True
    gpu_choice: Callable[[Step], GpuChoice] = lambda _: GpuChoice.ALWAYS
    fits: bool = False
    tracks: bool = False
    cost: Callable[[Step], Cost] = lambda step: costs.small(step.video.size, NOTES)
    imports: tuple[str, ...] = ()
    columns: Callable[[Step, str], Mapping[str, Any]] | None = None
    table: Callable[[str], Mapping[str, np.ndarray]] | None = None

    @functools.cached_property
    def name(self) -> str:
        """That of its module and its rule."""
        return self.module.rpartition(".")[2]

    @functools.cached_property
    def folder(self) -> str:
        """The name of the folder of its results, for a video and in the store."""
        return self.instead_of or self.name

    @property
    def whole(self) -> str:
        """The name of the stage whose work it does."""
        return self.part_of or self.folder

    @property
    def version(self) -> int:
        """The ``VERSION`` of its module."""
        return sys.modules[self.module].VERSION

    @property
    def run(self) -> Callable[..., None]:
        """The function ``run`` of its module."""
        return sys.modules[self.module].run

    def call(self, values: Mapping[str, Any]) -> None:
        """Call ``run`` with those of the values that it takes, on as many threads as their ``threads`` allows."""
        values["output"].parent.mkdir(parents=True, exist_ok=True)
        with thread_limit(values["threads"]):
            self.run(**{name: value for name, value in values.items() if name in self.types})

    def as_argument(self, name: str, paths: list[Path]) -> Path | list[Path]:
        """The paths of an input as ``run`` takes them: as a list, or as its only path."""
        return paths if typing.get_origin(self.types[name]) is Sequence else paths[0]

    @functools.cached_property
    def types(self) -> dict[str, Any]:
        """The types of the arguments of ``run``."""
        hints = typing.get_type_hints(self.run, include_extras=True)
        return {name: hint for name, hint in hints.items() if name != "return"}

    @functools.cached_property
    def file_names(self) -> list[str]:
        """The arguments that name files of the user."""
        return [name for name, hint in self.types.items() if UserFile in (hint, *type_arguments(hint))]

    @functools.cached_property
    def input_names(self) -> list[str]:
        """The arguments that name results of other stages."""
        paths = (name for name, hint in self.types.items() if Path in (hint, *type_arguments(hint)))
        return [name for name in paths if name not in CIRCUMSTANCES and name not in self.file_names]

    def folder_of(self, output: Path) -> Path:
        """The folder of the result whose first output has this path."""
        return output.parent if self.outputs else output

    def log_name(self, name: str, part: str = "") -> str:
        """The name of the log of a job, without its suffix. Parts that are joined have a rule of their own."""
        rule = f"{self.name}_part" if part and self.outputs else self.name
        return ".".join(filter(None, (rule, name, part)))

    @property
    def result(self) -> str:
        """The name of its first output; empty for a folder."""
        return self.outputs[0] if self.outputs else ""

    @functools.cached_property
    def is_published(self) -> bool:
        """Whether its results also have paths without their keys."""
        return self.per != "method" and not self.part_of

    @functools.cached_property
    def stored(self) -> tuple[str, ...]:
        """Patterns of the files that the store keeps; empty if it keeps none."""
        if self.kept is None and self.role is Role.EXPENSIVE:
            return (*self.outputs, "notes*.json") if self.outputs else ("*",)
        return self.kept or ()

    @property
    def written(self) -> tuple[str, ...]:
        """Patterns of all files of a result. A stored stage declares them, so no note beside a long job joins them."""
        return (*self.outputs, *self.stored) if self.stored else ("*",)

    @property
    def may_link(self) -> bool:
        """Whether a large result may share its bytes with the store. Models and tracks always have their own."""
        return self.per == "method" or self.role is Role.PRESENTATION

    def video_folder(self, folder: Path) -> Path:
        """The folder of the video that one of its keyed or documented folders belongs to."""
        above = [folder, *folder.parents][self.per != "video" :]
        return next((path.parent for path in above if path.name == self.folder), folder.parent)


@functools.cache
def stage_named(name: str) -> Stage:
    """The declaration in the module of this name."""
    return importlib.import_module(stage_modules()[name]).STAGE


@functools.cache
def stage_modules() -> dict[str, str]:
    """The full names of the stages' modules, by their last part."""
    packages = map(importlib.import_module, ("everypoint.pipeline.stages", "everypoint.pipeline.stages.applications"))
    found = (module for of in packages for module in pkgutil.iter_modules(of.__path__, f"{of.__name__}."))
    names = {module.name.rpartition(".")[2]: module.name for module in found if not module.ispkg}
    return {name: module for name, module in names.items() if name not in ("chain", "report")}


def all_stages() -> dict[str, Stage]:
    """The stages of a video by name."""
    return {name: stage_named(name) for name in stage_modules()}
