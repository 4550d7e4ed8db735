"""Features from a vision transformer trained without labels: DINO (Caron et al. 2021) or DINOv2 (Oquab et al. 2023).

As in OmniMotion and OmniTrackFast, these are the patch tokens after the last block and the final norm. Similar parts of
objects have similar features, even in another light or from another side. The network comes from timm.
"""

from __future__ import annotations

import contextlib
import functools
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

import cv2
import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor, nn

from everypoint.base.networks.reuse import reused
from everypoint.base.numerics.overlap import through_device
from everypoint.base.numerics.precision import dtype_for
from everypoint.base.numerics.reproducible import replace_linear
from everypoint.base.numerics.transfers import free_bytes, upload
from everypoint.config import features as options_of
from everypoint.correspondences.features.base import FeatureBackend
from everypoint.correspondences.features.vit_weights import (
    ARCHITECTURES,
    IMAGENET_MEAN,
    MLP_RATIO,
    empty_network,
    load_vit,
    position_table,
    weight_file,
)
from everypoint.errors import ConfigError

MEMORY_SHARE = 0.25  # of a GPU's free memory, for the activations of one call
CUDA_FRAMES = 8  # per call, at most; the device waits while the host prepares the first call


def build_network(state: Mapping[str, Tensor], model: str, size: tuple[int, int]) -> nn.Module:
    """The timm network for images of ``size`` (H, W), with weights from :func:`load_vit`."""
    network = ARCHITECTURES[model]
    grid = size[0] // network.patch, size[1] // network.patch
    vit = empty_network(model, size)
    positions = position_table(state["pos_embed"], model, grid)
    vit.load_state_dict({**state, "pos_embed": positions}, assign=True)
    replace_linear(vit)
    return vit.requires_grad_(False).eval()


class Vit(FeatureBackend):
    """One of the six published networks. DINO's input is normalised as in its authors' script for video (std .228)."""

    def __init__(self, options: options_of.Vit, device: torch.device | str = "cpu") -> None:
        super().__init__(options, device)
        self._network = ARCHITECTURES[options.model]
        self._short_side = options.short_side or self._network.short_side
        if options.resize == "omnimotion":
            _check_short_side(self._short_side, options.model)

    @functools.cached_property
    def weights(self) -> Path:
        """The weight file, downloaded on first use if necessary."""
        return weight_file(self._options.weights_or_default, self._options.model)

    def describe(self) -> dict[str, Any]:
        resize = {"resize": self._options.resize}
        if self._options.resize == "omnimotion":
            resize["short_side"] = self._short_side
        return super().describe() | {"model": self._options.model} | resize

    def maps(self, frames: np.ndarray, h: int, w: int) -> Iterator[np.ndarray]:
        """Frames are resized (not cropped) to whole patches, so that the cells tile the frame."""
        size = h * self._network.patch, w * self._network.patch
        model = self._options.model
        state = reused(("vit", self.weights, model, self._device), self._load)
        vit = build_network(state, model, size).to(self._device)
        batch, dtype = self._together(h * w), dtype_for(self._options.precision, self._device, tolerates_half=True)

        def read(start: int) -> np.ndarray:
            return _resized(frames[start : start + batch], size)

        def encode(some: np.ndarray) -> Tensor:
            with torch.autocast(self._device.type, dtype) if dtype != torch.float32 else contextlib.nullcontext():
                tokens = vit.forward_features(self._images(some))[:, self._network.prefix :]  # [B, h w, C]
            return F.normalize(tokens.float(), dim=-1).half()

        for tokens in through_device(read, encode, range(0, len(frames), batch), self._device):
            yield from tokens.reshape(len(tokens), h, w, -1)

    def _load(self) -> dict[str, Tensor]:
        """The weights on the device, which the networks for all sizes share. Positions are interpolated on the CPU."""
        state = load_vit(self.weights, self._options.model)
        return {name: value if name == "pos_embed" else value.to(self._device) for name, value in state.items()}

    def _images(self, frames: np.ndarray) -> Tensor:
        """Convert frames uint8 [B, h, w, 3] to normalised images [B, 3, h, w] on the device."""
        images = upload(frames, self._device).permute(0, 3, 1, 2).float() / 255
        mean, std = upload(np.array([IMAGENET_MEAN, self._network.std], np.float32), self._device).view(2, 3, 1, 1)
        return (images - mean) / std

    def _together(self, patches: int) -> int:
        """Frames per call: one on a CPU, where more are not faster; on a GPU as many as suit its free memory."""
        if self._device.type == "cpu":
            return 1
        per_token = self._network.width * (2 * MLP_RATIO + 8) * 4  # two hidden layers; qkv, attention, two residuals
        fitting = MEMORY_SHARE * free_bytes(self._device) / ((patches + self._network.prefix) * per_token)
        return min(CUDA_FRAMES, max(1, int(fitting)))


def _resized(frames: np.ndarray, size: tuple[int, int]) -> np.ndarray:
    """Frames uint8 [B, H, W, 3] at another ``size`` (h, w).

    They are resized in uint8 and without antialiasing, like in the published code. We use OpenCV's exact variant, which
    gives the same bits on every machine and differs from the faster one by at most one grey level.
    """
    return np.stack(
        [cv2.resize(np.ascontiguousarray(frame), size[::-1], interpolation=cv2.INTER_LINEAR_EXACT) for frame in frames]
    )


def _check_short_side(short_side: int, model: str) -> None:
    network = ARCHITECTURES[model]
    if short_side % network.patch or short_side < network.group:
        raise ConfigError(
            f"features.short_side {short_side} does not fit {model}",
            f"it must be a multiple of its patch size of {network.patch} pixels, and at least {network.group}",
            f"use {max(network.group, round(short_side / network.patch) * network.patch)}, for example",
        )


BACKEND = Vit
