"""Presets: named methods with their options, one YAML file each in ``everypoint/presets``, and installed trackers."""

from __future__ import annotations

import contextlib
import functools
import logging
from collections.abc import Iterable, Iterator, Mapping
from contextvars import ContextVar
from pathlib import Path
from typing import Any

from everypoint.config.base import Method, Options, method_named
from everypoint.config.effects import warn_of_ignored, without_warnings
from everypoint.config.features import Vit
from everypoint.config.legacy import (
    FORMER,
    FORMER_SECTIONS,
    FORMER_VALUES,
    RETIRED,
    successor,
    warn_of_retired,
    with_successors,
)
from everypoint.config.optimize import OptimizeOptions
from everypoint.config.reading.checking import TOP_LEVEL, checked, deep_merge
from everypoint.config.reading.yaml_file import read_yaml
from everypoint.config.trackers import TRACKERS, ModelPreset, Preset
from everypoint.config.trained.plugin import PluginOptions
from everypoint.config.user import Config
from everypoint.errors import ConfigError, nearest
from everypoint.plugins import load_plugin, plugin_names

FOLDER = Path(__file__).resolve().parents[1] / "presets"
_inherits = ContextVar("whether an extending kind keeps a preset's values", default=True)
_has_former_values = ContextVar("whether presets have the values of earlier releases", default=False)


def preset_names() -> list[str]:
    """Names of all presets, including the trackers of other packages."""
    return sorted({*built_in_names(), *plugin_names()})


def built_in_names() -> list[str]:
    """Names of our own presets. A plug-in cannot replace one."""
    return sorted(path.stem for path in FOLDER.glob("*.yaml"))


def offered(names: Iterable[str]) -> list[str]:
    """The presets from which people choose. Former recipes are left out, since they exist for stored results."""
    return [name for name in names if name not in FORMER.values()]


def load_preset(
    name: str, overrides: Mapping[str, Mapping[str, Any]] | None = None, source: str = "the configuration"
) -> Preset:
    """A preset with ``overrides["all"]`` and then ``overrides[name]`` laid over it.

    Keys under ``all`` change only presets that have them. Options that only a preset's former recipe has select that
    recipe. Raises :class:`ConfigError` for an unknown name, or
    for a key or value that does not fit.
    """
    preset, former = recipe_of(name, overrides, source)
    if former:
        _warn_once(f"the overrides of {name} are options of its former recipe, {former}, so that one is used")
    if overrides:
        warn_of_ignored(name, _published(former or successor(name)), preset)
    return preset


def recipe_of(name: str, overrides: Mapping[str, Any] | None, source: str) -> tuple[Preset, str | None]:
    """The preset, and the name of its former recipe if the overrides select that."""
    name, overrides = successor(name), with_successors({"overrides": overrides or {}})["overrides"]
    if name not in built_in_names() and name not in plugin_names():
        raise ConfigError(f"{source}: unknown preset {name!r}, {nearest(name, offered(preset_names()))}")
    former, own = former_preset(name, overrides, source), overrides.get(name) or {}
    try:
        preset = _overridden(_published(name), name, overrides, source)
    except ConfigError:
        if former is None:
            raise
        return former, FORMER[name]
    sparse = own.get("sparse") or {}
    pairs = any(sparse.get(of) is not None for of in ("mutual", "xfeat"))
    return (former, FORMER[name]) if former and (pairs or any(map(own.get, FORMER_SECTIONS))) else (preset, None)


def former_preset(name: str, overrides: Mapping[str, Any] | None, source: str = "") -> Preset | None:
    """The former recipe of a preset with the same overrides; None if it has none, or if these do not fit it."""
    try:
        former = _overridden(_published(FORMER[name]), name, overrides or {}, source) if name in FORMER else None
    except ConfigError:
        return None
    return None if getattr(former, "long_tracks", None) else former


_warn_once = functools.cache(logging.getLogger(__name__).warning)


def _overridden(preset: Preset, name: str, overrides: Mapping[str, Any], source: str) -> Preset:
    for group in ("all", name):
        if changes := overrides.get(group):
            preset = changed_preset(preset, name, changes, f"{source}: overrides.{group}", only_known=group == "all")
    return preset


def changed_preset(
    preset: Preset, name: str, changes: Mapping[str, Any], source: str, *, only_known: bool = False
) -> Preset:
    """Options that come from the preset ``name``, with checked changes; see :func:`laid_over`."""
    if isinstance(preset, ModelPreset) and isinstance(changes.get("source"), str):
        preset = _parsed(laid_over(preset, _taught_by(changes["source"], preset, source)), source)
    value = laid_over(preset, changes, only_known=only_known)
    if name == "quick" and changes.get("points", ...) is None and "features" not in changes:
        value["features"] = None  # `points: null` has always meant that quick needs no weights
    return _parsed(value, source)


def second_preset(preset: Preset) -> Preset | None:
    """The tracker whose tracks are averaged with those of a model's preset, if any. No overrides apply to it."""
    if not (isinstance(preset, ModelPreset) and preset.refine and (second := preset.resolved_second_tracker)):
        return None
    return _built_in("quick").model_copy(update=dict(second, semantic=preset.semantic))


def _taught_by(tracker: str, preset: ModelPreset, source: str) -> dict[str, Any]:
    """The changes for which ``source: TRACKER`` stands. They replace the tracker of an earlier ``source``."""
    changes: dict[str, Any] = {"flow": None}
    if tracker == "cotracker":
        changes["features"] = Vit(model="dinov2-vits14")
        changes["sparse"] = {"cotracker": {"grid": 48}, "plugin": None, "appearance_threshold": 0.5}
    elif tracker in plugin_names():
        changes["sparse"] = {"cotracker": None, "plugin": {"name": tracker}}
    else:
        raise ConfigError(f"{source}: unknown source {tracker!r}, {nearest(tracker, ['cotracker', *plugin_names()])}")
    return changes | ({"long_tracks": {"raft": None}} if preset.long_tracks else {"refine": False})


def check_overrides_for_all(changes: Mapping[str, Any], source: str) -> None:
    """Raise :class:`ConfigError` for a key that no preset has: it is misspelt."""
    for option in RETIRED:
        if changes.get(option) is not None:
            warn_of_retired(option)
    changes = {key: value for key, value in changes.items() if key not in RETIRED}
    known = {path for name in built_in_names() for path in _paths(_built_in(name).model_dump())}
    for path in _paths(changes, methods=False):  # a section that names its kind is checked with that method
        if path not in known:
            deeper = sorted(
                (other for other in known if other.endswith(f".{path}")), key=lambda of: (of.count("."), of)
            )
            cure = f"did you mean {' or '.join(map(repr, deeper[:3]))}" if deeper else nearest(path, known)
            raise ConfigError(f"{source}: overrides.all has the key {path!r} of no preset, {cure}")


def laid_over(options: Options, changes: Mapping[str, Any], *, only_known: bool = False) -> dict[str, Any]:
    """The values of ``options`` with ``changes`` laid over them, section by section.

    A section that becomes another ``kind`` starts from the defaults of that method, and keeps only the keys that all
    methods of the stage share, such as the gaps of a flow. Another plug-in also starts from its own defaults.
    A kind that extends the present one keeps its values. ``only_known`` skips keys and sections that are not there.
    """
    values = {name: getattr(options, name) for name in type(options).model_fields}
    if isinstance(options, PluginOptions) and changes.get("name", options.name) != options.name:
        values = {key: value for key, value in values.items() if key not in PluginOptions.model_fields}
    for key, change in changes.items():
        old = values.get(key)
        if not isinstance(change, Mapping):
            values |= {} if only_known and key not in values else {key: change}
        elif isinstance(old, Method) and change.get("kind", old.kind) != old.kind:
            values[key] = _of_another_kind(old, change)
        elif isinstance(old, Options):
            values[key] = laid_over(old, change, only_known=only_known)
        elif isinstance(options, OptimizeOptions) and isinstance(old, dict):
            values[key] = deep_merge(old, change)
        elif isinstance(options, PluginOptions) and isinstance(old, dict):
            values[key] = {**old, **change}
        elif not only_known or (key in values and "kind" in change):
            values[key] = change
    return values


@contextlib.contextmanager
def without_inheritance() -> Iterator[None]:
    """Resolve presets as earlier releases did, in which every other kind started from its own defaults."""
    token = _inherits.set(False)
    try:
        yield
    finally:
        _inherits.reset(token)


@contextlib.contextmanager
def with_former_values() -> Iterator[None]:
    """Resolve presets and their variants from the ``FORMER_VALUES``."""
    token = _has_former_values.set(True)
    try:
        with without_warnings():
            yield
    finally:
        _has_former_values.reset(token)


def _of_another_kind(old: Method, changes: Mapping[str, Any]) -> dict[str, Any]:
    """The values of the kind that ``changes`` names, with those that it takes over from the method ``old``."""
    bases = [base for base in type(old).__mro__ if issubclass(base, Method)]
    stage = next(base for base in bases if Method in base.__bases__)
    new = method_named(stage, changes["kind"]) if isinstance(changes["kind"], str) else None
    for base in bases if _inherits.get() else ():
        is_concrete = not base.model_fields["kind"].is_required()  # the base class of a stage has no default kind
        if new and issubclass(new, base) and is_concrete:
            return deep_merge(_inherited(dict(old), _defaults(base), _defaults(new)), changes)
    return {**{name: getattr(old, name) for name in stage.model_fields}, **changes}


def _defaults(method: type[Method]) -> dict[str, Any]:
    fields = {name: field for name, field in method.model_fields.items() if not field.is_required()}
    return {name: field.get_default(call_default_factory=True) for name, field in fields.items()}


def _inherited(
    values: Mapping[str, Any], base_defaults: Mapping[str, Any], subclass_defaults: Mapping[str, Any]
) -> dict[str, Any]:
    """Keep a preset's value where the subclass keeps the default of its base; else take the subclass's default."""
    found = dict(subclass_defaults)
    for name in values.keys() & base_defaults.keys() & subclass_defaults.keys():
        versions = values[name], base_defaults[name], subclass_defaults[name]
        if all(isinstance(one, Options) and not isinstance(one, Method) for one in versions):
            found[name] = _inherited(*map(dict, versions))
        elif subclass_defaults[name] == base_defaults[name]:
            found[name] = values[name]
    return found


def _parsed(value: Mapping[str, Any], source: str) -> Preset:
    tracker = TRACKERS.get(value.get("tracker"))
    if tracker is None:
        raise ConfigError(f"{source}: unknown tracker {value.get('tracker')!r}", cure=nearest("", TRACKERS))
    return checked(tracker, value, source, {TOP_LEVEL: Config})


def _published(name: str) -> Preset:
    if _has_former_values.get() and name in FORMER_VALUES:
        return _parsed(laid_over(_built_in(name), FORMER_VALUES[name]), f"preset {name}")
    if name in built_in_names():
        return _built_in(name)
    return _parsed({"tracker": "plugin", "name": name, "description": load_plugin(name).description}, f"preset {name}")


@functools.cache
def _built_in(name: str) -> Preset:
    return _parsed(read_yaml(FOLDER / f"{name}.yaml"), f"preset {name}")


def _paths(value: Mapping[str, Any], prefix: str = "", *, methods: bool = True) -> Iterator[str]:
    """``flow.iterations`` and so on, of all keys; without ``methods`` none below a section that has a ``kind``."""
    for key, item in value.items():
        has_users_keys = key in ("extra_losses", "plugin_options")
        if isinstance(item, Mapping) and not has_users_keys and (methods or "kind" not in item):
            yield from _paths(item, f"{prefix}{key}.", methods=methods)
        yield f"{prefix}{key}"
