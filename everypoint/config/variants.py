"""Resolves variants and seeds into runs. A run is a method with one seed, and its name is that of its folders."""

import graphlib
import json
import re
from collections.abc import Iterable, Iterator, Mapping
from typing import NamedTuple

from everypoint.config.depth import DepthFiles
from everypoint.config.effects import changed_options, flat_options, warn_of_ignored
from everypoint.config.extensions.used import plugins_in
from everypoint.config.presets import changed_preset, load_preset, preset_names
from everypoint.config.reading.file_names import windows_refuses
from everypoint.config.trackers import ModelPreset, Preset
from everypoint.config.user import Config
from everypoint.errors import ConfigError, nearest

MAX_NAME_BYTES = 48
NAME = re.compile(r"\w[\w.+-]*")
SEED_SUFFIX = re.compile(r"-seed\d+$")
# Options of a model that finished weights do not depend on.
OF_TRAINING = re.compile(r"model\.(losses\.|sampler\.|nvp\.freeze_code|field\.(samples|use_max_loc|occlusion_th))")


class Run(NamedTuple):
    """A preset or variant with one seed."""

    method: str
    preset: Preset
    seed: int | None = None  # None: that of the video
    start: str | None = None  # the run whose finished model it trains further


def runs_of(config: Config, source: str = "the configuration") -> dict[str, Run]:
    """All runs of a checked configuration, by name. Only motion models depend on a seed, so other methods run once.

    The run with the configuration's own ``seed`` has the plain name, so a list of seeds reuses finished models.
    """
    runs = {}
    for method in _with_starts(config, config.methods):
        preset = preset_of(config, method, source)
        preset.check_weights()
        start = start_of(config, method)
        seeds = config.seeds if config.seeds and preset.fits_model else [config.seed]
        for seed in seeds:
            suffix = "" if seed == config.seed else f"-seed{seed}"
            runs[method + suffix] = Run(method, preset, seed if suffix else None, start and start + suffix)
    return runs


def versioned_runs(config: Config, source: str) -> tuple[Config, dict[str, Run]]:
    """A configuration whose ``plugin_code`` has the versions of all its plug-ins, and its runs."""
    runs = runs_of(config, source)
    used = plugins_in(*(run.preset for run in runs.values()))
    versions = {name: config.plugin_code.get(name) or digest() for name, digest in used.items()}
    return config.model_copy(update={"plugin_code": versions}), runs


def preset_of(config: Config, name: str, source: str = "the configuration") -> Preset:
    """The options of a preset or variant."""
    if name not in config.variants:
        return load_preset(name, config.overrides, source)
    root, *variants = lineage(config, name)
    base = preset = load_preset(root, config.overrides, source)
    for variant in variants:
        base = preset.model_copy(update={"description": ""})
        preset = changed_preset(base, config.variants[variant].changes, f"{source}: variants.{variant}")
        preset = changed_preset(preset, config.overrides.get(variant, {}), f"{source}: overrides.{variant}")
    warn_of_ignored(name, base, preset)
    return preset.model_copy(update={"description": preset.description or _description(config, name, base, preset)})


def depth_folders(runs: Mapping[str, Run]) -> set[str]:
    """The values of ``depth.folder`` from which these runs read the user's depth."""
    priors = (getattr(run.preset, "depth", None) for run in runs.values())
    return {depth.folder for depth in priors if isinstance(depth, DepthFiles) and depth.folder}


def check_variants(config: Config, source: str) -> None:
    """Raise :class:`ConfigError` for the first mistake in the variants, or in the names of methods."""
    _check_names(config.variants, source)
    known = [*preset_names(), *config.variants]
    for name in config.methods:
        if name not in known:
            raise ConfigError(f"{source}: unknown preset {name!r}, {nearest(name, known)}")
    needs = {name: _needs(config, name) for name in config.variants}
    for name, others in needs.items():
        if not others:
            raise ConfigError(f"{source}: variants.{name} names no preset", cure="add a key such as preset: quick")
        for other in others:
            if other not in known:
                raise ConfigError(
                    f"{source}: variants.{name} has the unknown preset {other!r}, {nearest(other, known)}"
                )
    try:
        graphlib.TopologicalSorter(needs).prepare()
    except graphlib.CycleError as error:
        circle = " -> ".join(reversed(error.args[1]))
        raise ConfigError(f"{source}: variants form a circle", circle, "derive one of them from a preset") from None
    for name in config.variants:
        preset = preset_of(config, name, source)
        if (start := start_of(config, name)) and (why := why_not_continued(preset_of(config, start, source), preset)):
            raise ConfigError(f"{source}: variants.{name} cannot start from {start}", why)


def why_not_continued(start: Preset, preset: Preset) -> str:
    """Why a preset cannot train the model of ``start`` further; empty if it can."""
    if not (isinstance(start, ModelPreset) and isinstance(preset, ModelPreset)):
        return "both must be motion models"
    if bool(start.long_tracks) != bool(preset.long_tracks):
        return "only one of them learns from long tracks"
    for path in changed_options(start, preset):
        if path.startswith(("model.", "windows.frames", "windows.above")) and not OF_TRAINING.match(path):
            return f"they differ in {path}, on which the finished weights depend"
    return ""


def idle_options(config: Config, runs: Mapping[str, Run]) -> Iterator[str]:
    """Sentences about options that change nothing in these runs."""
    methods = {run.method: run for run in runs.values()}
    used = {name for method in methods for name in lineage(config, method)}
    if unused := [name for name in config.variants if name not in used]:
        yield f"these variants do not run, because methods does not list them: {', '.join(unused)}."
    if config.seeds and not any(run.preset.fits_model for run in runs.values()):
        yield "seeds has no effect: only motion models depend on a seed."
    dense = (config.dense.methods or methods) if config.dense.frames else ()
    if unable := [name for name, run in methods.items() if name in dense and not run.preset.has_dense]:
        yield f"dense.frames has no effect on {', '.join(unable)}: quick and the motion models can track every pixel."
    first: dict[str, str] = {}
    for name, run in methods.items():
        twin = first.setdefault(json.dumps([run.preset.depends(), run.start]), name)
        if twin != name:
            yield f"{name} has the same options as {twin}, so their results are equal."
    known = {path for run in methods.values() for path in flat_options(run.preset.model_dump())}
    for path, value in flat_options(config.overrides.get("all", {})).items():
        if value is not None and not any(f"{option}.".startswith(f"{path}.") for option in known):
            yield f"overrides.all.{path} has no effect: no method of this run has that option."


def _check_names(names: Iterable[str], source: str) -> None:
    """Results move between systems, so names must suit all of them, also where case does not count."""
    taken = {name: f"the preset {name}" for name in preset_names()} | {"all": "overrides.all"}
    for name in names:
        what = f"{source}: a variant cannot be called {name!r}"
        if not NAME.fullmatch(name) or len(name.encode()) > MAX_NAME_BYTES:
            cure = f"use up to {MAX_NAME_BYTES} letters, digits and _ . + -, starting with a letter or digit"
            raise ConfigError(what, "its name becomes a folder", cure)
        if why := windows_refuses(name):
            raise ConfigError(what, why, "choose another name")
        if SEED_SUFFIX.search(name.casefold()):
            raise ConfigError(what, "names that end in -seedN belong to the runs of seeds", "choose another name")
        if other := taken.get(name.casefold()):
            raise ConfigError(what, f"it clashes with {other}", "choose another name")
        taken[name.casefold()] = f"the variant {name}"


def _needs(config: Config, name: str) -> list[str]:
    """The methods that a variant names. It changes the first one."""
    variant = config.variants[name]
    return [other for other in (variant.preset, variant.start_from) if other]


def lineage(config: Config, name: str) -> list[str]:
    """A preset, and then the variants that lead from it to ``name``."""
    names = [name]
    while names[-1] in config.variants:
        names.append(_needs(config, names[-1])[0])
    return names[::-1]


def start_of(config: Config, name: str) -> str | None:
    """The method whose model a variant trains further. It inherits ``start_from`` like any other key."""
    starts = (config.variants[variant].start_from for variant in reversed(lineage(config, name)[1:]))
    return next(filter(None, starts), None)


def _with_starts(config: Config, methods: Iterable[str]) -> list[str]:
    """These methods, each after those whose models it needs."""
    found: list[str] = []
    for method in methods:
        chain = [method]
        while start := start_of(config, chain[-1]):
            chain.append(start)
        found += reversed(chain)
    return list(dict.fromkeys(found))


def _description(config: Config, name: str, base: Preset, preset: Preset) -> str:
    text = _needs(config, name)[0]
    if changes := changed_options(base, preset):
        text += " with " + ", ".join(f"{path}: {json.dumps(value)}" for path, value in changes.items())
    if start := start_of(config, name):
        text += f", starting from the model of {start}"
    return f"{text}."
