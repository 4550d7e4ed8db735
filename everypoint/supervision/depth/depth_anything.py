"""Depth Anything V2 (small, Apache-2.0): relative depth from single frames.

The network returns disparity (larger is nearer, 0 is the farthest), with an unknown scale and offset per frame. We use
one scale and one offset for the whole video, so that frames stay comparable. With n the 98th percentile of all
disparities d,

    depth = 1 / (a d + b),    b = 1 / 50,    a = (1 - b) / n.

So the nearest two percent lie at depths up to 1, and the farthest points at 50. Without the offset, noise in small
disparities would spread the background over all distances.

Larger models are refused: they have other shapes, and their licence does not allow every use.
"""

from __future__ import annotations

import functools
import re
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor, nn

from everypoint.base.artifacts.folder import sha256_of
from everypoint.base.artifacts.video import VideoMeta
from everypoint.base.artifacts.weights import load_tensors, rename_keys
from everypoint.base.networks.raft_encoder import loaded
from everypoint.base.networks.reuse import reused
from everypoint.base.numerics.reproducible import full_precision
from everypoint.data.assets.pretrained import Pretrained
from everypoint.errors import require
from everypoint.supervision.depth.base import DepthBackend
from everypoint.supervision.depth.network import ATTENTION, input_size, to_unit

PATCH = 14
SHORT_SIDE = 518  # of the input, as in training; 37 patches
MEAN, STD = (0.485, 0.456, 0.406), (0.229, 0.224, 0.225)
NEAR, FAR = 98.0, 50.0  # percentile of disparities with depth 1; depth of disparity 0
SAMPLES = 1_000_000  # disparities used for the percentile

BACKBONE = {  # DINOv2 ViT-S/14; the head reads the output after every third layer
    "hidden_size": 384,
    "num_attention_heads": 6,
    "num_hidden_layers": 12,
    "out_indices": [3, 6, 9, 12],
}
HEAD = {"neck_hidden_sizes": [48, 96, 192, 384], "fusion_hidden_size": 64, "head_hidden_size": 32}

AUTHORS = (  # from the keys of depth_anything_v2_vits.pth
    (r"^pretrained\.(cls_token|mask_token)$", r"backbone.embeddings.\1"),
    (r"^pretrained\.pos_embed$", "backbone.embeddings.position_embeddings"),
    (r"^pretrained\.patch_embed\.proj\.", "backbone.embeddings.patch_embeddings.projection."),
    (r"^pretrained\.norm\.", "backbone.layernorm."),
    (r"^pretrained\.blocks\.", "backbone.encoder.layer."),
    (r"^(backbone\..*)\.ls([12])\.gamma$", r"\1.layer_scale\2.lambda1"),
    (r"^(backbone\..*)\.attn\.proj\.", r"\1.attention.o_proj."),
    (r"^depth_head\.projects\.(\d)\.", r"neck.reassemble_stage.layers.\1.projection."),
    (r"^depth_head\.resize_layers\.(\d)\.", r"neck.reassemble_stage.layers.\1.resize."),
    *((rf"^depth_head\.scratch\.layer{n + 1}_rn\.", f"neck.convs.{n}.") for n in range(4)),
    *((rf"^depth_head\.scratch\.refinenet{4 - n}\.", f"neck.fusion_stage.layers.{n}.") for n in range(4)),
    (r"^(neck\..*)\.out_conv\.", r"\1.projection."),
    (r"\.resConfUnit([12])\.conv([12])\.", r".residual_layer\1.convolution\2."),
    (r"^depth_head\.scratch\.output_conv1\.", "head.conv1."),
    (r"^depth_head\.scratch\.output_conv2\.0\.", "head.conv2."),
    (r"^depth_head\.scratch\.output_conv2\.2\.", "head.conv3."),
)


def network() -> nn.Module:
    """The network with random weights."""
    transformers = require("transformers", "the depth prior depth-anything")
    backbone = transformers.Dinov2Config(
        **BACKBONE, patch_size=PATCH, image_size=SHORT_SIDE, apply_layernorm=True, reshape_hidden_states=False
    )
    sizes = {"patch_size": PATCH, "reassemble_hidden_size": BACKBONE["hidden_size"], **HEAD}
    config = transformers.DepthAnythingConfig(
        backbone_config=backbone, **sizes, depth_estimation_type="relative", max_depth=1
    )
    return transformers.DepthAnythingForDepthEstimation(config)


def load_network(path: Path) -> nn.Module:
    """The network with weights from a file of its authors or for transformers.

    Raises :class:`everypoint.errors.AssetError` if they do not fit.
    """
    state = rename_keys(_split(load_tensors(path)), (*ATTENTION, *AUTHORS))
    return loaded(network(), state, path, "Depth Anything V2 small")


def _split(state: Mapping[str, Tensor]) -> dict[str, Tensor]:
    """Split the authors' joint matrices of queries, keys and values [3 C, ...]."""
    parts = {}
    for key, tensor in state.items():
        joint = re.fullmatch(r"(pretrained\.blocks\.\d+)\.attn\.qkv\.(weight|bias)", key)
        if joint and len(tensor) % 3 == 0:
            for name, part in zip("qkv", tensor.chunk(3), strict=True):
                parts[f"{joint[1]}.attention.{name}_proj.{joint[2]}"] = part
        else:
            parts[key] = tensor
    return parts


def to_input(frame: np.ndarray, device: torch.device) -> Tensor:
    """Convert a frame uint8 [H, W, 3] to network input float32 [1, 3, h, w], with both sides at least 518."""
    image = to_unit(frame, device)
    size = input_size(frame.shape[:2], (SHORT_SIDE, SHORT_SIDE), PATCH, "at least")
    image = F.interpolate(image, size=size, mode="bicubic", align_corners=False)
    mean, std = (image.new_tensor(values)[:, None, None] for values in (MEAN, STD))
    return (image - mean) / std


def nearness(disparity: np.ndarray) -> float:
    """The 98th percentile of disparities [T, h, w], from an even sample if there are many."""
    values = disparity.reshape(-1)
    return float(np.percentile(values[:: max(1, values.size // SAMPLES)].astype(np.float32), NEAR))


def to_depth(disparity: np.ndarray, near: float) -> np.ndarray:
    """Convert disparities [h, w] >= 0 to relative depth float16: 1 at ``near``, 50 at zero."""
    b = 1 / FAR
    a = (1 - b) / near if near > 0 else 0.0
    return (1 / (a * disparity.astype(np.float32) + b)).astype(np.float16)


class DepthAnything(Pretrained, DepthBackend):
    """Depth Anything V2 small, applied to one frame at a time."""

    _near: float | None = None

    @functools.cached_property
    def network(self) -> nn.Module:
        """The network on its device, created on first use."""
        require("transformers", "the depth prior depth-anything")  # check for the package before the download
        return reused((load_network, self.weights, self._device), lambda: load_network(self.weights).to(self._device))

    def maps(self, frames: np.ndarray, meta: VideoMeta, place: Path | None) -> Iterator[np.ndarray]:
        """Yield the disparity of each frame at the size of the network's input (shorter side 518)."""
        return map(self._disparity, frames)

    @torch.inference_mode()
    @full_precision()
    def _disparity(self, frame: np.ndarray) -> np.ndarray:
        output = self.network(to_input(frame, self._device)).predicted_depth[0]
        return output.clamp(0, 6e4).cpu().numpy()

    def finish(self, depth: np.ndarray) -> None:
        """Convert the disparities of all frames to relative depth."""
        self._near = nearness(depth)
        for t, disparity in enumerate(depth):
            depth[t] = to_depth(disparity, self._near)

    def describe(self) -> dict[str, Any]:
        scale = {"near": self._near, "near_percentile": NEAR, "far": FAR}
        return {"kind": "depth-anything", "unit": "relative", "weights": sha256_of(self.weights), **scale}


BACKEND = DepthAnything
