"""Features from the first two stages of ResNet-18 (He et al., CVPR 2016), with timm's network and weights.

Their cells of 8 x 8 pixels tell surfaces apart as well as those of RAFT's encoder, for a third of the arithmetic.
"""

from __future__ import annotations

import functools
import itertools
from collections.abc import Callable
from typing import Any

import cv2
import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor, nn

from everypoint.artifacts.folder import sha256_of
from everypoint.artifacts.weights import check_fit, load_tensors
from everypoint.assets.pretrained import Pretrained
from everypoint.config.cost import Size
from everypoint.numerics import full_precision, replace_pointwise

CELL = 8
MEAN, DEVIATION = np.array([[0.485, 0.456, 0.406], [0.229, 0.224, 0.225]])  # of ImageNet's colours
STAGES = ("conv1", "bn1", "act1", "maxpool", "layer1", "layer2")


def load_trunk(state: dict[str, Tensor], name: str) -> nn.Module:
    """ResNet-18 up to ``layer2``, for inference. Raises :class:`AssetError` for the weights of another network."""
    from timm.models.resnet import BasicBlock, ResNet
    from torch.nn.utils import fuse_conv_bn_eval

    with torch.device("meta"):
        whole = ResNet(BasicBlock, (2, 2, 1, 1))  # type: ignore[arg-type]
    trunk = nn.Sequential()
    for stage in STAGES:
        trunk.add_module(stage, getattr(whole, stage))
    state = {key: value for key, value in state.items() if key.startswith(STAGES)}
    check_fit(state, {key: tuple(value.shape) for key, value in trunk.state_dict().items()}, name, "ResNet-18")
    trunk.load_state_dict(state, assign=True)
    trunk.float().requires_grad_(False).eval()
    for module in list(trunk.modules()):  # a batch norm follows its convolution, into which it can be folded
        for (first, convolution), (second, norm) in itertools.pairwise(list(module.named_children())):
            if isinstance(convolution, nn.Conv2d) and isinstance(norm, nn.BatchNorm2d):
                setattr(module, first, fuse_conv_bn_eval(convolution, norm))
                setattr(module, second, nn.Identity())
    replace_pointwise(trunk)
    return trunk


class ResNetFeatures(Pretrained):
    """The output of ``layer2``."""

    @functools.cached_property
    def trunk(self) -> nn.Module:
        """The network on its device, created on first use."""
        trunk = load_trunk(load_tensors(self.weights), str(self.weights))
        return trunk.to(self._device).to(memory_format=torch.channels_last)  # type: ignore[call-overload]

    def describe(self) -> dict[str, Any]:
        """See :class:`everypoint.features.base.FeatureBackend`."""
        return {"kind": "resnet", "weights": sha256_of(self.weights)}

    @torch.inference_mode()
    def features(
        self,
        frames: np.ndarray,
        step: Callable[[], None] | None = None,
        allocate: Callable[[tuple[int, ...], Any], np.ndarray] = np.empty,
    ) -> np.ndarray:
        """Feature maps float16 [T, h, w, C]; see :class:`everypoint.features.base.FeatureBackend`."""
        h, w, channels = self._options.map_size(Size(*frames.shape[:3]))
        maps = allocate((len(frames), h, w, channels), np.float16)
        with full_precision():
            for t, frame in enumerate(frames):
                image = torch.from_numpy(_image(frame, h, w)).to(self._device).permute(2, 0, 1)
                maps[t] = F.normalize(self.trunk(image[None])[0].permute(1, 2, 0), dim=-1).half().cpu().numpy()
                if step is not None:
                    step()
        return maps


def _image(frame: np.ndarray, h: int, w: int) -> np.ndarray:
    """The network's input for a frame uint8 [H, W, 3], such that h x w cells tile the frame.

    The network centres its cell k on pixel 8 k, and ours lie on 8 k + 3.5. So the frame is resampled with an offset.
    """
    across, down = frame.shape[1] / w, frame.shape[0] / h
    onto = np.array([[across / CELL, 0, (across - 1) / 2], [0, down / CELL, (down - 1) / 2]])
    how = cv2.INTER_LINEAR | cv2.WARP_INVERSE_MAP
    moved = cv2.warpAffine(np.ascontiguousarray(frame), onto, (w * CELL, h * CELL), None, how, cv2.BORDER_REPLICATE)
    return cv2.transform(moved.astype(np.float32), np.column_stack([np.eye(3) / 255, -MEAN]) / DEVIATION[:, None])


BACKEND = ResNetFeatures
