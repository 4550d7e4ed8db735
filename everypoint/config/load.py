"""Reading and checking the user's option files."""

from __future__ import annotations

import os
from collections.abc import Mapping
from typing import Any

from everypoint.config.applications.measure import MeasureOptions
from everypoint.config.reading.checking import checked, deep_merge
from everypoint.config.reading.yaml_file import read_yaml
from everypoint.config.sections import refuse_ignored_queries
from everypoint.config.trackers import ModelPreset
from everypoint.config.user import Config
from everypoint.errors import ConfigError, nearest


def parse_config(value: Mapping[str, Any], source: str = "the configuration") -> Config:
    """The user's keys as a checked :class:`Config`; presets, overrides and per-video parts included."""
    from everypoint.config import presets, variants

    config = checked(Config, value, source, {"overrides.PRESET": ModelPreset})
    variants.check_variants(config, source)
    methods = [run.method for run in variants.runs_of(config, source).values()]
    if config.table.baseline not in (None, *methods):
        raise ConfigError(f"{source}: table.baseline is {config.table.baseline!r}", cure="add it to methods too")
    defined = [*presets.preset_names(), *config.variants]
    for name in config.table.display_names:
        if name not in defined:
            raise ConfigError(
                f"{source}: table.display_names has the unknown method {name!r}, {nearest(name, defined)}"
            )
    known = ["all", *defined]
    for name in config.overrides:
        if name not in known:
            raise ConfigError(f"{source}: overrides has the unknown preset {name!r}, {nearest(name, known)}")
        if name not in ("all", *config.methods, *config.variants):
            presets.overridden_preset(name, config.overrides, source)  # without warnings, since it is not in use
    presets.check_overrides_for_all(config.overrides.get("all", {}), source)
    if not any("random" in video.queries for video in config.per_video.values()):  # else some may use the grid
        refuse_ignored_queries(dict(config.queries), f"{source}: queries")
    for name, video in config.per_video.items():
        refuse_ignored_queries(video.queries, f"{source}: per_video.{name}.queries")
        if video.seed != config.seed and {video.seed, config.seed} <= set(config.seeds or ()):
            what = f"{source}: per_video.{name}.seed is {video.seed}"
            raise ConfigError(what, "seeds has it too, so one fit would count twice", "choose another one")
        for section in ("frames", "queries", "measure"):
            part(config, section, getattr(video, section), f"{source}: per_video.{name}")
    return config


def part(config: Config, section: str, changes: Mapping[str, Any], source: str) -> Any:
    """A section of the configuration with a video's own changes laid over it."""
    base = getattr(config, section)
    return checked(type(base), deep_merge(base.model_dump(), changes), f"{source}.{section}") if changes else base


def load_config(path: str | os.PathLike[str]) -> Config:
    """Read and check the user's file; raises :class:`ConfigError` with one sentence."""
    return parse_config(read_yaml(path), str(path))


def read_measure(path: str | os.PathLike[str] | None) -> dict[str, Any]:
    """The checked keys of a ``NAME.measure.yaml``; none without a path."""
    return (
        checked(MeasureOptions, read_yaml(path), str(path)).model_dump(mode="json", exclude_unset=True) if path else {}
    )
