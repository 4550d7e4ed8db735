"""The configuration of the last run, which its folder of results records for the viewer and for Python."""

import functools
import logging
import os
from pathlib import Path
from typing import Any

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.runs.locations import Locations
from everypoint.config.load import parse_config
from everypoint.config.presets import built_in_names, existing_options, load_preset
from everypoint.config.reading.checking import deep_merge
from everypoint.config.reading.yaml_file import read_yaml
from everypoint.config.sections import ignored_beside_random
from everypoint.config.user import Config
from everypoint.errors import EverypointError

FILE = "run-options.json"
FORMER = "config.yaml"  # of `everypoint run`; results of earlier releases have only this
OF_THE_MACHINE = {"videos", "dataset", "results", "assets", "apptainer_image", "jobs", "shards", "store"}
RENAMED = {"chain-multi": "quick", "cpu": "quick", "fast": "quick", "best": "quick"}  # presets in stored options
DELETED = ("planes", "best-model")  # whose models track by the options in their own files

logger = logging.getLogger(__name__)


def save_run_options(results: Path, config: Config) -> None:
    """Write the options of a run that differ from the defaults and affect its results."""
    options = config.model_dump(mode="json", exclude=OF_THE_MACHINE, exclude_defaults=True)
    if config.store:  # for everypoint clean; relative to the results, with which it may be moved
        options["store"] = Locations(results / FILE).stored(os.path.abspath(os.path.expanduser(config.store)))
    atomic.write_json(results / FILE, options | {"methods": list(config.methods)})  # whose default depends on variants


def load_run_options(results: Path) -> Config:
    """The options of the last run; the defaults if it has recorded none, or if they cannot be used here."""
    try:
        for name, read in (FILE, atomic.read_json), (FORMER, read_yaml):
            if (path := results / name).is_file():
                return parse_config(_migrated(_without_ignored(dict(read(path)))), str(path))
    except (
        EverypointError,
        AttributeError,
        TypeError,
        ValueError,
    ) as error:  # a plug-in of the cluster may be missing here
        logger.warning("the default options are used instead of those of the run: %s", error)
    return Config.model_validate({})


def _migrated(options: dict[str, Any]) -> dict[str, Any]:
    """Stored options with today's names of presets, and without the presets and options that no longer exist."""
    variants, overrides = options.get("variants", {}), options.get("overrides", {})
    deleted = {*DELETED, *(name for name, variant in variants.items() if variant.get("preset") in DELETED)}
    presets = {name: load_preset(name) for name in built_in_names()}

    def existing(preset: str, changes: dict[str, Any]) -> dict[str, Any]:
        return existing_options(presets[preset], changes) if preset in presets else changes

    for keys in (options, *options.get("per_video", {}).values()):
        if methods := keys.pop("methods", None):
            kept = dict.fromkeys(RENAMED.get(name, name) for name in methods if name not in deleted)
            keys["methods"] = list(kept) or ["quick"]
    options["variants"] = {}
    for name in (name for name in variants if name not in deleted):
        named = {key: value for key, value in variants[name].items() if key in ("preset", "start_from")}
        own = {key: RENAMED.get(value, value) for key, value in named.items()}
        options["variants"][name] = existing(own.get("preset", ""), variants[name]) | own
    options["overrides"] = {}
    for name in sorted(overrides.keys() - deleted, key=lambda name: name not in RENAMED):  # today's name wins
        options["overrides"][RENAMED.get(name, name)] = existing(RENAMED.get(name, name), overrides[name])
    if for_all := overrides.get("all"):
        options["overrides"]["all"] = functools.reduce(deep_merge, (existing(name, for_all) for name in presets))
    return options


def _without_ignored(options: dict[str, Any]) -> dict[str, Any]:
    """Remove the options of the grid beside ``random``, which earlier releases have accepted."""
    for keys in (options, *options.get("per_video", {}).values()):
        for name in ignored_beside_random(keys.get("queries", {})):
            del keys["queries"][name]
    return options
