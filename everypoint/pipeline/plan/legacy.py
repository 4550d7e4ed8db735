"""Finished models of a preset whose recipe has changed since. They keep their recipe, so they are not fitted again."""

from __future__ import annotations

import contextlib
import itertools
import pickletools
from collections.abc import Callable, Mapping
from pathlib import Path

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.weights import torch_index
from everypoint.base.artifacts.window_models import has_windows, load_index, read_window
from everypoint.config.extensions.used import KIND, plugins_in
from everypoint.config.presets import former_preset, without_inheritance
from everypoint.config.trackers import ModelPreset, Preset
from everypoint.config.user import Config
from everypoint.config.variants import Run, preset_of
from everypoint.errors import ArtifactError, ConfigError
from everypoint.pipeline.plan.preset_jobs import recipe_of
from everypoint.pipeline.stages.framework.job import Recipe

MARK = "former-recipe.txt"  # it outlasts the model, which Snakemake deletes before a new fit
NOTE = "This model keeps the recipe that it was fitted with. Delete this folder to fit the current one.\n"
WHOLE = "whole-video.txt"
WHOLE_NOTE = "This model covers the whole video at once. Delete this folder to fit it in temporal windows.\n"


def whole_frames(folder: Path) -> float:
    """The frames of the single model in a folder of the stage optimize; 0 without one, infinite if it is marked."""
    if (folder / WHOLE).exists():
        return float("inf")
    with contextlib.suppress(ValueError):  # the file's operations are listed, never carried out
        operations = itertools.islice(pickletools.genops(torch_index(folder / "model.pt")), 100)
        values = (value for operation, value, _ in operations if value is not None and "PUT" not in operation.name)
        return next((int(value) for key, value in itertools.pairwise(values) if key == "frames"), 0)
    return 0


def mark(folder: Path, name: str, *, marked: bool = True) -> None:
    """Note whether this folder keeps its recipe (``MARK``), or a single model of a long video (``WHOLE``)."""
    if not marked:
        (folder / name).unlink(missing_ok=True)
    elif not (folder / name).exists():
        atomic.write_text(folder / name, WHOLE_NOTE if name == WHOLE else NOTE)


def plugin_kind(preset: Preset | None) -> str:
    """The kind of a preset's model if a plug-in defines it; otherwise empty."""
    if isinstance(preset, ModelPreset) and KIND + preset.model.kind in plugins_in(preset.model):
        return preset.model.kind
    return ""


def former_recipe(config: Config, name: str, run: Run) -> Preset | None:
    """The options that an earlier release gave to a run. A plug-in's kind did not keep the preset's values then."""
    if not plugin_kind(run.preset):
        return former_preset(name, config.overrides)
    return uninherited(run.preset, lambda: preset_of(config, run.method))


def uninherited(preset: Preset, resolve: Callable[[], Preset]) -> ModelPreset | None:
    """A preset as earlier releases resolved it: a plug-in's kind of model started from its own defaults.

    ``resolve`` is the call that has returned the preset. None without such a kind, or if nothing differs.
    """
    if plugin_kind(preset):
        with without_inheritance(), contextlib.suppress(ConfigError):
            former = resolve().model_copy(update={"description": preset.description})
            if isinstance(former, ModelPreset) and former != preset:
                return former
    return None


def uninherited_jobs(config: Config, name: str, runs: Mapping[str, Run]) -> Recipe | None:
    """The jobs of a run with its :func:`uninherited` options, if it has any."""
    run = runs[name]
    former = former_recipe(config, name, run) if plugin_kind(run.preset) else None
    return recipe_of(name, {**runs, name: run._replace(preset=former)}) if former else None


def has_former_model(folder: Path, recipe: Preset | None = None) -> bool:
    """Whether a folder of the stage optimize belongs to a model of a :func:`former_recipe`.

    Such a model has no record of its plug-in's code or, without a plug-in, has not learned from long tracks.
    """
    if (folder / MARK).exists():
        return True
    if kind := plugin_kind(recipe):
        return _lacks_plugin_code(folder / "model.pt", kind.encode())
    pickled = torch_index(folder / "model.pt")
    return bool(pickled) and b"long_tracks" not in pickled


def _lacks_plugin_code(path: Path, kind: bytes) -> bool:
    """Whether a file has a model of this kind without a record of its code. Its pickle is searched, not loaded."""
    pickled = torch_index(path)
    if has_windows(path):
        with contextlib.suppress(ArtifactError):
            pickled = torch_index(read_window(path, load_index(path), 0))
    pickled_kind = len(kind).to_bytes(4, "little") + kind
    return pickled_kind in pickled and b"plugin_code" not in pickled
