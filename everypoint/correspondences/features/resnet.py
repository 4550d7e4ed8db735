"""Features from the first two stages of ResNet-18 (He et al., CVPR 2016), with timm's weights.

Their cells of 8 x 8 pixels tell surfaces apart as well as those of RAFT's encoder, for a third of the arithmetic. The
ten convolutions are written out here, because importing timm takes as long as ten frames.
"""

import functools
from collections.abc import Callable, Iterator
from typing import Any

import cv2
import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor, nn

from everypoint.base.artifacts.weights import check_fit, load_tensors
from everypoint.base.host.progress import Progress
from everypoint.base.networks.empty import without_values
from everypoint.base.networks.reuse import reused
from everypoint.base.networks.winograd import Winograd
from everypoint.base.numerics.overlap import through_device
from everypoint.base.numerics.precision import dtype_for
from everypoint.base.numerics.reproducible import (
    full_precision,
    infer_each,
    replace_layers,
    replace_pointwise,
)
from everypoint.base.numerics.transfers import upload
from everypoint.config.cost import Size
from everypoint.correspondences.features.base import FeatureBackend

CELL = 8
MEAN, DEVIATION = np.array([[0.485, 0.456, 0.406], [0.229, 0.224, 0.225]])  # of ImageNet's colours
EPS = 1e-5  # of the batch norms
STEM = {"conv1": (64, 3, 7, 2)}  # outputs, inputs, side and stride of a convolution
BLOCKS = {
    "layer1.0.": {"conv1": (64, 64, 3, 1), "conv2": (64, 64, 3, 1)},
    "layer1.1.": {"conv1": (64, 64, 3, 1), "conv2": (64, 64, 3, 1)},
    "layer2.0.": {"conv1": (128, 64, 3, 2), "conv2": (128, 128, 3, 1), "downsample.0": (128, 64, 1, 2)},
    "layer2.1.": {"conv1": (128, 128, 3, 1), "conv2": (128, 128, 3, 1)},
}
THIRD = {
    "layer3.0.": {"conv1": (256, 128, 3, 2), "conv2": (256, 256, 3, 1), "downsample.0": (256, 128, 1, 2)},
    "layer3.1.": {"conv1": (256, 256, 3, 1), "conv2": (256, 256, 3, 1)},
}
LAYER2 = slice(64, 192)  # among the channels of three stages
NORMS = {"conv1": "bn1", "conv2": "bn2", "downsample.0": "downsample.1"}  # which follows which convolution
OF_NORM = ("weight", "bias", "running_mean", "running_var")


class Trunk(nn.Module):
    """ResNet-18 up to ``layer2``, or ``deep`` up to ``layer3``. Raises :class:`AssetError` for other weights."""

    def __init__(self, state: dict[str, Tensor], name: str, *, deep: bool = False) -> None:
        super().__init__()
        groups, shapes = {"": STEM} | BLOCKS | (THIRD if deep else {}), dict[str, tuple[int, ...]]()
        for block, layers in groups.items():
            for layer, (outputs, inputs, side, _) in layers.items():
                shapes[f"{block}{layer}.weight"] = outputs, inputs, side, side
                shapes |= {f"{block}{NORMS[layer]}.{part}": (outputs,) for part in OF_NORM}
        check_fit({key: value for key, value in state.items() if key in shapes}, shapes, name, "ResNet-18")
        self.groups = nn.ModuleList(
            nn.ModuleList(_folded(state, block, layer, *sizes) for layer, sizes in layers.items())
            for block, layers in groups.items()
        )

    def forward(self, x: Tensor) -> list[Tensor]:
        """The outputs of its stages for images [B, 3, H, W]: 64 channels at 1/4, 128 at 1/8, and 256 at 1/16."""
        groups: list[Any] = list(self.groups)
        x, outputs = _pooled(groups[0][0](x)).relu_(), []
        for first, second, *shortcut in groups[1:]:
            x = second(first(x).relu_()).add_(shortcut[0](x) if shortcut else x).relu_()
            outputs.append(x)
        return outputs[1::2]


def _pooled(x: Tensor) -> Tensor:
    """``max_pool2d(x, 3, 2, 1)``, which on a CPU spends most of its time on indices that only gradients need."""
    for _ in range(2):
        x, odd = x[:, :, ::2].clone(), x[:, :, 1::2]
        x[:, :, : odd.shape[2]].clamp_(min=odd)
        x[:, :, 1:].clamp_(min=odd[:, :, : x.shape[2] - 1])
        x = x.transpose(2, 3)
    return x


def _folded(
    state: dict[str, Tensor], block: str, layer: str, outputs: int, inputs: int, side: int, stride: int
) -> nn.Conv2d:
    """A convolution that includes the batch norm after it."""
    weight, bias, mean, variance = (state[f"{block}{NORMS[layer]}.{part}"].float() for part in OF_NORM)
    scale = weight / (variance + EPS).sqrt()
    made = without_values(lambda: nn.Conv2d(inputs, outputs, side, stride, side // 2))
    made.weight = nn.Parameter(state[f"{block}{layer}.weight"].float() * scale.view(-1, 1, 1, 1), requires_grad=False)
    made.bias = nn.Parameter(bias - mean * scale, requires_grad=False)
    return made


class ResNetFeatures(FeatureBackend):
    """The output of ``layer2``."""

    deep = False

    @functools.cached_property
    def trunk(self) -> nn.Module:
        """The network on its device, created on first use."""
        return reused((Trunk, self.weights, self.deep, self._device, self._dtype), self._loaded)

    @property
    def _dtype(self) -> torch.dtype:
        return dtype_for(self._options.precision, self._device)

    def _loaded(self) -> nn.Module:
        trunk = Trunk(load_tensors(self.weights), str(self.weights), deep=self.deep)
        replace_pointwise(trunk)
        trunk.to(self._device, self._dtype, non_blocking=True)
        trunk.to(memory_format=torch.channels_last)  # type: ignore[call-overload]
        if self._device.type == "cpu" and self._dtype == torch.float32:
            replace_layers(trunk, Winograd.suits, Winograd)
        return trunk

    def maps(self, frames: np.ndarray, h: int, w: int) -> Iterator[np.ndarray]:
        """Several frames are encoded side by side on a CPU."""
        return self._converted(frames, h, w, lambda cells: cells)

    def _converted(
        self, frames: np.ndarray, h: int, w: int, convert: Callable[[Tensor], Tensor]
    ) -> Iterator[np.ndarray]:
        def encode(pixels: np.ndarray) -> Tensor:
            image = upload(pixels, self._device).to(self._dtype).permute(2, 0, 1)
            stages = [stage.float() for stage in trunk(image[None])]
            return convert(self._cells(*stages).half())

        trunk = self.trunk
        return through_device(lambda t: _image(frames[t], h, w), encode, range(len(frames)), self._device, infer_each)

    def _cells(self, *stages: Tensor) -> Tensor:
        return F.normalize(stages[1][0].permute(1, 2, 0), dim=-1)


class ThreeStages(ResNetFeatures):
    """``layer1`` to ``layer3`` in the cells of ``layer2``: 448 channels, of length 1 per stage."""

    deep = True

    def in_bytes(self, frames: np.ndarray) -> np.ndarray:
        """The features times 255 as uint8, in half the memory. None of them is negative."""
        h, w, _ = self._options.map_size(Size(*frames.shape[:3]))
        found = np.empty((len(frames), h, w, 448), np.uint8)
        with full_precision(), Progress(len(frames), "features", unit="frames") as progress:
            maps = self._converted(frames, h, w, lambda cells: cells.mul(255).round_().byte())
            for out, cells in zip(found, maps, strict=True):
                out[:] = cells
                progress.advance()
        return found

    def _cells(self, *stages: Tensor) -> Tensor:
        (fine, middle, coarse), (h, w) = stages, stages[1].shape[2:]
        fine = F.avg_pool2d(fine, 3, 2, 1, count_include_pad=False)
        coarse = F.interpolate(coarse, [2 * side - 1 for side in coarse.shape[2:]], mode="bilinear", align_corners=True)
        coarse = F.pad(coarse, (0, 1, 0, 1), mode="replicate")[..., :h, :w]  # its cell k lies on the finer cell 2 k
        return torch.cat([F.normalize(of[0].permute(1, 2, 0), dim=-1) for of in (fine, middle, coarse)], -1)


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
