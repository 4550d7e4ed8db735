"""RAFT's feature encoder in 8-bit arithmetic, for x86 processors.

Every convolution is followed by an instance norm, so all maps have the same known range and need no calibration. The
mean and variance of a map are estimated beforehand, at some of its pixels. Then oneDNN convolves, normalises, applies
the ReLU and rounds in one pass.

Each image is encoded on one thread, because oneDNN promises equal bits only for an equal number of threads, and they
differed on a processor with AMX. Callers encode several images side by side.
"""

from __future__ import annotations

import math
import platform

import cv2
import numpy as np
import torch
from torch import Tensor, nn

from everypoint.networks.instance_norm import EPS
from everypoint.networks.raft_encoder import ResidualEncoder
from everypoint.numerics.reproducible import threads

STEP = 1 / 20  # of the maps, in standard deviations
LARGEST = 63  # weight: without VNNI instructions two products with bytes are added in 16 bits
PROBED = 2800  # pixels of a map, at least, from which its mean and variance are estimated


def suits(device: torch.device) -> bool:
    """Whether :class:`ByteEncoder` runs on a device."""
    x86 = platform.machine().lower() in ("x86_64", "amd64")
    return (
        device.type == "cpu"
        and x86
        and torch.backends.mkldnn.is_available()
        and bool(torch.backends.mkldnn.enabled)
        and hasattr(torch.ops.onednn, "qconv_pointwise")
    )


class _Convolution:
    """A convolution of bytes that stand for ``step * (byte - zero)``."""

    def __init__(self, layer: nn.Module, step: float = STEP, zero: int = 0) -> None:
        weight, self.bias, self._stride = (getattr(layer, name) for name in ("weight", "bias", "stride"))
        weight = weight if weight.dim() == 4 else weight[..., None, None]
        self._unit = weight.abs().amax((1, 2, 3)).clamp(min=1e-12) / LARGEST
        whole = (weight / self._unit[:, None, None, None]).round().to(torch.int8).contiguous()
        self._input, self._shape = (step, zero), ([weight.shape[-1] // 2] * 2, [1, 1], 1)  # padding, dilation, groups
        self._weight = torch.ops.onednn.qconv_prepack(whole, self._unit, step, zero, self._stride, *self._shape)

    def __call__(
        self, x: Tensor, scale: Tensor | float = 1.0, bias: Tensor | None = None, every: int = 1, relu: bool = False
    ) -> Tensor:
        """``scale * convolution + bias`` at ``every`` so many pixels: float32, or bytes after a ReLU."""
        weight = self._weight, self._unit * scale, torch.zeros(len(self._unit), dtype=torch.long)
        result = (STEP, 0, None, "relu") if relu else (1.0, 0, torch.float32, "none")
        stride = [every * step for step in self._stride]
        return torch.ops.onednn.qconv_pointwise(x, *self._input, *weight, bias, stride, *self._shape, *result, [], "")

    def normalised(self, x: Tensor, relu: bool = True) -> Tensor:
        """The convolution with an instance norm after it."""
        every = max(1, math.isqrt(x[0, 0].numel() // math.prod(self._stride) // PROBED))
        probed = self(x, every=every)
        rows = probed[0].permute(1, 2, 0).view(-1, len(self._unit)).numpy()  # numpy sums on one thread
        centre = rows.mean(0)
        rows -= centre
        scale = torch.from_numpy((np.einsum("pc,pc->c", rows, rows) / len(rows) + EPS) ** -0.5)
        if every > 1:
            return self(x, scale, -torch.from_numpy(centre) * scale, relu=relu)
        probed *= scale[:, None, None]
        return _to_bytes(probed.div_(STEP)) if relu else probed


class ByteEncoder:
    """Computes what a feature encoder does, but for rounding. Its layers of 1x1 pixels may be ``Pointwise``."""

    @threads(1)  # the layout of the packed weights may depend on the threads
    def __init__(self, encoder: ResidualEncoder) -> None:
        self._stem, self._last = _Convolution(encoder.convnormrelu[0], 1 / 127.5, 128), _Convolution(encoder.conv)
        self._blocks = [
            {name: _Convolution(part[0]) for name, part in block.named_children() if isinstance(part, nn.Sequential)}
            for block in encoder.blocks()
        ]

    @threads(1)
    def __call__(self, image: Tensor) -> Tensor:
        """Map one image [1, 3, H, W] in [-1, 1], channels last in memory, to [1, C, H / 8, W / 8]."""
        x = self._stem.normalised(_to_bytes(127.5 * (image + 1)))
        for block in self._blocks:
            y = x
            for convolution in (part for name, part in block.items() if name != "downsample"):
                y = convolution.normalised(y)
            if "downsample" in block:
                x = _to_bytes(block["downsample"].normalised(x, relu=False).div_(STEP).add_(y))
            else:
                total, new = (of.permute(0, 2, 3, 1).view(of.shape[2], -1).numpy() for of in (x, y))
                cv2.add(total, new, dst=total)  # changes x; it saturates, unlike torch
        return self._last(x, bias=self._last.bias)


def _to_bytes(x: Tensor) -> Tensor:
    return x.round_().clamp_(0, 255).to(torch.uint8)
