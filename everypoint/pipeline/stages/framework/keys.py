"""Derives the key of a step from its arguments. The workflow, its jobs, shards, Python and the viewer all ask here.

A key covers the version of the stage, its options, the keys of its inputs, and the whole content of the user's files,
weights and plug-ins. Paths do not count. Nor does an option at its default, so adding or deleting one changes no key.
A changed default needs a new version of its stage. Only for motion models do code and defaults count: see
:mod:`everypoint.config.extensions.method_code`.
"""

import functools
import itertools
import os
from collections.abc import Callable, Mapping
from operator import attrgetter
from pathlib import Path
from typing import Any, NamedTuple

from everypoint.base.artifacts.folder import fingerprint_of
from everypoint.base.artifacts.runs.key import Key
from everypoint.base.artifacts.runs.store import Store
from everypoint.config.base import Options
from everypoint.config.effects import why_ignored
from everypoint.config.extensions.method_code import Digests
from everypoint.config.extensions.used import plugins_in
from everypoint.config.trackers import Preset
from everypoint.config.tracking.semantic import DEFAULT_WEIGHTS, SemanticOptions
from everypoint.data.assets.fetch import is_at_hand, locate
from everypoint.data.assets.registry import registry
from everypoint.data.video.sources.source_files import source_files
from everypoint.errors import AssetError
from everypoint.pipeline.stages import frames as frames_stage
from everypoint.pipeline.stages.framework.declaration import CIRCUMSTANCES, Role, Stage, Step, stage_named
from everypoint.trackers.bundled import VARIABLE as TRAINED

PATHS = ("depth.folder", "geometry.depth.folder", "sparse.tracks.file", "optimize.array_folder")  # only content counts
TABLES = {"queries", "objects"}  # files that may have the labels of several videos, of which its name selects its own
MOST_REMEMBERED = 1024  # sets of options

Choice = Callable[[Step, Key], bool]


class Keys:
    """Derives the keys of steps. It remembers them, so it serves one state of the user's files.

    Args:
        lacks_weights: whether a step must do without its optional weights. It also gets the step's key with them.
        frames: the key of frames that no stage decodes, such as an array.
        objects: the key of objects that no stage segments; empty if there are none.
        reads_clips: False leaves out the content of videos and of the files beside them, as the plan of shards does.
    """

    def __init__(
        self,
        lacks_weights: Choice = lambda *_: False,
        *,
        frames: Key | None = None,
        objects: str | None = None,
        reads_clips: bool = True,
    ) -> None:
        self._lacks_weights, self._reads_clips = lacks_weights, reads_clips
        self._frames, self._objects = frames, objects
        self._keys: dict[tuple[Any, ...], Key] = {}
        self._methods: dict[_Choices, _Methods] = {}

    def of(self, step: Step) -> Key:
        """The key of a step, which all its parts share."""
        if self._frames and step.stage.folder == "frames":
            return self._frames
        if (name := (step.video, step.stage.folder, step.name)) not in self._keys:
            inputs = {of: [self.of(one.step) for one in given] for of, given in step.inputs().items()}
            self._keys[name] = self.derive(step, inputs)
        return self._keys[name]

    def derive(self, step: Step, inputs: Mapping[str, list[Key]]) -> Key:
        """The key of a step whose inputs have these keys."""
        if (choices := _Choices(step)) not in self._methods:  # most videos have the same
            self._methods[choices] = _methods_of(step)
        stage, methods = step.stage, self._methods[choices]
        parts = {
            "stage": stage.folder,
            "version": methods.version,
            "inner": methods.inner,
            "options": methods.settings,
            "shot": step.arguments.get("shot") if stage.role is Role.DECODING else shot_of(inputs),
            "files": _files(step) if self._reads_clips else None,
            "pixels": step.video.pixel_content() if self._reads_clips and stage.folder == "frames" else None,
            "weights": methods.weights,
            "plugins": methods.plugins,
            "code": methods.code,
            "inputs": self._inputs(step, inputs),
        }
        key = Key.of(parts, methods.options)
        if methods.has_optional_weights and self._lacks_weights(step, key):
            return Key.of(parts | {"missing weights": DEFAULT_WEIGHTS}, key.options)
        return key

    def _inputs(self, step: Step, inputs: Mapping[str, list[Key]]) -> dict[str, list[str]]:
        """The digests of what a step reads, by its arguments. The parts of one result share theirs."""
        stage, found = step.stage, {}
        for name, keys in inputs.items():
            if name in ("frames", "meta"):
                found["frames"] = [frames_for(stage, keys[0])]
            elif name not in stage.unkeyed and (name != "objects" or self._objects is None):
                found[name] = list(dict.fromkeys(key.digest.partition("-")[0] for key in keys))
        if self._objects and "objects" in stage_named(stage.folder).input_names:
            found["objects"] = [self._objects]
        return found


def shot_of(inputs: Mapping[str, list[Key]]) -> int:
    """The number of the shot that results with these keys belong to; 0 for a whole video."""
    return max((keys[0].parts.get("shot", 0) for keys in inputs.values()), default=0)


def frames_for(stage: Stage, frames: Key) -> str:
    """The digest by which frames count in the key of a stage.

    A new version of their stage must outdate no model. So expensive stages count only the pixels, and objects, which
    models read, count only the version of the pixels.
    """
    if stage.role is Role.EXPENSIVE:
        return _pixels(frames)
    if stage.folder != "objects" or "version" not in frames.parts:
        return frames.digest
    return Key.of({**frames.parts, "version": frames_stage.PIXELS_VERSION}, {}).digest


def _pixels(frames: Key) -> str:
    """The key of the frames alone. Their times and their description do not affect an expensive stage."""
    parts, files = dict(frames.parts), frames.parts.get("files")
    parts["version"] = frames_stage.PIXELS_VERSION
    parts["inputs"] = parts.get("shot") and stage_named("shots").version  # a shot depends on how cuts are found
    if isinstance(files, list):
        content, kind, *others = files
        parts["files"], options = [parts.pop("pixels", content), kind, *others], parts.get("options", {})
        is_one_file = kind == "video" and len(others) == 3  # key, selector and rate; see _files
        if is_one_file and options.keys().isdisjoint(("frames.start_time", "frames.end_time")):
            parts["options"] = {path: value for path, value in options.items() if path != "frames.clock"}
    return Key.of(parts, {}).digest


def _files(step: Step) -> list[Any]:
    """The digests of the user's files that a step reads."""
    video = step.video
    if step.stage.role is Role.DECODING:
        entry = step.entry
        is_named = entry.further or source_files(entry)[0] != entry.path  # by a clock in the names, or as a series
        names = [file.name for file in entry.files] if is_named else []
        return [video.source_content(), entry.kind, entry.key, entry.selector, entry.listing.episode_fps, *names]
    beside = {kind: video.content(path) for kind, path in step.files_beside().items()}
    names = [step.entry.name, step.entry.path.name] if TABLES & beside.keys() else []
    return [*map(video.content, step.named_files()), *filter(None, [beside, step.excerpt()]), *names]


class _Choices:
    """The arguments of a step that are no files. Options count as equal only if they are one object, which is fast."""

    def __init__(self, step: Step) -> None:
        self.step, self.ignored = step, tuple(step.stage.ignored(step))
        skipped = _not_options(step.stage.name)
        self.values = {name: value for name, value in step.arguments.items() if name not in skipped}
        values = ((name, id(value) if isinstance(value, Options) else value) for name, value in self.values.items())
        self._identity = step.stage.name, self.ignored, *values

    def __hash__(self) -> int:
        return hash(self._identity)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, _Choices) and self._identity == other._identity


@functools.cache
def _not_options(name: str) -> set[str]:
    stage = stage_named(name)
    return {"entry", *CIRCUMSTANCES, *stage.unkeyed, *stage.input_names, *stage.file_names}


@functools.lru_cache(MOST_REMEMBERED)
def _options(choices: _Choices) -> tuple[dict[str, Any], dict[str, Any]]:
    """All options of a step by their paths in the configuration, and those of them that count."""
    step, options, settings = choices.step, dict[str, Any](), dict[str, Any]()
    for name, value in choices.values.items():
        if isinstance(value, Preset):
            sections = tuple(f"{section}." if section else "" for section in step.stage.sections(step))
            read = {
                path: of for path, of in value.settings(with_defaults=True).items() if f"{path}.".startswith(sections)
            }
            options |= read
            settings |= {
                path: of for path, of in value.settings().items() if path in read and not why_ignored(value, path)
            }
        elif isinstance(value, Options):
            section = name if name != "options" else "frames" if step.stage.role is Role.DECODING else step.stage.name
            options |= {f"{section}.{path}": of for path, of in value.settings(with_defaults=True).items()}
            settings |= {f"{section}.{path}": of for path, of in value.settings().items()}
        elif name != "source":  # which only chooses the sections of a preset
            options[name] = settings[name] = value
    ignored = tuple(f"{path}." for path in choices.ignored)
    options = ({"seed": 0} if "seed" in step.stage.types else {}) | options
    return options, {path: value for path, value in settings.items() if not f"{path}.".startswith(ignored)}


def method_name(kind: str, step: Step) -> str:
    """The name of an intermediate result: its method, and a hash of its options and of the names of its inputs."""
    settings = {path: value for path, value in _options(_Choices(step))[1].items() if path != "seed"}
    inputs = [one.name for source in step.sources() for one in source.with_inputs() if one.name]
    return f"{kind}-{fingerprint_of([settings, inputs])[:6]}"


class _Methods(NamedTuple):
    """The parts of a key that its options decide."""

    version: int  # of its stage and of those that it runs
    inner: str  # the key of the steps that it runs, for any frames
    options: dict[str, Any]  # all of them
    settings: dict[str, Any]  # those that count
    weights: list[str]
    has_optional_weights: bool
    plugins: dict[str, str]
    code: Digests  # of the motion models


def _methods_of(step: Step) -> _Methods:
    video, steps, weights = step.video, step.inner(), weights_of(step)
    options, settings, inner = dict[str, Any](), dict[str, Any](), ""
    for one in dict.fromkeys([*steps, step]):
        values, counting = _options(_Choices(one))
        options |= values
        settings |= counting
    if step.stage.inner:
        inner = Keys(frames=Key("any"), reads_clips=False).of(steps[-1]).digest
        settings["window_frames"] = options["window_frames"] = step.options.window_frames
    files = {path: weight_file(of) for path, of in settings.items() if path.endswith("weights") and isinstance(of, str)}
    settings |= {path: video.content(file) for path, file in files.items() if file}
    digests = [video.content(path) if (path := weight_file(name)) else name for name, _ in weights]
    if stage_named(step.stage.whole).loads_bundled_weights and (trained := os.environ.get(TRAINED)):
        digests.append(video.content(Path(trained)))
    used = plugins_in(*(part for one in steps for part in (*one.stage.methods(one), *one.stage.weights(one))))
    plugins = {name: video.config.plugin_code.get(name) or digest() for name, digest in used.items()}
    settings = {path: value for path, value in settings.items() if path not in PATHS}
    version = sum(stage.version for stage in {one.stage for one in (step, *steps)})
    has_optional, code = any(itertools.starmap(is_optional, weights)), steps[-1].stage.code(steps[-1])
    return _Methods(version, inner, options, settings, digests, has_optional, plugins, code.digests() if code else {})


def weights_of(step: Step) -> list[tuple[str, Any]]:
    """The names of the weights that a step loads, each with the options that name it."""
    parts = (part for one in step.inner() for part in one.stage.weights(one))
    named = ((part, section, name) for part in parts for section, name in part.weights_used() if name)
    return [(name, attrgetter(section)(part) if section else part) for part, section, name in named]


def is_optional(name: str, method: Options) -> bool:
    """Whether a method also works without these weights."""
    return name == DEFAULT_WEIGHTS and isinstance(method, SemanticOptions)


def has_optional_weights(assets: str | None, *, download: bool = True) -> bool:
    """Whether the optional weights are in the folder of assets, after an attempt to ``download`` them."""
    folder = assets and os.path.expanduser(assets)
    if is_at_hand(registry()[DEFAULT_WEIGHTS], folder):
        return True
    try:
        return download and bool(locate(DEFAULT_WEIGHTS, folder))
    except AssetError:  # whoever needs them warns of that
        return False


def is_in(store: Store) -> Choice:
    """A function that tells whether a store has the result of a step with some key."""
    return lambda step, key: store.has(step.stage.folder, key.of_part(next(iter(step.parts), step.part)).digest)


def lacking_weights(is_made: Choice, has_weights: Callable[[], bool]) -> Choice:
    """The argument ``lacks_weights`` of :class:`Keys`. A finished result that has had the weights always counts."""
    has_weights = functools.cache(has_weights)
    return lambda step, key: not (is_made(step, key) or has_weights())


def weight_file(name: str) -> Path | None:
    """The user's own file or folder that an option of weights names; None for an asset, which counts by its name."""
    path = Path(name).expanduser()
    return path if name not in registry() and os.path.exists(path) else None
