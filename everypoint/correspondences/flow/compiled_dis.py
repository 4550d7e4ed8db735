"""DIS from coarse to fine with our compiled loops: the quality ``lean``."""

import functools
import math
from collections.abc import Sequence

import cv2
import numpy as np

from everypoint.correspondences.flow.inverse_search import BORDER, PATCH, densify, search
from everypoint.correspondences.flow.variational import refine, workspace


def coarsest_level(sides: Sequence[int]) -> int:
    """The level of the pyramid at which a search starts, as in OpenCV; level n has 1/2^n of the pixels per side."""
    return int(min(math.log2(max(sides) / (4 * PATCH)) + 0.5, math.log2(min(sides) / PATCH)))


@functools.lru_cache(64)
def _patch_grid(size: tuple[int, int], stride: int, start_size: tuple[int, int]) -> tuple[np.ndarray, ...]:
    """The patches' left and upper edges, the cell of a start flow under each, and its pixels per cell (x, y)."""
    (height, width), (h, w) = size, start_size
    xs, ys = (np.append(np.arange(0, side - PATCH, stride), side - PATCH) for side in (width, height))
    cells = (ys[:, None] + PATCH // 2) * h // height * w + (xs + PATCH // 2) * w // width
    scale = np.full((len(xs), 2), (width / w, height / h), np.float32)  # a whole row: numpy broadcasts a pair slowly
    return xs, ys, cells, scale


class CompiledDis:
    """A search for one thread, with ``stride`` px between patches and so many ``rounds`` of variational refinement."""

    def __init__(self, stride: int, rounds: int, smoothness: float) -> None:
        self._stride, self._refinement, self._workspace = stride, (smoothness, rounds), functools.cache(workspace)

    def calc(self, first: np.ndarray, second: np.ndarray, start: np.ndarray | None) -> np.ndarray:
        """The flow float32 [h, w, 2] between grey images.

        ``start`` is a flow in cells of its own grid. Unless that is a single cell, it replaces the coarser levels.
        """
        if first.shape != second.shape or min(first.shape) < PATCH:
            raise ValueError(f"DIS cannot compare images of {first.shape} and {second.shape}")
        height, width = first.shape
        if (start is None or start.size == 2) and coarsest_level(first.shape) > 0:
            a, b = (cv2.resize(of, (width // 2, height // 2), interpolation=cv2.INTER_AREA) for of in (first, second))
            start = self.calc(a, b, start)
        start = np.zeros((1, 1, 2), np.float32) if start is None else start
        xs, ys, cells, scale = _patch_grid(first.shape, self._stride, start.shape[:2])
        motion, sums = start.reshape(-1, 2).take(cells, 0) * scale, np.zeros((3, height, width), np.float32)
        a, b = (cv2.copyMakeBorder(of, BORDER, BORDER, BORDER, BORDER, cv2.BORDER_REPLICATE) for of in (first, second))
        a, b = a.astype(np.float32), b.astype(np.float32)
        search(a, b, xs, ys, motion)
        densify(a, b, xs, ys, motion, sums)
        return refine(a, b, sums, self._workspace(height, width), *self._refinement)
