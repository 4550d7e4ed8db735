"""Loads the networks of the live tracker."""

from __future__ import annotations

import functools
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

import numpy as np
from safetensors.numpy import load_file

from everypoint.data.video.decoding.pixels import resize_frame
from everypoint.trackers.live.choice import Chooser
from everypoint.trackers.live.descriptors import Encoder
from everypoint.trackers.live.scene import Describe
from everypoint.trackers.live.step import Choose

if TYPE_CHECKING:
    import torch

    from everypoint.config.features import ResNet
    from everypoint.correspondences.features.base import FeatureBackend

FOLDER = Path(__file__).parent
DESCRIPTORS = "descriptors.safetensors"
FEATURE_ZOOM = 1.5  # of the working frame, as ResNet sees it


class Networks(NamedTuple):
    """One encoder per map of descriptors, and the chooser that was trained with them."""

    encoders: list[Describe]
    choose: Choose


def chooser_file(features: ResNet | None) -> str:
    """The name of the file with the chooser's weights."""
    return "choice-features.safetensors" if features else "choice.safetensors"


def load_networks(features: ResNet | None = None, device: torch.device | str = "cpu") -> Networks:
    """The networks with the package's weights. Only ``features`` need torch, a download and the device."""
    return Networks(load_encoders(FOLDER, features, device), Chooser(load_file(FOLDER / chooser_file(features))))


def load_encoders(folder: Path, features: ResNet | None, device: torch.device | str = "cpu") -> list[Describe]:
    """Our own encoder with the weights in a folder, and ResNet if there are ``features``."""
    own = Encoder(load_file(folder / DESCRIPTORS))
    encoders: list[Describe] = [lambda working, _: own(working)]
    return [*encoders, functools.partial(_features, features.open(device))] if features else encoders


def _features(backend: FeatureBackend, working: np.ndarray, detail: np.ndarray) -> np.ndarray:
    """ResNet's features with each channel standardised, which makes their cosines far more distinct."""
    height, width = (32 * round(FEATURE_ZOOM * side / 32) for side in working.shape[:2])
    cells = backend.features(resize_frame(detail, (height, width))[None])[0].astype(np.float32)
    return (cells - cells.mean((0, 1))) / (cells.std((0, 1)) + 0.01)
