"""Reads and writes model files, which contain everything needed to rebuild a model of any kind."""

from __future__ import annotations

import io
import json
import logging
import os
import zipfile
from pathlib import Path
from typing import Any, BinaryIO

import torch

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.long_tracks import LongTracks, checked
from everypoint.base.artifacts.runs.fit_log import fit_warnings_in
from everypoint.base.artifacts.video import VideoMeta
from everypoint.base.artifacts.weights import first_sentence
from everypoint.base.artifacts.window_models import copy_windows, has_windows
from everypoint.config.base import method_from, method_named
from everypoint.config.extensions.functions import passed_functions, passing
from everypoint.config.extensions.used import installed_code, plugins_in
from everypoint.config.models import ModelMethod
from everypoint.errors import ArtifactError, MissingPackageError
from everypoint.motion.colours import keeps_colours, record_colours
from everypoint.motion.model import VideoModel
from everypoint.motion.probes import CURE, check_probes, mapped_probes
from everypoint.motion.restoring import restored_model
from everypoint.motion.windows import WindowedModel

SCHEMA_VERSION = 1  # of the file
AS_MODEL = "as_model"  # the entry of a checkpoint by which it also is the file of a model
# The arrays of long tracks that a model keeps.
ARRAYS = ("xy", "visible", "first", "appearance", "taught", "key_times", "key_edges", "key_cells", "luma")

logger = logging.getLogger(__name__)


def save_model(path: str | os.PathLike[str], model: VideoModel | WindowedModel, *, colours: bool = False) -> None:
    """Write a model with everything needed to rebuild it, but without pictures of its video, since files are shared.

    A field keeps its colours if ``colours`` or its options ask for that.
    """
    if isinstance(model, WindowedModel):
        inference = None if model.inference == model.window(0).inference else model.inference
        coloured = (_file_of(_content_of(model.window(number), colours=True)) for number in range(len(model.windows)))
        convert = (lambda _: next(coloured)) if colours else _window_without_luma
        copy_windows(model.path, path, {"inference": inference, "warnings": model.warnings}, convert)
        return
    record_colours(model)
    content = _content_of(model, colours=colours)
    atomic.write_with(path, lambda file: torch.save(content, file))


def checkpoint_entries(model: VideoModel) -> dict[str, Any]:
    """What a checkpoint must contain so that :func:`read_model` gives this model."""
    return {AS_MODEL: _content_of(model)}


def _content_of(model: VideoModel, *, colours: bool = False) -> dict[str, Any]:
    """What the file of a model contains."""
    content: dict[str, Any] = {
        "schema_version": SCHEMA_VERSION,
        "frames": model.frames,
        "frame_size": list(model.frame_size),
        "options": model.options.depends(),
        "state": _on_host(model.state_dict() if colours or keeps_colours(model) else model.state_without_pictures()),
    }
    if model.video is not None:
        content |= {"video": model.video.for_models, "preset": model.preset}
    if model.inference is not None:
        content["inference"] = json.dumps(model.inference, sort_keys=True)
    if model.warnings:
        content["warnings"] = model.warnings
    if model.fitted_on:
        content["fitted_on"] = json.dumps(model.fitted_on, sort_keys=True)
    if model.plugin_code:
        content["plugin_code"] = model.plugin_code
    if plugins_in(model.options):
        content |= {"plugin_seed": model.plugin_seed, "probes": mapped_probes(model)}
    if model.loss_state:
        content["loss_state"] = {name: _on_host(state) for name, state in model.loss_state.items()}
    if model.long_tracks is not None:
        arrays = {name: getattr(model.long_tracks, name) for name in ARRAYS}
        content["long_tracks"] = {name: torch.from_numpy(of) for name, of in arrays.items() if of is not None}
        content["calibrated"] = model.calibrated
        content |= {"lacks_luma": True} if model.lacks_luma else {}
    return _without_luma(content)


def _without_luma(content: dict[str, Any]) -> dict[str, Any]:
    """Remove the grey frames from a file's content. :meth:`VideoModel.restore_luma` computes them again."""
    if content.get("long_tracks", {}).pop("luma", None) is not None:
        content["lacks_luma"] = True
    return content


def _window_without_luma(file: bytes) -> bytes:
    """The file of a window without the grey frames that earlier releases have stored."""
    content = torch.load(io.BytesIO(file), map_location="cpu", weights_only=True)
    if "luma" not in content.get("long_tracks", {}):
        return file
    return _file_of(_without_luma(content))


def _file_of(content: dict[str, Any]) -> bytes:
    torch.save(content, file := io.BytesIO())
    return file.getvalue()


def _on_host(state: dict[str, torch.Tensor]) -> dict[str, torch.Tensor]:
    return {name: value.detach().cpu() for name, value in state.items()}


def check_reloading(model: VideoModel) -> None:
    """Raise :class:`MissingPackageError` before a fit, if the plug-ins of its model would differ after loading."""
    if not plugins_in(model.options):
        return
    state = _on_host(model.state_dict())
    twin = restored_model(model.options, model.frames, model.frame_size, model.plugin_seed, state)
    if model.long_tracks is not None:
        twin.keep(model.long_tracks)
    twin = twin.to(next(model.parameters()).device)
    check_probes(twin, mapped_probes(model), "this model could not be loaded after its fit")


def load_model(path: str | os.PathLike[str], device: torch.device | str = "cpu") -> Any:
    """Read a model as :func:`read_model` does, and log the warnings of its fit.

    Older files do not contain these, so the training's log beside a ``model.pt`` tells them.
    """
    model = read_model(path, device)
    if not model.warnings and Path(path).name == "model.pt":
        model.warnings = fit_warnings_in(Path(path).with_name("train.jsonl"))
    for sentence in model.warnings or ():
        logger.warning("%s", sentence)
    return model


def read_model(path: str | os.PathLike[str], device: torch.device | str = "cpu") -> Any:
    """Read a model; raises :class:`ArtifactError` if the file is missing, damaged, or not a model."""
    functions = passed_functions()

    def load_window(window: BinaryIO) -> Any:
        with passing(functions):  # windows are read later, on demand
            return _load(window, path, device)

    return WindowedModel(path, load_window) if has_windows(path) else _load(path, path, device)


def _load(file: str | os.PathLike[str] | BinaryIO, path: str | os.PathLike[str], device: torch.device | str) -> Any:
    """Read a single model, which is all or part of the file ``path``."""
    try:
        with zipfile.ZipFile(file) as archive:  # torch does not verify its checksums
            damaged = archive.testzip()
        if damaged:
            raise ValueError(f"the checksum of {damaged} differs")
        if not isinstance(file, (str, os.PathLike)):
            file.seek(0)
        content = torch.load(file, map_location="cpu", weights_only=True)
        content = content.get(AS_MODEL, content)
        if content["schema_version"] != SCHEMA_VERSION:
            raise ValueError(f"its schema version is {content['schema_version']}, not {SCHEMA_VERSION}")
        model = _rebuilt(content, path)
        model.loss_state, model.warnings = content.get("loss_state"), content.get("warnings")
        if "video" in content:
            model.video, model.preset = VideoMeta(**content["video"]), str(content["preset"])
        if "fitted_on" in content:
            model.fitted_on = json.loads(content["fitted_on"])
        if "inference" in content:
            model.inference = dict(json.loads(content["inference"]))
        if "long_tracks" in content:
            arrays = {name: of.numpy() for name, of in content["long_tracks"].items() if name in ARRAYS}
            model.calibrated, model.lacks_luma = bool(content.get("calibrated")), bool(content.get("lacks_luma"))
            model.keep(checked(LongTracks(**arrays, size=model.frame_size), model.frames))
    except MissingPackageError:
        raise
    except FileNotFoundError as error:
        raise ArtifactError(f"{path} is missing", cure="run the workflow again") from error
    except Exception as error:  # torch raises many types of errors for damaged files
        why = f"{type(error).__name__} {first_sentence(error)}"
        raise ArtifactError(f"{path} is not a motion model", why, "delete it and run again") from error
    model = model.to(device).requires_grad_(False).eval()
    if "probes" in content:
        cure = f"restore the version that it was fitted with; or {CURE}"
        check_probes(model, content["probes"], f"{path} no longer gives the fitted model", cure)
    return model


def _rebuilt(content: dict[str, Any], path: str | os.PathLike[str]) -> Any:
    """The networks of an intact file. Raises :class:`MissingPackageError` if a plug-in is missing or does not fit."""
    kind, plugins = content["options"]["kind"], list(content.get("plugin_code", ()))
    needs = f"{path} needs the plug-in that defines models of kind {kind!r}"
    try:
        method = method_named(ModelMethod, kind)
    except Exception as error:  # any installed plug-in may fail on import
        raise MissingPackageError(needs, f"an import has failed with {error!r}", "repair that package") from error
    if method is None:
        raise MissingPackageError(needs, cure="install its package")
    try:
        options = method_from(ModelMethod, content["options"])
        plugins = list(plugins_in(options))
        size, seed = tuple(content["frame_size"]), content.get("plugin_seed", 0)
        model = restored_model(options, content["frames"], size, seed, content["state"])
    except MissingPackageError as error:
        raise MissingPackageError(f"{path} cannot be loaded", error.what, error.cure) from error
    except Exception as error:
        if not plugins and method.__module__.startswith("everypoint."):
            raise
        what = f"{path} does not fit the present code of the plug-in {' and '.join(plugins) or kind}"
        raise MissingPackageError(what, first_sentence(error), "restore the version that it was fitted with") from error
    model.plugin_code = dict(content.get("plugin_code", {}))
    for name, digest in installed_code(options).items():
        if not model.plugin_code.get(name, digest).endswith(digest):  # older files have another digest before it
            logger.warning("the plug-in %s has changed since %s was fitted, so its tracks may differ", name, path)
    return model
