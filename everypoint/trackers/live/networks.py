"""Loads the networks of the live tracker."""

from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

import cv2
import numpy as np
from safetensors.numpy import load_file

from everypoint.data.video.decoding.pixels import resize_frame
from everypoint.trackers import bundled
from everypoint.trackers.live.choice import Chooser
from everypoint.trackers.live.descriptors import Encoder, unit
from everypoint.trackers.live.scene import Describe
from everypoint.trackers.live.step import Choose

if TYPE_CHECKING:
    import torch

    from everypoint.config.features import ResNet

FOLDER = Path(__file__).parent
DESCRIPTORS, CHOICE = "descriptors.safetensors", "choice.safetensors"
FEATURE_ZOOM = 1.5  # of the working frame, as ResNet sees it
FEATURE_LENGTH = 0.8  # relative to that of our own descriptors


class Networks(NamedTuple):
    """What describes a frame, and what chooses among a point's candidates."""

    describe: Describe
    choose: Choose
    fine_flows: bool = False  # they go with ResNet's features, which take about as long


def load_networks(features: ResNet | None = None, device: torch.device | str = "cpu") -> Networks:
    """The networks with the package's weights. Only ``features`` need torch, a download and the device."""
    describe = load_describer(bundled.in_use(FOLDER / DESCRIPTORS).parent, features, device)
    return Networks(describe, Chooser(load_file(bundled.in_use(FOLDER / CHOICE))), features is not None)


def load_describer(folder: Path, features: ResNet | None, device: torch.device | str = "cpu") -> Describe:
    """Our own encoder with the weights in a folder. ResNet's ``features`` become further channels."""
    encode, backend = Encoder(load_file(folder / DESCRIPTORS)), features.open(device) if features else None

    def describe(working: np.ndarray, detail: np.ndarray) -> np.ndarray:
        own = encode(working)
        if backend is None:
            return own
        height, width = (round(FEATURE_ZOOM * side) for side in working.shape[:2])
        cells = backend.features(resize_frame(detail, (height, width))[None])[0].astype(np.float32)
        standardised = (cells - cells.mean((0, 1))) / (cells.std((0, 1)) + 0.01)  # else all cosines would be high
        return np.concatenate([unit(own), FEATURE_LENGTH * unit(cv2.resize(standardised, own.shape[1::-1]))], -1)

    return describe
