"""Options of another package's tracker, as a preset and as a source of tracks."""

import dataclasses
import inspect
import math
from collections.abc import Iterator, Mapping
from typing import Annotated, Any

from pydantic import Field, PositiveInt, TypeAdapter, ValidationError, model_validator

from everypoint.config.base import Options, Weights
from everypoint.config.cost import Cost, Size
from everypoint.errors import ConfigError, nearest
from everypoint.plugins import Plugin, Tracker, load_plugin

SUPPLIED = ("device", "weights")  # the parameters of a function that are not among its own options
PLAIN_TYPES = (bool, int, float, str, tuple, list)


class PluginOptions(Options):
    """A tracker of another package. Its function gives the defaults."""

    name: str = Field("", description="The name of the tracker's entry point.")
    options: dict[str, Any] = Field({}, description="The keyword arguments of its function.")
    weights: Weights | None = Field(None, description="The path of a weight file, if its function takes `weights`.")
    size: tuple[PositiveInt, PositiveInt] | None = Field(
        None, description="[height, width] to which frames are resized for it. Null: the working size."
    )
    points_at_once: PositiveInt | None = Field(None, description="The most queries per call. Null: no limit.")
    visibility: Annotated[float, Field(gt=0, le=1)] = Field(0.5, description="Least visibility that counts as visible.")
    version: int = Field(1, description="The version of its code. Another value computes its results again.")

    @model_validator(mode="before")
    @classmethod
    def _with_defaults(cls, values: Any) -> Any:
        """Fill in the function's defaults, so that results depend on them as on any other option."""
        if not isinstance(values, Mapping):
            return values
        if not values.get("name"):  # the schema cannot require it, because it also describes overrides
            raise ValueError("it needs the key name, which chooses an installed tracker")
        plugin = load_plugin(values["name"])
        for key in values.keys() & plugin.parameters.keys() - {*cls.model_fields, *SUPPLIED}:
            raise ValueError(f"the key {key!r} belongs under options")
        defaults = {key: getattr(plugin.traits, key) for key in ("size", "points_at_once", "version")}
        if weights := plugin.parameters.get("weights"):
            defaults["weights"] = None if weights.default in (weights.empty, None) else str(weights.default)
        elif values.get("weights"):
            raise ValueError(f"the tracker {values['name']} takes no weights")
        return {**defaults, **values, "options": _keyword_arguments(plugin, values.get("options") or {})}

    @property
    def traits(self) -> Tracker:
        """The function's description with the user's changes."""
        return dataclasses.replace(load_plugin(self.name).traits, size=self.size, points_at_once=self.points_at_once)

    @property
    def needs_device(self) -> bool:
        """Whether the function takes a device."""
        return "device" in load_plugin(self.name).parameters

    @property
    def is_causal(self) -> bool:
        """Whether the function answers each frame from the past alone."""
        return self.traits.is_causal

    @property
    def reads_on_demand(self) -> bool:
        """Whether the function takes one frame at a time."""
        return self.traits.stateful

    def check_weights(self) -> None:
        """Raise :class:`ConfigError` if the function needs weights, and none are named."""
        parameter = load_plugin(self.name).parameters.get("weights")
        if parameter and parameter.default is not None and not self.weights:
            cure = "name their file in its option weights, or in sparse.plugin.weights of a model that it teaches"
            raise ConfigError(f"the tracker {self.name} needs weights", cure=cure)

    def weights_used(self) -> Iterator[tuple[str, str]]:
        return (used for used in super().weights_used() if used[1])

    def calls_cost(self, size: Size, points: int) -> Cost:
        """The cost of tracking the points of one query frame.

        The video and the function's copy of it are in memory, unless the function takes one frame at a time.
        """
        traits = self.traits
        calls = math.ceil(points / self.points_at_once) if self.points_at_once else 1
        copies = 2 * math.prod(self.size) if self.size else size.pixels
        pixels = 0 if traits.stateful else size.pixels + copies
        per_frame = traits.megabytes_per_frame + 3e-6 * pixels + 60e-6 * points
        return Cost(calls * size.frames * traits.seconds_per_frame, traits.megabytes + size.frames * per_frame)


def _keyword_arguments(plugin: Plugin, given: Any) -> dict[str, Any]:
    """The function's plain defaults, replaced by the ``given`` values. These must have the type of their default."""
    if not isinstance(given, Mapping):
        raise ValueError("options should be keys and values")
    defaults = {key: parameter.default for key, parameter in plugin.parameters.items() if key not in SUPPLIED}
    if required := [key for key, default in defaults.items() if default is inspect.Parameter.empty]:
        raise ValueError(f"the parameter {required[0]} of the tracker's function needs a default")
    arguments = {key: default for key, default in defaults.items() if default is None or type(default) in PLAIN_TYPES}
    for key, value in given.items():
        if key not in defaults:
            raise ValueError(f"unknown key {key!r} under options, {nearest(key, defaults)}")
        kind = type(defaults[key])
        try:
            arguments[key] = TypeAdapter(kind).validate_python(value) if kind in PLAIN_TYPES else value
        except ValidationError:
            raise ValueError(f"options.{key} is {value!r}, but its default has the type {kind.__name__}") from None
    return arguments
