"""ZoeDepth (MIT): metric depth from single frames, as in OmniTrackFast.

Frames are extended by reflection, because the network is unreliable at borders. Each frame is processed twice, as it is
and mirrored, and the results are averaged. The default weights are K (driving, up to 80 m). Weights of N (indoors, up
to 10 m) and of NK are recognised by their shapes. NK has a head for each, and its own classifier chooses.
Its choice in the first frame holds for the video: on the same scene the heads differ by a factor of four.

Input and output are resized as in :func:`everypoint.geometry.scale_raster`. The published code resizes the input with
``align_corners``, which shifts its depth by up to half a pixel.
"""

from __future__ import annotations

import functools
import math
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
from everypoint.geometry import pixel_grid, sample_resized
from everypoint.supervision.depth.base import DepthBackend
from everypoint.supervision.depth.network import ATTENTION, input_size, to_unit

MULTIPLE = 32
# Kind of weights -> input size (H, W) to approach, and largest depth in metres. The bin centres of K are fractions
# of the largest depth ("normed"); those of N ("softplus") and of NK ("routed") are free.
KINDS = {"normed": ((384, 768), 80.0), "softplus": ((384, 512), 10.0), "routed": ((384, 512), 80.0)}
LEAST_DEPTH = 1e-3

BACKBONE = {  # BEiT-L/16, 384 pixels
    "hidden_size": 1024,
    "num_attention_heads": 16,
    "num_hidden_layers": 24,
    "intermediate_size": 4096,
    "image_size": 384,
    "out_features": ["stage6", "stage12", "stage18", "stage24"],
}
HEAD = {"neck_hidden_sizes": [256, 512, 1024, 1024], "num_attractors": [16, 8, 4, 1], "bin_embedding_dim": 128}
BINS = 64
ROUTER = {  # the classifier of NK, as in the config.json of Intel/zoedepth-nyu-kitti
    "num_patch_transformer_layers": 4,
    "patch_transformer_hidden_size": 128,
    "patch_transformer_intermediate_size": 1024,
    "patch_transformer_num_attention_heads": 4,
}

RENAMES = (  # from the keys of the published file
    (r"^backbone\.embeddings\.", "backbone.beit.embeddings."),
    (r"^backbone\.encoder\.layer\.", "backbone.beit.layers."),
    *ATTENTION,
    (r"\.attention\.attention\.relative_position_bias\.", ".relative_position_bias."),
    (r"^(backbone\..*)\.intermediate\.dense\.", r"\1.mlp.fc1."),
    (r"^(backbone\..*)\.output\.dense\.", r"\1.mlp.fc2."),
)
TABLES = r"\.relative_position_index$|\.k_idx$|\.k_minus_1$"  # constants that some files contain


def network(kind: str = "normed") -> nn.Module:
    """The network with random weights; ``kind`` is a key of KINDS."""
    transformers = require("transformers", "the depth prior zoedepth")
    backbone = transformers.BeitConfig(
        **BACKBONE, patch_size=16, use_relative_position_bias=True, reshape_hidden_states=False
    )
    heads = {"nyu": "softplus", "kitti": "normed"} if kind == "routed" else {kind: kind}
    bins = [
        {"name": name, "n_bins": BINS, "min_depth": LEAST_DEPTH, "max_depth": KINDS[like][1]}
        for name, like in heads.items()
    ]
    centres = "normed" if kind == "normed" else "softplus"
    config = transformers.ZoeDepthConfig(
        backbone_config=backbone, **HEAD, **ROUTER, bin_centers_type=centres, bin_configurations=bins
    )
    return transformers.ZoeDepthForDepthEstimation(config)


def kind_of(state: Mapping[str, Tensor]) -> str:
    """Recognise weights by their shape: ``softplus`` (N), ``normed`` (K) or ``routed`` (NK)."""
    if any(key.startswith("metric_head.mlp_classifier.") for key in state):
        return "routed"
    weight = state.get("metric_head.attractors.0.conv2.weight")
    return "softplus" if weight is not None and len(weight) == HEAD["num_attractors"][0] else "normed"


def load_network(path: Path) -> tuple[nn.Module, str]:
    """The network with weights from a file, and their kind.

    Raises :class:`everypoint.errors.AssetError` if they do not fit.
    """
    state = rename_keys(load_tensors(path), RENAMES)
    state = {key: tensor for key, tensor in state.items() if not re.search(TABLES, key)}
    kind = kind_of(state)
    return loaded(network(kind), state, path, "ZoeDepth K, N or NK"), kind


def padding(side: int) -> int:
    """Number of pixels added at each end of a side."""
    return min(int(3 * math.sqrt(side / 2)), side - 1)


def cut_out(depth: Tensor, frame_size: tuple[int, int], pads: tuple[int, int]) -> Tensor:
    """Cut the frame out of a map [h, w] of the extended frame; returns [h', w'] with cells of about the same size."""
    (height, width), (above, left) = frame_size, pads
    whole = (height + 2 * above, width + 2 * left)
    h, w = (max(1, round(n * side / full)) for n, side, full in zip(depth.shape, frame_size, whole, strict=True))
    cells = depth.new_tensor([width / w, height / h])
    points = (pixel_grid(h, w, device=depth.device) + 0.5) * cells - 0.5 + depth.new_tensor([left, above])
    return sample_resized(depth[None], points, whole)[..., 0]


class ZoeDepth(Pretrained, DepthBackend):
    """ZoeDepth K, N or NK, applied to one frame and its mirror image at a time."""

    @functools.cached_property
    def loaded(self) -> tuple[nn.Module, str]:
        """The network on its device and the kind of its weights, created on first use."""
        require("transformers", "the depth prior zoedepth")  # check for the package before the download
        model, kind = reused((load_network, self.weights, self._device), lambda: load_network(self.weights))
        return model.to(self._device), kind

    def maps(self, frames: np.ndarray, meta: VideoMeta, place: Path | None) -> Iterator[np.ndarray]:
        """Yield the depth of each frame in metres, at about the size of the network's input."""
        votes: dict[nn.Module, Tensor] = {}
        classifier = getattr(self.loaded[0].metric_head, "mlp_classifier", nn.Identity())
        with classifier.register_forward_hook(lambda module, _, vote: votes.setdefault(module, vote)):
            yield from map(self._depth_of, frames)

    @torch.inference_mode()
    @full_precision()
    def _depth_of(self, frame: np.ndarray) -> np.ndarray:
        model, kind = self.loaded
        above, left = (padding(side) for side in frame.shape[:2])
        image = F.pad(to_unit(frame, self._device), (left, left, above, above), mode="reflect")
        size = input_size(tuple(image.shape[-2:]), KINDS[kind][0], MULTIPLE, "nearest")
        image = F.interpolate(image, size=size, mode="bilinear", align_corners=False) * 2 - 1
        seen, mirrored = model(torch.cat([image, image.flip(-1)])).predicted_depth  # [h, w] each
        return cut_out((seen + mirrored.flip(-1)) / 2, frame.shape[:2], (above, left)).half().cpu().numpy()

    def describe(self) -> dict[str, Any]:
        scale = {"bins": self.loaded[1], "max_depth": KINDS[self.loaded[1]][1]}
        return {"kind": "zoedepth", "unit": "metre", "weights": sha256_of(self.weights), **scale}


BACKEND = ZoeDepth
