"""Convolutions of 3x3 pixels with a quarter of the multiplications, for inference on a CPU: Winograd's F(4x4, 3x3).

A tile of 6x6 inputs x gives 4x4 outputs A^T [(G w G^T) * (B^T x B)] A. In float32 these differ from direct sums in the
fifth digit. Source: Lavin and Gray, Fast Algorithms for Convolutional Neural Networks, CVPR 2016, section 4.

Unlike bfloat16, this needs no special instructions and keeps the features in float32.
"""

import numpy as np
import torch
from torch import Tensor, nn

from everypoint.base.numerics.compiled import compiled, subroutine
from everypoint.base.numerics.vectors import LANES, WIDE_LANES, aligned, load, load_wide, store, zeros

KERNEL = np.array([(6, 0, 0), (-4, -4, -4), (-4, 4, -4), (1, 2, 4), (1, -2, 4), (0, 0, 24)]) / 24  # G
TILES = 20  # that are transformed at a time, and stay in the processor's cache
BIAS_PRODUCT = 7  # the element (1, 1) of 6x6
COLUMNS = WIDE_LANES  # of a block of weights


class Winograd(nn.Module):
    """Computes on one thread what a convolution does that :meth:`suits`."""

    def __init__(self, layer: nn.Conv2d) -> None:
        super().__init__()
        weight = layer.weight.detach().numpy().reshape(-1, COLUMNS, layer.in_channels, 9).transpose(3, 0, 2, 1)
        self._weight = aligned(np.tensordot(np.kron(KERNEL, KERNEL), weight, 1))
        self._bias = (torch.zeros(layer.out_channels) if layer.bias is None else layer.bias).detach().numpy()

    @staticmethod
    def suits(layer: nn.Module) -> bool:
        """Whether it is a plain convolution of 3x3 pixels, which keeps the size and the channels."""
        if not isinstance(layer, nn.Conv2d) or layer.in_channels % COLUMNS:
            return False
        plain = layer.stride == layer.padding == layer.dilation == (1, 1) and layer.padding_mode == "zeros"
        return plain and layer.weight.shape == (layer.in_channels, layer.in_channels, 3, 3)

    def forward(self, x: Tensor) -> Tensor:
        """Map [B, C, H, W] to the same shape, channels last in memory."""
        images = x.permute(0, 2, 3, 1).contiguous().float()
        found = images.new_empty(*images.shape[:3], len(self._bias)).view_as(images)  # which checks the channels
        for image, out in zip(images.numpy(), found.numpy(), strict=True):
            _convolve(image, self._weight, self._bias, out)
        return found.permute(0, 3, 1, 2)


@subroutine
def _inputs(source: np.ndarray, at: int, step: int, out: np.ndarray, to: int, stride: int, channels: int) -> None:
    """B^T times six pixels that are ``step`` apart."""
    for k in range(0, channels, LANES):
        a, b, c = load(source, at + k), load(source, at + k + step), load(source, at + k + 2 * step)
        d, e, f = load(source, at + k + 3 * step), load(source, at + k + 4 * step), load(source, at + k + 5 * step)
        far, near, even, odd = e - 4 * c, d - 4 * b, e - c, 2 * (d - b)
        for n, row in enumerate((4 * a - c + far, far + near, far - near, even + odd, even - odd, 4 * b - 5 * d + f)):
            store(out, to + k + n * stride, row)


@subroutine
def _outputs(source: np.ndarray, at: int, step: int, out: np.ndarray, to: int, channels: int, count: int) -> None:
    """The first ``count`` of the four pixels A^T times six."""
    for k in range(0, channels, LANES):
        a, b, c = load(source, at + k), load(source, at + k + step), load(source, at + k + 2 * step)
        d, e, f = load(source, at + k + 3 * step), load(source, at + k + 4 * step), load(source, at + k + 5 * step)
        b, c, d, e = b + c, b - c, d + e, d - e
        for n, row in enumerate((a + b + d, c + 2 * e, b + 4 * d, c + 8 * e + f)):
            if n < count:
                store(out, to + k + n * channels, row)


@subroutine
def _products(tiles: np.ndarray, weight: np.ndarray, bias: np.ndarray, out: np.ndarray) -> None:
    """36 matrix products, five rows at a time. The bias goes into the one that all outputs add once."""
    channels = len(bias)
    for n in range(36):
        for column in range(0, channels, COLUMNS):
            for row in range(0, TILES, 5):
                a = b = c = d = e = load_wide(bias, column) * (1 if n == BIAS_PRODUCT else 0)
                for k in range(channels):
                    weights = load_wide(weight, (n * channels + column) * channels + k * COLUMNS)
                    a = a + tiles[n, row, k] * weights
                    b = b + tiles[n, row + 1, k] * weights
                    c = c + tiles[n, row + 2, k] * weights
                    d = d + tiles[n, row + 3, k] * weights
                    e = e + tiles[n, row + 4, k] * weights
                for k, sums in enumerate((a, b, c, d, e)):
                    store(out, (n * out.shape[1] + row + k) * channels + column, sums)


@compiled
def _convolve(image: np.ndarray, weight: np.ndarray, bias: np.ndarray, out: np.ndarray) -> None:
    height, width, size = image.shape
    across, plane = (width + 3) // 4, (TILES + 1) * size  # a spare row puts the planes into different cache sets
    tiles, sums = np.zeros((36, TILES + 1, size), np.float32), np.zeros((36, TILES + 1, size), np.float32)
    tile, count = np.zeros((6, 6, size), np.float32), across * ((height + 3) // 4)
    for first in range(0, count, TILES):
        for n in range(min(TILES, count - first)):
            top, left = (first + n) // across * 4 - 1, (first + n) % across * 4 - 1
            for y in range(6):
                at, to, within = ((top + y) * width + left) * size, 6 * y * size, 0 <= top + y < height
                if within and 0 <= left <= width - 6:
                    _inputs(image, at, size, tile, to, size, size)
                    continue
                for k in range(0, 6 * size, LANES):
                    store(tile, to + k, load(image, at + k) if within and 0 <= left + k // size < width else zeros())
                _inputs(tile, to, size, tile, to, size, size)
            for x in range(6):
                _inputs(tile, x * size, 6 * size, tiles, x * plane + n * size, 6 * plane, size)
        _products(tiles, weight, bias, sums)
        for n in range(min(TILES, count - first)):
            top, left = (first + n) // across * 4, (first + n) % across * 4
            for x in range(6):
                _outputs(sums, x * plane + n * size, 6 * plane, tile, 4 * x * size, size, height - top)
            for y in range(min(4, height - top)):
                _outputs(tile, y * size, 4 * size, out, ((top + y) * width + left) * size, size, width - left)
