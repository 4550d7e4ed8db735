"""Reads and writes model files, which contain everything needed to rebuild a model of any kind."""

from __future__ import annotations

import dataclasses
import json
import os
import zipfile
from typing import Any, BinaryIO

import torch

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.long_tracks import LongTracks, checked
from everypoint.base.artifacts.video import VideoMeta
from everypoint.base.artifacts.weights import first_sentence
from everypoint.base.artifacts.window_models import copy_windows, has_windows
from everypoint.config.base import method_from
from everypoint.config.models import ModelMethod
from everypoint.errors import ArtifactError
from everypoint.motion.model import VideoModel
from everypoint.motion.windows import WindowedModel

SCHEMA_VERSION = 1  # of the file
# The arrays of long tracks that a model keeps.
ARRAYS = ("xy", "visible", "first", "appearance", "taught", "key_times", "key_edges", "key_cells", "luma")


def save_model(path: str | os.PathLike[str], model: VideoModel | WindowedModel) -> None:
    """Write a model with everything needed to rebuild it."""
    if isinstance(model, WindowedModel):
        copy_windows(model.path, path, None if model.inference == model.window(0).inference else model.inference)
        return
    content: dict[str, Any] = {
        "schema_version": SCHEMA_VERSION,
        "frames": model.frames,
        "frame_size": list(model.frame_size),
        "options": model.options.depends(),
        "state": {name: value.detach().cpu() for name, value in model.state_dict().items()},
    }
    if model.video is not None:
        content |= {"video": dataclasses.asdict(model.video) | {"source": "", "warnings": []}, "preset": model.preset}
    if model.inference is not None:
        content["inference"] = json.dumps(model.inference, sort_keys=True)
    if model.long_tracks is not None:
        arrays = {name: getattr(model.long_tracks, name) for name in ARRAYS}
        content["long_tracks"] = {name: torch.from_numpy(of) for name, of in arrays.items() if of is not None}
        content["calibrated"] = model.calibrated
    atomic.write_with(path, lambda file: torch.save(content, file))


def load_model(path: str | os.PathLike[str], device: torch.device | str = "cpu") -> Any:
    """Read a model; raises :class:`ArtifactError` if the file is missing, damaged, or not a model."""
    if has_windows(path):
        return WindowedModel(path, lambda window: _load(window, path, device))
    return _load(path, path, device)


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
        if content["schema_version"] != SCHEMA_VERSION:
            raise ValueError(f"its schema version is {content['schema_version']}, not {SCHEMA_VERSION}")
        options = method_from(ModelMethod, content["options"])
        model = options.build(content["frames"], tuple(content["frame_size"]), seed=0)
        model.load_state_dict(content["state"])
        if "video" in content:
            model.video, model.preset = VideoMeta(**content["video"]), str(content["preset"])
        if "inference" in content:
            model.inference = dict(json.loads(content["inference"]))
        if "long_tracks" in content:
            arrays = {name: of.numpy() for name, of in content["long_tracks"].items() if name in ARRAYS}
            model.calibrated = bool(content.get("calibrated"))
            model.keep(checked(LongTracks(**arrays, size=model.frame_size), model.frames))
    except FileNotFoundError as error:
        raise ArtifactError(f"{path} is missing", cure="run the workflow again") from error
    except Exception as error:  # torch raises many types of errors for damaged files
        why = f"{type(error).__name__} {first_sentence(error)}"
        raise ArtifactError(f"{path} is not a motion model", why, "delete it and run again") from error
    return model.to(device).requires_grad_(False).eval()
