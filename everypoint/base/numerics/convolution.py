"""Convolutions and linear layers of small networks, without torch.

Unlike a product of BLAS, each output is summed in one fixed order, so it does not depend on the size of the batch.
"""

import cv2
import numpy as np

from everypoint.base.numerics.compiled import compiled
from everypoint.base.numerics.vectors import WIDE_LANES, aligned, larger, load_wide, store

BLOCK, WINDOWS = WIDE_LANES, 6  # output channels and windows whose sums stay in registers together


class Convolution:
    """A layer with torch's ``weight`` [O, I, k, k] or [O, I] and ``bias`` [O]. O is a multiple of ``BLOCK``."""

    def __init__(self, weight: np.ndarray, bias: np.ndarray, *, relu: bool = False) -> None:
        self._outputs, self._inputs = weight.shape[:2]
        self._side = weight.shape[2] if weight.ndim == 4 else 1
        blocks = weight.reshape(self._outputs // BLOCK, BLOCK, self._inputs, self._side, self._side)
        self._weight = aligned(blocks.transpose(0, 3, 4, 2, 1))
        self._bias = np.array(bias, np.float32).reshape(self._outputs)
        self._floor = np.float32(0 if relu else -np.inf)

    def of_image(self, image: np.ndarray, stride: int = 1) -> np.ndarray:
        """The output [h, w, O] for an image [H, W, I], which is padded with one row of zeros on each side."""
        height, width = image.shape[0] + 2, image.shape[1] + 2
        bordered = cv2.copyMakeBorder(np.asarray(image, np.float32), 1, 1, 1, 1, cv2.BORDER_CONSTANT)
        padded = bordered.reshape(height, width, self._inputs)  # which checks the channels
        rows, columns = (np.arange(0, side - self._side + 1, stride) for side in (height, width))
        return self._at(padded, rows[:, None] * width + columns, width)

    def __call__(self, vectors: np.ndarray) -> np.ndarray:
        """The output [..., O] of a linear layer for vectors [..., I]."""
        if vectors.shape[-1] != self._inputs or self._side != 1:
            raise ValueError(f"this is no linear layer with {vectors.shape[-1]} inputs")
        numbers = np.arange(vectors.size // self._inputs).reshape(vectors.shape[:-1])
        return self._at(np.ascontiguousarray(vectors, np.float32), numbers, 0)

    def _at(self, image: np.ndarray, corners: np.ndarray, width: int) -> np.ndarray:
        """The outputs for the windows that begin at the pixels with the numbers ``corners``."""
        starts = np.zeros(-(-corners.size // WINDOWS) * WINDOWS, np.uint64)
        starts[: corners.size] = corners.ravel() * self._inputs
        out = np.empty((len(starts), self._outputs), np.float32)
        _convolve(image.ravel(), starts, width * self._inputs, self._weight, self._bias, self._floor, out)
        return out[: corners.size].reshape(*corners.shape, self._outputs)


@compiled
def _convolve(
    image: np.ndarray, starts: np.ndarray, row: int, weight: np.ndarray, bias: np.ndarray, floor: float, out: np.ndarray
) -> None:
    """Write the outputs of a flat image with ``row`` values per row."""
    blocks, side, _, inputs, _ = weight.shape
    for n in range(0, len(starts), WINDOWS):
        at = 0
        for block in range(blocks):
            a = b = c = d = e = f = load_wide(bias, block * BLOCK)
            for y in range(side):
                for x in range(side * inputs):
                    offset, weights = np.uint64(y * row + x), load_wide(weight, at)
                    a = a + image[starts[n] + offset] * weights
                    b = b + image[starts[n + 1] + offset] * weights
                    c = c + image[starts[n + 2] + offset] * weights
                    d = d + image[starts[n + 3] + offset] * weights
                    e = e + image[starts[n + 4] + offset] * weights
                    f = f + image[starts[n + 5] + offset] * weights
                    at += BLOCK
            for k, sums in enumerate((a, b, c, d, e, f)):
                store(out, ((n + k) * blocks + block) * BLOCK, larger(sums, floor))
