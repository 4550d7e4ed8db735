"""Features from RAFT's own encoder, at 1/8 of the frame size. RAFT computes its correlation volume from them.

They tell whether two points look alike to RAFT, but have no semantic meaning. Light, blur and large rotations change
them more than the features of a vision transformer. They need no weights besides RAFT's.
"""

from __future__ import annotations

import functools
import os
from collections.abc import Iterator

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor, nn

from everypoint.base.artifacts.weights import load_tensors, rename
from everypoint.base.networks.empty import without_values
from everypoint.base.networks.raft_encoder import (
    ANCHOR,
    encoder_names,
    feature_encoder,
    loaded,
    resize_image,
    to_network_range,
)
from everypoint.base.networks.raft_encoder import STRIDE as CELL
from everypoint.base.networks.reuse import reused
from everypoint.base.numerics.overlap import through_device
from everypoint.correspondences.features.base import FeatureBackend


def load_encoder(path: str | os.PathLike[str]) -> nn.Module:
    """RAFT's feature encoder for inference, with weights from the authors or from torchvision.

    Raises :class:`everypoint.errors.AssetError` if the file is unreadable or does not contain the encoder.
    """
    state = load_tensors(path, ANCHOR)
    theirs, ours = (_part(state, prefix) for prefix in ("fnet.", "feature_encoder."))
    small = any(key.startswith(("layer1.0.conv3", "layer1.0.convnormrelu3")) for key in (*theirs, *ours))
    weights = rename(theirs, dict(encoder_names(small=small))) if theirs else ours
    return loaded(without_values(lambda: feature_encoder(small=small)), weights, path, "RAFT's feature encoder")


def _part(state: dict[str, Tensor], prefix: str) -> dict[str, Tensor]:
    return {key.removeprefix(prefix): tensor for key, tensor in state.items() if key.startswith(prefix)}


class RaftFeatures(FeatureBackend):
    """The feature encoder of RAFT. The weight file determines its size: large (256 channels) or small (128)."""

    @functools.cached_property
    def encoder(self) -> nn.Module:
        """The network on its device, created on first use."""
        key = RaftFeatures, self.weights, self._device
        return reused(key, lambda: load_encoder(self.weights).to(self._device, memory_format=torch.channels_last))

    def maps(self, frames: np.ndarray, h: int, w: int) -> Iterator[np.ndarray]:
        """Frames are resized (not padded) to multiples of 8, so that the cells tile the frame.

        Maps have at least 8 x 8 cells, because instance normalisation needs enough of them.
        """

        def encode(frame: np.ndarray) -> Tensor:
            image = resize_image(to_network_range(frame, self._device), (h * CELL, w * CELL))[None]
            features = encoder(image.contiguous(memory_format=torch.channels_last))[0]  # [C, h, w]
            return F.normalize(features, dim=0).permute(1, 2, 0)

        encoder = self.encoder
        return through_device(lambda t: np.array(frames[t]), encode, range(len(frames)), self._device)


BACKEND = RaftFeatures
