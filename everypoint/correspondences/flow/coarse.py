"""Flows as integers on the coarse grid on which they were computed. The grid covers the whole frame."""

from __future__ import annotations

import functools
import math
from typing import NamedTuple

import cv2
import numpy as np

MOST_STEPS = 32767
LARGEST = 2.0**15  # px; longer vectors are cut


class CoarseFlow(NamedTuple):
    """A flow as integers. The longest vector determines the step size, which is 1/1024 px below 32 px."""

    steps: np.ndarray  # int16 [h, w, 2]
    unit: float  # pixels of the frame per step, a power of two


def pack(flow: np.ndarray) -> CoarseFlow:
    """Store a flow float32 [h, w, 2], in pixels of the frame, in half the memory."""
    if (longest := max(1.0, float(flow.max()), -float(flow.min()))) > LARGEST:
        flow, longest = np.clip(flow, -LARGEST, LARGEST), LARGEST
    unit = 2.0 ** math.ceil(math.log2(longest / MOST_STEPS))
    return CoarseFlow(cv2.addWeighted(flow, 1 / unit, flow, 0, 0, dtype=cv2.CV_16S), unit)


def scaled(flow: np.ndarray, size: tuple[int, ...]) -> np.ndarray:
    """A flow float32 [h, w, 2] in cells of its own grid, converted to those of a grid of ``size`` (H, W)."""
    return flow if flow.shape[:2] == size else _times(flow, np.divide(size, flow.shape[:2])[::-1])


def _times(flow: np.ndarray, factors: np.ndarray) -> np.ndarray:
    """``flow * factors`` [2]. Row by row, since numpy is slow along an axis of two."""
    return (flow.reshape(len(flow), -1) * np.tile(np.float32(factors), flow.shape[1])).reshape(flow.shape)


def unpack(flow: CoarseFlow) -> np.ndarray:
    """The flow float32 [h, w, 2] in pixels of the frame."""
    return flow.steps * np.float32(flow.unit)


def enlarge(flow: CoarseFlow, size: tuple[int, int]) -> np.ndarray:
    """The flow of every pixel of a frame of ``size`` (H, W), float32 [H, W, 2] in pixels."""
    return cv2.resize(unpack(flow), size[::-1], interpolation=cv2.INTER_LINEAR)


def added(first: CoarseFlow, second: CoarseFlow, grid: tuple[int, int], size: tuple[int, int]) -> np.ndarray:
    """Follow ``first`` and then ``second``: the total flow float32 [h, w, 2] on a ``grid`` (h, w), in its cells.

    ``size`` is (H, W) of the frames.
    """
    scale = np.float32([grid[1] / size[1], grid[0] / size[0]])
    way = cv2.INTER_AREA if grid[0] < first.steps.shape[0] else cv2.INTER_LINEAR
    one, two = (
        _times(flow.steps, scale * flow.unit)
        if flow.steps.shape[:2] == grid
        else _times(cv2.resize(unpack(flow), grid[::-1], interpolation=way), scale)
        for flow in (first, second)
    )
    return one + cv2.remap(two, one + _cells(grid), None, cv2.INTER_LINEAR, borderMode=cv2.BORDER_REPLICATE)


@functools.lru_cache(2)
def _cells(grid: tuple[int, int]) -> np.ndarray:
    """The index points float32 [h, w, 2] of a grid (h, w)."""
    return np.dstack(list(np.indices(grid, np.float32)[::-1]))
