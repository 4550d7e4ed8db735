"""Gives each result its key. The workflow, shards, Python, checkpoints and the viewer all ask here.

A key covers the version of the stage, the options that affect it, the keys of its inputs, and the whole content of the
user's files, weights and plug-ins. Names and paths do not count. Nor does an option at its default, so adding or
deleting one changes no key. A changed default needs a new version of its stage.
"""

from __future__ import annotations

import contextlib
import functools
import itertools
import os
from collections.abc import Callable, Iterable
from operator import attrgetter
from pathlib import Path
from typing import Any, NamedTuple, cast

from everypoint.base.artifacts.runs.key import Key
from everypoint.base.artifacts.runs.store import Store
from everypoint.config.base import Options
from everypoint.config.effects import flat_options
from everypoint.config.extensions.used import plugins_in
from everypoint.config.tracking.semantic import DEFAULT_WEIGHTS, SemanticOptions
from everypoint.config.user import Config
from everypoint.data.assets.fetch import is_at_hand, locate
from everypoint.data.assets.registry import registry
from everypoint.errors import AssetError
from everypoint.pipeline.stages.frames import PIXELS_VERSION
from everypoint.pipeline.stages.framework.declaration import Role, Stage, Step, job_options, stage_named
from everypoint.pipeline.stages.framework.job import Job
from everypoint.pipeline.stages.framework.video import Video, source_files
from everypoint.trackers.bundled import VARIABLE as TRAINED

PATHS = ("depth.folder", "geometry.depth.folder", "sparse.tracks.file", "optimize.array_folder")  # only content counts


class Keys:
    """Derives the keys of steps. It remembers them, so it serves one state of the user's files.

    Args:
        lacks_weights: whether a step must do without its optional weights. It also gets the step's key with them.
        frames: the key of frames that no stage decodes, such as an array.
        objects: replaces the key of the objects beside the video. Empty: none are used.
        reads_clips: False leaves out the content of videos and of the files beside them, as the plan of shards does.
    """

    def __init__(
        self,
        lacks_weights: Callable[[Step, Key], bool] = lambda *_: False,
        *,
        frames: Key | None = None,
        objects: str | None = None,
        reads_clips: bool = True,
    ) -> None:
        self._lacks_weights, self._reads_clips = lacks_weights, reads_clips
        self._frames, self._objects = frames, objects
        self._keys: dict[tuple[Video, str, str], Key] = {}
        self._methods: dict[tuple[str, str], _Methods] = {}

    def of(self, step: Step) -> Key:
        """The key of a step."""
        if (name := (step.video, step.stage.name, step.key)) not in self._keys:
            self._keys[name] = self._derive(step)
        return self._keys[name]

    def _derive(self, step: Step) -> Key:
        stage = step.stage
        if self._frames and stage.whole == "frames":
            return self._frames
        if (name := (stage.name, step.key)) not in self._methods:  # they are the same for all videos
            self._methods[name] = _methods_of(step)
        methods, (options, settings) = self._methods[name], _options(step)
        parts = {
            "stage": stage.whole if stage.role is Role.DECODING else stage.name,
            "version": step.version(),
            "options": methods.settings | settings,
            "shot": step.video.shot if stage.name != "shots" else 0,
            "files": _files(step) if self._reads_clips else None,
            "weights": methods.weights,
            "plugins": methods.plugins,
            "inputs": self._inputs(step),
        }
        key = Key.of(parts, methods.options | options)
        if methods.has_optional_weights and self._lacks_weights(step, key):
            return Key.of(parts | {"missing weights": DEFAULT_WEIGHTS}, key.options)
        return key

    def _inputs(self, step: Step) -> dict[str, list[str]]:
        """The keys of what a step reads, by its arguments."""
        found = {
            name: [self.of(one.step).digest for one in (given if isinstance(given, list) else [given])]
            for name, given in step.inputs().items()
            if name != "objects" or self._objects is None
        }
        if self._objects and "objects" in step.stage.inputs:
            found["objects"] = [self._objects]
        if step.stage.role is not Role.DECODING:
            frames = step.other("frames")
            is_expensive = step.stage.role is Role.EXPENSIVE
            found["frames"] = [self._pixels(frames) if is_expensive else self.of(frames).digest]
        return found

    def _pixels(self, frames: Step) -> str:
        """The key of the frames alone. Their times and their description do not affect an expensive stage."""
        parts, entry = dict(self.of(frames).parts), frames.video.entry
        parts["version"] = [PIXELS_VERSION, frames.stage.corrections(frames) if entry else 0]
        parts["inputs"] = frames.video.shot and stage_named("shots").version  # they have the same files and options
        if entry and entry.kind == "video" and not entry.further:
            parts["options"] = {path: of for path, of in parts.get("options", {}).items() if path != "frames.clock"}
        return Key.of(parts, {}).digest


class _Methods(NamedTuple):
    """The parts of a key that a preset chooses: all its options, those that count, its weights and its plug-ins."""

    options: dict[str, Any]
    settings: dict[str, Any]
    weights: list[str]
    has_optional_weights: bool
    plugins: dict[str, str]


def _methods_of(step: Step) -> _Methods:
    jobs, weights = step.jobs(), weights_of(step)
    options = {path: value for job in jobs for path, value in job.values.items()}
    settings = _without_paths(step, {path: value for job in jobs for path, value in job.settings.items()})
    digests = [step.video.content(path) if (path := weight_file(name)) else name for name, _ in weights]
    if step.stage.whole in ("tracks", "long_tracks", "optimize", "propagate") and (trained := os.environ.get(TRAINED)):
        digests.append(step.video.content(Path(trained)))
    used = plugins_in(*(method for job in jobs for method in job.methods), *_networks_of(step))
    plugins = {name: step.config.plugin_code.get(name) or digest() for name, digest in used.items()}
    return _Methods(options, settings, digests, any(itertools.starmap(is_optional, weights)), plugins)


def _options(step: Step) -> tuple[dict[str, Any], dict[str, Any]]:
    """The other options of a step by their paths in the configuration, and those of them that count."""
    options, defaults = _flat_options(step), _defaults(step.stage)
    ignored = set(step.stage.ignored(step))
    settings = {path: value for path, value in options.items() if value != defaults.get(path, {})}
    return options, _without_paths(step, {path: value for path, value in settings.items() if path not in ignored})


def _flat_options(step: Step, *skipped: type[Exception]) -> dict[str, Any]:
    stage, found = step.stage, {}
    for name, value in stage.options.items():
        if value is not job_options:
            section = name if name != "options" else "frames" if stage.role is Role.DECODING else stage.name
            with contextlib.suppress(*skipped):
                found[section] = value(step)
    return flat_options(found)


@functools.cache
def _defaults(stage: Stage) -> dict[str, Any]:
    """The options of a stage in the default configuration. Those that depend on a video or preset have none."""
    return _flat_options(Step(stage, Video(Config.model_validate({}), "", None)), AttributeError)


def _without_paths(step: Step, settings: dict[str, Any]) -> dict[str, Any]:
    """Options with the content of weight files in place of their paths, and without the paths of other files."""
    files = {path: weight_file(of) for path, of in settings.items() if path.endswith("weights") and isinstance(of, str)}
    contents = {path: step.video.content(file) for path, file in files.items() if file}
    return {path: value for path, value in (settings | contents).items() if path not in PATHS}


def _files(step: Step) -> list[Any]:
    """The digests of the user's files that a step reads, each in the place of its role."""
    stage, video = step.stage, step.video
    if stage.role is Role.DECODING:
        entry = step.entry
        is_named = entry.further or source_files(entry)[0] != entry.path  # by a clock in the names, or as a series
        names = [file.name for file in entry.files] if is_named else []
        return [video.source_content(), entry.kind, entry.key, entry.selector, entry.listing.episode_fps, *names]
    paths = list(stage.files(step)) if stage.files else []
    found = [path and video.content(path) for path in paths]
    while found and not found[-1]:
        found.pop()
    # Labels that are not named after their video may be those of several videos, and its name selects its own.
    if stage.per == "video" and any(path and not _is_named_after(path, step.entry.path) for path in paths):
        found.append(video.name)
    return [*found, *filter(None, [step.excerpt()])]


def _is_named_after(file: Path, video: Path) -> bool:
    return file != video and file.name.startswith(f"{video.name if video.is_dir() else video.stem}.")


def _networks_of(step: Step) -> Iterable[Options]:
    return step.stage.weights(step.config, cast(Job, step.scope and step.job))


def weights_of(step: Step) -> list[tuple[str, Any]]:
    """The names of the weights that a step loads, each with the options that name it."""
    named = ((part, section, name) for part in _networks_of(step) for section, name in part.weights_used() if name)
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


def lacking_weights(store: Store, assets: str | None) -> Callable[[Step, Key], bool]:
    """The argument ``lacks_weights`` of :class:`Keys`. A stored result that has had the weights always counts."""
    has_weights = functools.cache(lambda: has_optional_weights(assets))
    return lambda step, key: not (store.has(step.stage.name, key.digest) or has_weights())


def weight_file(name: str) -> Path | None:
    """The user's own file or folder that an option of weights names; None for an asset, which counts by its name."""
    path = Path(name).expanduser()
    return path if name not in registry() and os.path.exists(path) else None
