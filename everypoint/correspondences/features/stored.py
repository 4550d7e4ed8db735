"""The features stage: write the feature maps of all frames to one file."""

from __future__ import annotations

import logging
import os
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING

import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.folder import sha256_of
from everypoint.base.host.progress import Progress
from everypoint.config.features import FeatureMethod
from everypoint.errors import ArtifactError

if TYPE_CHECKING:
    import torch

logger = logging.getLogger(__name__)


def compute_features(
    frames: np.ndarray,
    options: FeatureMethod,
    out_path: str | os.PathLike[str],
    device: torch.device | str = "cpu",
) -> None:
    """Write the features of frames uint8 [T, H, W, 3] to ``out_path``, float16 [T, h, w, C], frame by frame.

    Beside it, under the same name with the suffix ``.json``, lie what made them and the hash of the file.

    Raises :class:`everypoint.errors.EverypointError` when the weights are not available or the disk is full.
    """
    backend, out_path = options.open(device), Path(out_path)
    made_by = backend.describe()
    with (
        Progress(len(frames), f"{options.kind} features", unit="frames", logger=logger) as progress,
        atomic.mapped_npy(out_path) as allocate,
    ):
        maps = backend.features(frames, progress.advance, allocate)
    description = {"made_by": made_by, "shape": maps.shape, "frame_size": frames.shape[1:3]}
    atomic.write_json(out_path.with_suffix(".json"), description | {"sha256": sha256_of(out_path)})


def join_features(parts: Sequence[str | os.PathLike[str]], out_path: str | os.PathLike[str]) -> None:
    """Join the features of several parts, in order, without holding all of them in memory.

    Raises :class:`ArtifactError` if a part is damaged or was made with other settings than the first.
    """
    out_path = Path(out_path)
    maps = [load_features(part) for part in parts]
    described = [atomic.read_json(Path(part).with_suffix(".json")) for part in parts]
    for part, one, description in zip(parts, maps, described, strict=True):
        alike = description["made_by"] == described[0]["made_by"]
        if not alike or one.shape[1:] != maps[0].shape[1:]:
            raise ArtifactError(f"{part} does not fit {parts[0]}", "their settings differ", "delete both and run again")
    shape = (sum(len(one) for one in maps), *maps[0].shape[1:])
    with atomic.mapped_npy(out_path) as allocate:
        np.concatenate(maps, out=allocate(shape, np.float16))
    description = {**described[0], "shape": shape, "sha256": sha256_of(out_path)}
    atomic.write_json(out_path.with_suffix(".json"), description)


def load_features(path: str | os.PathLike[str]) -> np.ndarray:
    """Features float16 [T, h, w, C], memory-mapped.

    Raises :class:`ArtifactError` if the file is missing, damaged, or does not match its description.
    """
    path = Path(path)
    maps = atomic.load_npy(path, mmap=True)
    description = atomic.read_json(path.with_suffix(".json"))
    if maps.ndim != 4 or maps.dtype != np.float16 or description.get("sha256") != sha256_of(path):
        raise ArtifactError(f"{path} is damaged", "it does not match its description", "delete it and run again")
    return maps
