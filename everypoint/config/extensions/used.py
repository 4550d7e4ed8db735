"""The plug-ins that some options use, and the digests of their code."""

import contextlib
import functools
import uuid
from collections.abc import Callable
from importlib.metadata import entry_points
from typing import Any

from everypoint.config.base import Method, Options
from everypoint.config.extensions.digest import WHOLE, source_digest
from everypoint.config.extensions.functions import check_options, entry_point_of, function_named, passed_functions
from everypoint.config.models import FieldOptions, NvpOptions
from everypoint.config.optimize import OptimizeOptions
from everypoint.config.trained.plugin import PluginOptions
from everypoint.errors import MissingPackageError
from everypoint.plugins import Training, load_plugin

KIND, TRACKER = "kind ", "tracker "  # precede the names of such plug-ins; functions of the training have plain names
MODULE_ATTRIBUTES = ("implementation", "track_training", "match_training")

_digests: dict[int, tuple[Any, str]] = {}  # by the id of a loaded plug-in, which is kept alive here


def plugins_in(*sections: Options) -> dict[str, Callable[[], str]]:
    """By the name of each plug-in in these options: a function that imports it and returns its digest."""
    found: dict[str, Callable[[], str]] = {}
    for options in sections:
        if isinstance(options, Method) and _is_foreign(type(options)):
            found[KIND + options.kind] = functools.partial(_kind_digest, type(options))
        if isinstance(options, PluginOptions):
            found[TRACKER + options.name] = functools.partial(_tracker_digest, options.name)
        found |= {name: functools.partial(_function_digest, name) for name in _function_names(options) if name}
        found |= plugins_in(*(value for _, value in options if isinstance(value, Options)))
    return found


def installed_code(options: Options) -> dict[str, str]:
    """The digests of the plug-ins in these options, except those that Python has passed."""
    return {name: digest() for name, digest in plugins_in(options).items() if name not in passed_functions()}


def declared_inputs(options: OptimizeOptions) -> Training:
    """All that the losses and the rule of a training read. Raises :class:`ConfigError` if their options do not fit.

    A missing plug-in declares nothing, so that its results still open. A new fit reports it.
    """
    found = []
    for name in options.losses_and_rule:
        with contextlib.suppress(MissingPackageError):
            check_options(name, options.plugin_options.get(name, {}))
            found.append(Training.of(function_named(name)))
    arrays = sorted({name for one in found for name in one.arrays})
    flags = {name: any(getattr(one, name) for one in found) for name in ("features", "depth", "rays")}
    return Training(arrays=arrays, **flags)


def plugins_of_step(model: Options, options: OptimizeOptions) -> dict[str, Training]:
    """The descriptions of the plug-ins that compute a training step's losses, by name."""
    names = [*plugins_in(model), *options.losses]
    return {name: Training.of(type(model) if name.startswith(KIND) else function_named(name)) for name in names}


def _function_names(options: Options) -> list[str | None]:
    if isinstance(options, OptimizeOptions):
        return [*options.losses_and_rule]
    if isinstance(options, NvpOptions):
        return [options.encoding, options.network]
    return [options.plugin_encoding] if isinstance(options, FieldOptions) else []


def _is_foreign(kind: type) -> bool:
    return issubclass(kind, Method) and not kind.__module__.startswith("everypoint.")


def _kind_digest(kind: type[Method]) -> str:
    modules = [getattr(kind, attribute, "") for attribute in MODULE_ATTRIBUTES]
    own = [module for module in modules if module and not module.startswith("everypoint.")]  # ours may move
    return _digest_as_loaded(kind, kind.__module__, WHOLE, own)


def _tracker_digest(name: str) -> str:
    function = load_plugin(name).function
    entry = next(entry for entry in entry_points(group="everypoint", name=name) if entry.attr)
    return _digest_as_loaded(function, entry.module, entry.attr, [])


def _function_digest(name: str) -> str:
    if name in passed_functions():  # it may depend on any state of the caller, so it never counts as unchanged
        return uuid.uuid4().hex
    entry = entry_point_of(name)
    return _digest_as_loaded(function_named(name), entry.module, entry.attr, [])


def _digest_as_loaded(plugin: Any, module: str, attribute: str, more_modules: list[str]) -> str:
    """The digest at a plug-in's first use. After an edit, this process runs the old code until it reloads that."""
    if id(plugin) not in _digests:
        _digests[id(plugin)] = plugin, source_digest(module, attribute.partition(".")[0], more_modules)
    return _digests[id(plugin)][1]
