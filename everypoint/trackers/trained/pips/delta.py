"""The delta block of PIPs++: a one-dimensional residual network over the frames of each point.

All arrays are rows [P, S, C] (points, frames, channels). Training and half precision use torch's convolutions.
:meth:`TimeConv.fast` computes the same for float32 inference with half as many multiplications
(:mod:`everypoint.trackers.trained.pips.winograd`).
"""

from __future__ import annotations

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from everypoint.base.networks.instance_norm import EPS
from everypoint.trackers.trained.pips.winograd import WinogradConv

INPUTS = 718  # 4 x 49 correlations for each of three templates, 128 motion codes, the motion
HIDDEN = 128
WIDTHS = (128, 128, 256, 256, 512, 512, 1024, 1024)


def normalise_time(x: Tensor) -> Tensor:
    """Instance norm over the frames of rows [P, S, C], in float32, followed by ReLU."""
    wide = x.float()
    centred = wide - wide.mean(1, keepdim=True)
    scale = torch.rsqrt(centred.square().mean(1, keepdim=True) + EPS)
    if torch.is_grad_enabled():
        return F.relu(centred * scale).to(x.dtype)
    return F.relu_(centred.mul_(scale)).to(x.dtype)


class TimeConv(nn.Module):
    """Zero-padded convolution over time with kernel size 3. The checkpoint key of the inner module is ``conv``."""

    def __init__(self, inputs: int, outputs: int) -> None:
        super().__init__()
        self.conv = nn.Conv1d(inputs, outputs, 3)

    def forward(self, x: Tensor) -> Tensor:
        """Rows [P, S, inputs] to [P, S, outputs].

        Computed as a convolution of images [P, inputs, 1, S], whose channels_last memory format matches the rows.
        """
        picture = x.transpose(1, 2)[:, :, None]
        weight = self.conv.weight[:, :, None].contiguous(memory_format=torch.channels_last)
        return F.conv2d(picture, weight, self.conv.bias, padding=(0, 1))[:, :, 0].transpose(1, 2)

    def fast(self) -> WinogradConv:
        """A fast copy with the current weights, for float32 inference."""
        return WinogradConv(self.conv.weight, self.conv.bias)


class TimeBlock(nn.Module):
    """Two convolutions and a skip connection. All blocks except the first start with norm and ReLU."""

    def __init__(self, inputs: int, outputs: int) -> None:
        super().__init__()
        self.conv1 = TimeConv(inputs, outputs)
        self.conv2 = TimeConv(outputs, outputs)

    def forward(self, x: Tensor, *, first: bool) -> Tensor:
        """Rows [P, S, inputs] to [P, S, outputs]."""
        y = self.conv2(normalise_time(self.conv1(x if first else normalise_time(x))))
        more = y.shape[-1] - x.shape[-1]
        return y + (F.pad(x, (more // 2, more - more // 2)) if more else x)


class DeltaBlock(nn.Module):
    """Maps rows [P, S, 718] to position updates [P, S, 2] in cells."""

    def __init__(self) -> None:
        super().__init__()
        self.first_block_conv = TimeConv(INPUTS, HIDDEN)
        inputs = (HIDDEN, *WIDTHS[:-1])
        self.basicblock_list = nn.ModuleList(TimeBlock(i, o) for i, o in zip(inputs, WIDTHS, strict=True))
        self.dense = nn.Linear(WIDTHS[-1], 2)

    def forward(self, x: Tensor) -> Tensor:
        """See the class."""
        x = F.relu(self.first_block_conv(x))
        for number, block in enumerate(self.basicblock_list):
            x = block(x, first=number == 0)
        return self.dense(F.relu(x)).float()


def point_bytes(frames: int) -> int:
    """Estimated peak memory per point: the widest block's input, its transforms, products and output."""
    return frames * 4 * 8 * WIDTHS[-1]
