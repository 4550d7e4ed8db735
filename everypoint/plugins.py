"""How plug-ins describe themselves, and how the trackers of other packages are found. See ``docs/plugins.md``."""

import functools
import inspect
import numbers
import re
import sys
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from importlib.metadata import EntryPoint, entry_points
from typing import Any, Literal, NamedTuple, Self

from everypoint.errors import ConfigError, EverypointError, MissingPackageError, is_stop, nearest

NAME = re.compile(r"(?!all$|.*-seed\d+$)[a-z0-9][a-z0-9_+-]{0,47}")  # it becomes a folder and a key of overrides


class TrackerError(EverypointError):
    """A tracker's function does not follow the interface."""


@dataclass(frozen=True, kw_only=True)
class Tracker:
    """A decorator that describes a function ``(frames, queries) -> (positions, visibility)``.

    Args:
        causal: it tracks only forward in time, so it is called again with the reversed video.
        first_frame_only: it is causal, and all queries of a call must lie in the call's first frame.
        stateful: it is causal, and is called per frame: ``(frame, queries, state) -> (positions, visibility, state)``.
        size: (H, W) to which frames are resized for it. None: the working size.
        points_at_once: the largest number of queries per call. None: no limit.
        coordinates: the first pixel's centre is at 0 (``index``) or at 0.5 (``raster``).
        gradients: it needs torch's autograd, which is switched off otherwise.
        version: raise it to compute its results again after a change outside of its own package.
        seconds_per_frame: the time of a call on one core, from which the requests of jobs follow.
        megabytes, megabytes_per_frame: the memory of a call, likewise.
    """

    causal: bool = False
    first_frame_only: bool = False
    stateful: bool = False
    size: tuple[int, int] | None = None
    points_at_once: int | None = None
    coordinates: Literal["index", "raster"] = "index"
    gradients: bool = False
    version: int = 1
    seconds_per_frame: float = 1.0
    megabytes: float = 2500.0
    megabytes_per_frame: float = 0.0

    def __new__(cls, *function: object, **_: object) -> Self:
        if function:
            raise TrackerError("Tracker takes only keywords", cure="write @Tracker(), with its parentheses")
        return super().__new__(cls)

    def __post_init__(self) -> None:
        if self.coordinates not in ("index", "raster"):
            raise TrackerError(f"a tracker's coordinates must be 'index' or 'raster', not {self.coordinates!r}")
        if self.points_at_once is not None and not _is_count(self.points_at_once):
            what = f"a tracker's points_at_once must be a positive integer, not {self.points_at_once!r}"
            raise TrackerError(what, cure="use None for no limit")
        is_pair = isinstance(self.size, tuple | list) and len(self.size) == 2 and all(map(_is_count, self.size))
        if self.size is not None and not is_pair:
            raise TrackerError(f"a tracker's size must be (height, width) in pixels, not {self.size!r}")

    @property
    def is_causal(self) -> bool:
        """Whether it tracks only forward in time."""
        return self.causal or self.first_frame_only or self.stateful

    def __call__[Function: Callable[..., Any]](self, function: Function) -> Function:
        """Attach this description to the function, which stays callable as it is."""
        vars(function)["everypoint_tracker"] = self
        return function


@dataclass(frozen=True, kw_only=True)
class Training:
    """A decorator that describes a loss, a sampling rule, an encoding, a network or the options of a kind of model.

    What a loss or a rule declares becomes an input of the fit. See ``docs/change-omnimotion.md``.

    Args:
        features: it reads the maps of the option ``features``.
        depth: it reads the prior of the option ``depth``.
        arrays: for each of these names, it reads ``VIDEO.NAME.npy``.
        rays: it is a loss that reads ``batch.rays``, and so runs in the steps that render OmniMotion's field.
        capture: it may be replayed in a CUDA graph, which runs none of its Python code.
    """

    features: bool = False
    depth: bool = False
    arrays: Sequence[str] = ()
    rays: bool = False
    capture: bool = False

    def __new__(cls, *function: object, **_: object) -> Self:
        if function:
            raise ConfigError("Training takes only keywords", cure="write @Training(), with its parentheses")
        return super().__new__(cls)

    def __post_init__(self) -> None:
        if isinstance(self.arrays, str) or not all(re.fullmatch(r"[\w-]+", str(name)) for name in self.arrays):
            raise ConfigError(f"arrays must be a list of plain names, not {self.arrays!r}", cure='write ["lidar"]')

    def __call__[Function: Callable[..., Any]](self, plugin: Function) -> Function:
        """Attach this description to a function or class, which otherwise stays as it is."""
        plugin.everypoint_training = self  # type: ignore[attr-defined]
        return plugin

    @classmethod
    def of(cls, plugin: object) -> Training:
        """The description of a plug-in, also through ``functools.partial``; the defaults if it has none."""
        inner = cls.of(plugin.func) if isinstance(plugin, functools.partial) else cls()
        return getattr(plugin, "everypoint_training", inner)


def _is_count(value: object) -> bool:
    return isinstance(value, numbers.Integral) and int(value) > 0


class Plugin(NamedTuple):
    """An installed tracker."""

    function: Callable[..., Any]
    traits: Tracker
    parameters: dict[str, inspect.Parameter]  # the named ones after frames, queries and the state

    @property
    def description(self) -> str:
        """The first line of the function's docstring."""
        return (inspect.getdoc(self.function) or "").partition("\n")[0]


def plugin_names() -> list[str]:
    """The names of the installed trackers. None is imported, so a broken package fails only the runs that use it."""
    return sorted({entry.name for entry in _entry_points(tuple(sys.path))})


def load_plugin(name: str) -> Plugin:
    """Import an installed tracker; raises an :class:`EverypointError` if it is missing or is no tracker."""
    entries = {entry.value: entry for entry in _entry_points(tuple(sys.path)) if entry.name == name}
    if not entries:
        raise ConfigError(f"no installed package has the tracker {name!r}", cure=nearest(name, plugin_names()))
    if len(entries) > 1:
        raise TrackerError(f"several trackers are called {name}", " and ".join(sorted(entries)), "uninstall one")
    if not NAME.fullmatch(name):
        cure = "name its entry point with up to 48 lower-case letters, digits and _ + -, but not all or NAME-seedN"
        raise TrackerError(f"a tracker cannot be called {name!r}", cure=cure)
    (entry,) = entries.values()
    try:
        function = entry.load()
    except (Exception, SystemExit) as error:  # an import runs any code
        if isinstance(error, EverypointError) or is_stop(error):
            raise
        cure = "install the packages that it needs, and check its entry point"
        raise MissingPackageError(f"the tracker {name} ({entry.value}) cannot be imported", str(error), cure) from error
    try:
        signature = inspect.signature(function)
        positional = signature.bind_partial("frames", "queries").arguments
    except TypeError, ValueError:
        raise TrackerError(f"the tracker {name} ({entry.value}) must be a function of frames and queries") from None
    named = {
        key: parameter
        for key, parameter in signature.parameters.items()
        if key not in positional and parameter.kind in (parameter.POSITIONAL_OR_KEYWORD, parameter.KEYWORD_ONLY)
    }
    traits = getattr(function, "everypoint_tracker", Tracker())
    if traits.stateful and named.pop("state", None) is None:
        raise TrackerError(
            f"the stateful tracker {name} ({entry.value}) must be a function of frame, queries and state"
        )
    return Plugin(function, traits, named)


@functools.cache
def _entry_points(search_path: tuple[str, ...]) -> list[EntryPoint]:
    """Our entry points that name a function; those that name a module add methods. The argument is the cache's key."""
    return [entry for entry in entry_points(group="everypoint") if entry.attr]
