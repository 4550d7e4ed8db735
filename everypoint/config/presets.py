"""Presets: named methods with their options, one YAML file each in ``everypoint/presets``, and installed trackers."""

from __future__ import annotations

import functools
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from everypoint.config.base import Method, Options, method_named
from everypoint.config.effects import warn_of_ignored
from everypoint.config.features import Vit
from everypoint.config.optimize import OptimizeOptions
from everypoint.config.reading.checking import TOP_LEVEL, checked, deep_merge
from everypoint.config.reading.yaml_file import read_yaml
from everypoint.config.trackers import TRACKERS, ModelPreset, Preset
from everypoint.config.trained.plugin import PluginOptions
from everypoint.config.user import Config
from everypoint.errors import ConfigError, nearest
from everypoint.plugins import load_plugin, plugin_names

FOLDER = Path(__file__).resolve().parents[1] / "presets"


def preset_names() -> list[str]:
    """Names of all presets, including the trackers of other packages."""
    return sorted({*built_in_names(), *plugin_names()})


def built_in_names() -> list[str]:
    """Names of our own presets. A plug-in cannot replace one."""
    return sorted(path.stem for path in FOLDER.glob("*.yaml"))


def load_preset(
    name: str, overrides: Mapping[str, Mapping[str, Any]] | None = None, source: str = "the configuration"
) -> Preset:
    """A preset with ``overrides["all"]`` and then ``overrides[name]`` laid over it.

    Keys under ``all`` change only presets that have them. Raises :class:`ConfigError` for an unknown name, or for a
    key or value that does not fit.
    """
    preset = overridden_preset(name, overrides or {}, source)
    if overrides:
        warn_of_ignored(name, _published(name), preset)
    return preset


def overridden_preset(name: str, overrides: Mapping[str, Any], source: str) -> Preset:
    """As :func:`load_preset`, without warnings of options that have no effect."""
    if name not in built_in_names() and name not in plugin_names():
        raise ConfigError(f"{source}: unknown preset {name!r}, {nearest(name, preset_names())}")
    preset = _published(name)
    for group in ("all", name):
        if changes := overrides.get(group):
            preset = changed_preset(preset, changes, f"{source}: overrides.{group}", only_known=group == "all")
    return preset


def changed_preset(preset: Preset, changes: Mapping[str, Any], source: str, *, only_known: bool = False) -> Preset:
    """A preset with checked changes; see :func:`laid_over`."""
    if isinstance(preset, ModelPreset) and isinstance(changes.get("source"), str):
        preset = _parsed(laid_over(preset, _taught_by(changes["source"], source)), source)
    return _parsed(laid_over(preset, changes, only_known=only_known), source)


def existing_options(options: Options, stored: Mapping[str, Any]) -> dict[str, Any]:
    """Stored changes to ``options``, without the keys that only the release which wrote them had."""
    found = {key: value for key, value in stored.items() if key in type(options).model_fields}
    for key, value in found.items():
        section = getattr(options, key)
        if isinstance(section, Options) and isinstance(value, Mapping) and not _is_other_kind(section, value):
            found[key] = existing_options(section, value)
    return found


def _is_other_kind(section: Any, changes: Mapping[str, Any]) -> bool:
    return isinstance(section, Method) and changes.get("kind", section.kind) != section.kind


def _taught_by(tracker: str, source: str) -> dict[str, Any]:
    """The changes for which ``source: TRACKER`` stands. They replace the tracker of an earlier ``source``."""
    changes: dict[str, Any] = {"flow": None}
    if tracker == "cotracker":
        changes["features"] = Vit(model="dinov2-vits14")
        changes["sparse"] = {"quick": None, "cotracker": {"grid": 48}, "plugin": None, "appearance_threshold": 0.5}
    elif tracker == "quick":
        changes = {"sparse": {"quick": {}, "cotracker": None, "plugin": None, "appearance_threshold": None}}
    elif tracker in plugin_names():
        changes["sparse"] = {"quick": None, "cotracker": None, "plugin": {"name": tracker}}
    else:
        known = ["quick", "cotracker", *plugin_names()]
        raise ConfigError(f"{source}: unknown source {tracker!r}, {nearest(tracker, known)}")
    return changes


def check_overrides_for_all(changes: Mapping[str, Any], source: str) -> None:
    """Raise :class:`ConfigError` for a key that no preset has: it is misspelt."""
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
        elif _is_other_kind(old, change):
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


def _of_another_kind(old: Method, changes: Mapping[str, Any]) -> dict[str, Any]:
    """The values of the kind that ``changes`` names, with those that it takes over from the method ``old``."""
    bases = [base for base in type(old).__mro__ if issubclass(base, Method)]
    stage = next(base for base in bases if Method in base.__bases__)
    new = method_named(stage, changes["kind"]) if isinstance(changes["kind"], str) else None
    for base in bases:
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
