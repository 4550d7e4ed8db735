"""The XFeat network. From a grey image it computes descriptors, key point scores and the reliability of both.

Six blocks of small convolutions reduce the image to 1/4, 1/8, 1/16 and 1/32. The last three are resized to 1/8, added
and fused into 64 channels. A separate branch for key points sees the image as cells of 8 x 8 pixels.

Source: Potje et al., XFeat: Accelerated Features for Lightweight Image Matching, CVPR 2024, figure 3. Modules have the
same names as in the published weight file, which therefore loads directly.
"""

from __future__ import annotations

import os

import torch.nn.functional as F
from torch import Tensor, nn

from everypoint.base.artifacts.weights import load_tensors
from everypoint.base.networks.raft_encoder import loaded
from everypoint.base.numerics.reproducible import one_thread

CELL = 8  # side of a cell in pixels
MULTIPLE = 32  # the sides of the image must be multiples of this, because the deepest block works at 1/32
DESCRIPTOR = 64  # channels
UNUSED = "fine_matcher."  # weights of XFeat's semi-dense mode, which are in the same file


class ConvNormRelu(nn.Module):
    """A convolution without bias, batch normalisation without scale, and ReLU."""

    def __init__(self, channels_in: int, channels_out: int, kernel: int = 3, stride: int = 1) -> None:
        super().__init__()
        convolution = nn.Conv2d(channels_in, channels_out, kernel, stride, padding=kernel // 2, bias=False)
        self.layer = nn.Sequential(convolution, nn.BatchNorm2d(channels_out, affine=False), nn.ReLU(inplace=True))

    def forward(self, x: Tensor) -> Tensor:
        return self.layer(x)


def _pointwise(layers: int) -> list[nn.Module]:
    return [ConvNormRelu(DESCRIPTOR, DESCRIPTOR, kernel=1) for _ in range(layers)]


class XFeatNetwork(nn.Module):
    """XFeat without its semi-dense matcher, with 657,910 weights. Use :func:`load_network` for inference."""

    def __init__(self) -> None:
        super().__init__()
        self.norm = nn.InstanceNorm2d(1)
        self.skip1 = nn.Sequential(nn.AvgPool2d(4), nn.Conv2d(1, 24, 1))
        self.block1 = nn.Sequential(
            ConvNormRelu(1, 4), ConvNormRelu(4, 8, stride=2), ConvNormRelu(8, 8), ConvNormRelu(8, 24, stride=2)
        )
        self.block2 = nn.Sequential(ConvNormRelu(24, 24), ConvNormRelu(24, 24))
        self.block3 = nn.Sequential(ConvNormRelu(24, 64, stride=2), ConvNormRelu(64, 64), *_pointwise(1))
        self.block4 = nn.Sequential(ConvNormRelu(64, 64, stride=2), ConvNormRelu(64, 64), ConvNormRelu(64, 64))
        self.block5 = nn.Sequential(
            ConvNormRelu(64, 128, stride=2), ConvNormRelu(128, 128), ConvNormRelu(128, 128), ConvNormRelu(128, 64, 1)
        )
        self.block_fusion = nn.Sequential(ConvNormRelu(64, 64), ConvNormRelu(64, 64), nn.Conv2d(64, DESCRIPTOR, 1))
        self.heatmap_head = nn.Sequential(*_pointwise(2), nn.Conv2d(DESCRIPTOR, 1, 1), nn.Sigmoid())
        self.keypoint_head = nn.Sequential(*_pointwise(3), nn.Conv2d(DESCRIPTOR, CELL * CELL + 1, 1))

    def forward(self, image: Tensor) -> tuple[Tensor, Tensor, Tensor]:
        """Compute the maps of grey images [B, 1, H, W] of any range. H and W must be multiples of 32.

        Returns:
            Descriptors [B, 64, H / 8, W / 8], not normalised; logits [B, 65, H / 8, W / 8] for a key point at each of
            the 64 pixels of a cell, row by row, or at none; reliability [B, 1, H / 8, W / 8] in 0..1.
        """
        image = self.norm(image)
        quarter = self.block2(self.block1(image) + self.skip1(image))
        eighth = self.block3(quarter)
        sixteenth = self.block4(eighth)
        with one_thread(image):
            deepest = self.block5(sixteenth)
        size = eighth.shape[-2:]
        pyramid = [F.interpolate(x, size, mode="bilinear", align_corners=False) for x in (sixteenth, deepest)]
        descriptors = self.block_fusion(eighth + pyramid[0] + pyramid[1])
        logits = self.keypoint_head(F.pixel_unshuffle(image, CELL))
        return descriptors, logits, self.heatmap_head(descriptors)


def heatmap(logits: Tensor) -> Tensor:
    """Probability [B, 1, H, W] of a key point at each pixel, from logits [B, 65, H / 8, W / 8]."""
    return F.pixel_shuffle(logits.softmax(dim=1)[:, :-1], CELL)


def load_network(path: str | os.PathLike[str]) -> XFeatNetwork:
    """The network for inference, with weights from a file.

    Raises :class:`everypoint.errors.AssetError` if the file is unreadable or does not contain the network.
    """
    state = {key: tensor for key, tensor in load_tensors(path).items() if not key.startswith(UNUSED)}
    return loaded(XFeatNetwork(), state, path, "XFeat")
