"""The layers of AllTracker, full and tiny, with the names of the published files. :mod:`alltracker_network` runs them.

All maps are [B, h, w, C], so that norms and linear layers read neighbouring numbers.

Sources: Harley et al., AllTracker: Efficient Dense Point Tracking at High Resolution (ICCV 2025); for its blocks Liu et
al., A ConvNet for the 2020s (CVPR 2022).
"""

from __future__ import annotations

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from everypoint.base.numerics.reproducible import linear, linear_gelu
from everypoint.trackers.trained.pips.encoder import Encoder

WINDOW = 16  # frames
HIDDEN = 128  # channels of the state of each frame
LEVELS, RADIUS = 5, 4  # of the correlations
WINDOWS = LEVELS * (2 * RADIUS + 1) ** 2
HEADS = 8
EPS = 1e-6


class Convolution(nn.Conv2d):
    """A padded convolution from maps [B, h, w, C] to maps of the same layout."""

    def forward(self, x: Tensor) -> Tensor:
        if self.kernel_size == (1, 1):
            return linear(x, self.weight[:, :, 0, 0], self.bias)
        return super().forward(x.permute(0, 3, 1, 2)).permute(0, 2, 3, 1)


class SpaceBlock(nn.Module):
    """ConvNeXt's block: a wide convolution of each channel, then two layers for each cell."""

    def __init__(self, channels: int) -> None:
        super().__init__()
        self.layer_scale = nn.Parameter(torch.full((channels, 1, 1), EPS))
        layers = {
            "0": Convolution(channels, channels, 7, padding=3, groups=channels),
            "2": nn.LayerNorm(channels, eps=EPS),
            "3": nn.Linear(channels, 4 * channels),
            "5": nn.Linear(4 * channels, channels),
        }
        self.block = nn.ModuleDict(layers)  # the missing numbers are layers without weights

    def forward(self, x: Tensor) -> Tensor:
        """Map [B, h, w, C] to the same shape."""
        spread, norm, widen, narrow = self.block.values()
        y = _linear(narrow, linear_gelu(norm(spread(x)), widen.weight, widen.bias))
        return torch.addcmul(x, y, self.layer_scale[:, 0, 0])


class Attention(nn.Module):
    """Each vector of a cell looks at those of all frames."""

    def __init__(self) -> None:
        super().__init__()
        self.to_q = nn.Linear(HIDDEN, HIDDEN)
        self.to_kv = nn.Linear(HIDDEN, 2 * HIDDEN)
        self.to_out = nn.Linear(HIDDEN, HIDDEN)

    def forward(self, x: Tensor) -> Tensor:
        """Map [S, n, C] of n cells in S frames to the same shape."""
        q, (k, v) = _linear(self.to_q, x), _linear(self.to_kv, x).chunk(2, -1)
        q, k, v = (_by_head(each) for each in (q, k, v))
        weights = torch.bmm(k, q.transpose(1, 2) * q.shape[-1] ** -0.5).softmax(1)  # along columns: that is faster
        mixed = torch.bmm(weights.transpose(1, 2), v).view(x.shape[1], HEADS, x.shape[0], -1)
        return _linear(self.to_out, mixed.permute(2, 0, 1, 3).reshape(x.shape))


class TimeBlock(nn.Module):
    """Attention along time, for each cell alone."""

    def __init__(self) -> None:
        super().__init__()
        self.layer_scale = nn.Parameter(torch.full((HIDDEN, 1), EPS))
        self.block = nn.Module()
        self.block.attn = Attention()
        self.block.mlp = nn.ModuleDict({"fc1": nn.Linear(HIDDEN, 4 * HIDDEN), "fc2": nn.Linear(4 * HIDDEN, HIDDEN)})

    def forward(self, x: Tensor) -> Tensor:
        """Map [S, n, C] of n cells in S frames to the same shape."""
        widen, narrow = self.block.mlp.values()
        u = x + self.block.attn(_normalise(x))
        u = u + _linear(narrow, linear_gelu(_normalise(u), widen.weight, widen.bias, "tanh"))
        return torch.addcmul(x, u, self.layer_scale[:, 0])  # u holds x already: so the network was trained


class MotionEncoder(nn.Module):
    """Encode correlations [B, h, w, WINDOWS] and the flow [B, h, w, 2] as [B, h, w, HIDDEN]."""

    def __init__(self) -> None:
        super().__init__()
        self.convc1 = Convolution(WINDOWS, 512, 1)
        self.convc2 = Convolution(512, 192, 3, padding=1)
        self.convf1 = Convolution(2, 256, 5, padding=2)
        self.convf2 = Convolution(256, 64, 3, padding=1)
        self.conv = Convolution(192 + 64, HIDDEN - 2, 3, padding=1)

    def forward(self, windows: Tensor, flow: Tensor) -> Tensor:
        looked_up = self.convc2(self.convc1(windows).relu_()).relu_()
        moved = self.convf2(self.convf1(flow).relu_()).relu_()
        return torch.cat([self.conv(torch.cat([looked_up, moved], -1)).relu_(), flow], -1)


class UpdateBlock(nn.Module):
    """The layers of one iteration."""

    def __init__(self) -> None:
        super().__init__()
        self.motion_encoder = MotionEncoder()
        self.compressor = Convolution(3 * HIDDEN + 2, HIDDEN, 1)
        self.refine = nn.ModuleList(SpaceBlock(HIDDEN) if k % 2 else TimeBlock() for k in range(6))
        self.final_conv = Convolution(HIDDEN, HIDDEN, 1)


class ConvNext(nn.Module):
    """ConvNeXt-T as far as its second stage, with a third that keeps the resolution: 384 channels at 1/8."""

    def __init__(self) -> None:
        super().__init__()
        self.features = nn.Sequential(
            nn.Sequential(Convolution(3, 96, 4, stride=4), nn.LayerNorm(96, eps=EPS)),
            nn.Sequential(*(SpaceBlock(96) for _ in range(3))),
            nn.Sequential(nn.LayerNorm(96, eps=EPS), Convolution(96, 192, 2, stride=2)),
            nn.Sequential(*(SpaceBlock(192) for _ in range(3))),
            nn.Sequential(nn.LayerNorm(192, eps=EPS), Convolution(192, 384, 3, padding=2, dilation=2)),
            nn.Sequential(*(SpaceBlock(384) for _ in range(9))),
        )


class AllTrackerParts(nn.Module):
    """All layers of one of the networks, with the published state. It has no forward method."""

    def __init__(self, *, tiny: bool) -> None:
        super().__init__()
        self.register_buffer("time_emb", time_embedding()[None])
        if tiny:
            self.fnet = Encoder()
        else:
            self.cnn = ConvNext()
            self.dot_conv = Convolution(384, 2 * HIDDEN, 1)
        self.upsample_weight = _head(Convolution(2 * HIDDEN, 9 * 64, 1))
        self.flow_head = _head(Convolution(2 * HIDDEN, 2, 3, padding=1))
        self.visconf_head = _head(Convolution(2 * HIDDEN, 2, 3, padding=1))
        self.update_block = UpdateBlock()


def time_embedding() -> Tensor:
    """What tells the frames of a window apart, float32 [WINDOW, HIDDEN]."""
    frequency = 10000.0 ** (-torch.arange(HIDDEN // 2, dtype=torch.float64) / (HIDDEN // 2))
    angle = torch.arange(WINDOW, dtype=torch.float64)[:, None] * frequency
    return torch.cat([angle.sin(), angle.cos()], 1).float()


def _head(last: Convolution) -> nn.Sequential:
    return nn.Sequential(Convolution(HIDDEN, 2 * HIDDEN, 3, padding=1), nn.ReLU(inplace=True), last)


def _linear(layer: nn.Linear, x: Tensor) -> Tensor:
    return linear(x, layer.weight, layer.bias)


def _normalise(x: Tensor) -> Tensor:
    return F.layer_norm(x, x.shape[-1:], eps=EPS)


def _by_head(x: Tensor) -> Tensor:
    """[S, n, C] as [n * HEADS, S, C / HEADS]."""
    frames, cells, channels = x.shape
    return x.reshape(frames, cells, HEADS, -1).permute(1, 2, 0, 3).reshape(cells * HEADS, frames, channels // HEADS)
