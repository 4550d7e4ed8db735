"""Finds the functions that change a motion model or its training. See ``docs/change-omnimotion.md``."""

import contextlib
import functools
import inspect
import sys
from collections.abc import Callable, Iterator, Mapping
from contextvars import ContextVar
from importlib.metadata import EntryPoint, entry_points
from typing import Any

from everypoint.config.extensions.failures import described
from everypoint.errors import ConfigError, MissingPackageError, is_stop, nearest

GROUP = "everypoint.training"
Functions = Mapping[str, Callable[..., Any]]

_passed: ContextVar[Functions] = ContextVar("plug-ins passed from Python")


@contextlib.contextmanager
def passing(functions: Functions | None) -> Iterator[None]:
    """Within the block, options can name these functions. They take precedence over installed ones."""
    functions = functions or {}
    if not isinstance(functions, Mapping) or not all(map(callable, functions.values())):
        raise ConfigError("plugins must map names to functions", cure='write plugins={"rigid": rigid}')
    token = _passed.set(dict(functions))
    try:
        yield
    finally:
        _passed.reset(token)


def passed_functions() -> Functions:
    """The functions of the enclosing :func:`passing`."""
    return _passed.get({})


def entry_point_of(name: str) -> EntryPoint:
    """The entry point of an installed function; raises :class:`MissingPackageError` if there is none."""
    return _find_entry_point(name, tuple(sys.path))


@functools.cache
def _find_entry_point(name: str, _search_path: tuple[str, ...]) -> EntryPoint:
    """Each search reads the metadata of all packages. A failed one is not cached, so a later installation counts."""
    installed = entry_points(group=GROUP)
    entries = {entry.value: entry for entry in installed.select(name=name)}
    if not entries:
        known = sorted({*installed.names, *passed_functions()})
        cure = f"install a package with this entry point in the group {GROUP}, or pass it as plugins in Python"
        raise MissingPackageError(f"the plug-in {name!r} is missing", nearest(name, known) if known else "", cure)
    if len(entries) > 1:
        raise ConfigError(f"several plug-ins are called {name}", " and ".join(sorted(entries)), "uninstall one")
    return entries.popitem()[1]


def function_named(name: str) -> Callable[..., Any]:
    """The passed or installed function or class of this name."""
    if name in passed_functions():
        return passed_functions()[name]
    entry = entry_point_of(name)
    try:
        function = entry.load()
    except (Exception, SystemExit) as error:  # an import runs any code
        if is_stop(error):
            raise
        cure = "install the packages that it needs, and check its code and its entry point"
        what = f"the plug-in {name} ({entry.value}) cannot be imported"
        raise MissingPackageError(what, described(error), cure) from error
    if not callable(function):
        raise ConfigError(f"the plug-in {name} ({entry.value}) is not a function", cure="write module:function")
    return function


def check_options(name: str, options: Mapping[str, Any]) -> None:
    """Raise :class:`ConfigError` unless a loss or rule takes these options: a class when built, others when called."""
    plugin = function_named(name)
    is_class = isinstance(plugin, type)
    try:
        signature = inspect.signature(plugin if is_class else getattr(plugin, "forward", plugin), follow_wrapped=False)
    except ValueError:  # compiled functions have none
        return
    try:
        signature.bind(*(() if is_class else ("batch",)), **options)
    except TypeError as error:
        cure = f"set optimize.plugin_options.{name} to suit its parameters {signature}"
        raise ConfigError(f"the plug-in {name} cannot be called", str(error), cure) from None
