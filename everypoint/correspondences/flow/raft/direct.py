"""RAFT from one anchor frame straight to every other frame, as in OmniMotion.

No error adds up along such flows. They are computed outwards from the anchor, and each starts from the one before.
There are no backward flows, which would double the time; cheaper measures tell how well a flow fits.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from typing import NamedTuple

import cv2
import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from everypoint.base.host.progress import Progress
from everypoint.base.numerics.reproducible import full_precision
from everypoint.config.tracking.direct import DirectOptions
from everypoint.correspondences.flow.raft.frames import CELL, EncodedFrames
from everypoint.geometry import cell_centres, length, sample_resized, scale_index

NODES_PER_CELL = 4  # along each side, of the stored flows
BLUR_CELLS = 0.8  # over which features and colours are compared

SampleFlow = Callable[[int, int, np.ndarray], np.ndarray]  # the flow between two frames at index points [N, 2]


class AnchorFlows(NamedTuple):
    """The flows from one anchor to T frames. All are float32 maps [T, C, h, w] whose cells tile the anchor frame."""

    flow: np.ndarray  # (x, y) in pixels of the frames
    cosine: np.ndarray  # between RAFT's features at both ends of the flow
    misfit: np.ndarray  # the difference of the colours there, in levels
    correction: np.ndarray  # pixels by which the network has changed the flow that it started from


class DirectRaft:
    """Computes the direct flows of ``frames`` uint8 [T, H, W, 3], given the ``adjacent`` flows between neighbours."""

    def __init__(
        self, frames: np.ndarray, adjacent: SampleFlow, options: DirectOptions, device: torch.device | str
    ) -> None:
        self._frames, self._adjacent, self._iterations = frames, adjacent, options.iterations
        self._size = size = frames.shape[1], frames.shape[2]
        shorter_side = CELL * math.sqrt(options.cells * min(size) / max(size))
        self._encoded = EncodedFrames(frames, options.weights, device, round(shorter_side))
        cells = self._encoded.cells
        self._grid = NODES_PER_CELL * cells[0], NODES_PER_CELL * cells[1]
        self._centres, self._nodes = cell_centres(cells, size).numpy(), cell_centres(self._grid, size).numpy()
        self._cell_px = np.divide(size, cells, dtype=np.float32)[::-1]  # (x, y)

    @torch.inference_mode()
    @full_precision()
    def flows_from(self, anchor: int) -> AnchorFlows:
        """The flows from a frame to all frames."""
        encoded, count = self._encoded, len(self._frames)
        coarse = np.zeros((count, *encoded.cells, 2), np.float32)  # in pixels
        out = AnchorFlows(
            np.zeros((count, 2, *self._grid), np.float32), *np.zeros((3, count, 1, *encoded.cells), np.float32)
        )
        out.cosine[anchor] = 1
        source = encoded.code(anchor, source=True)
        anchor_image = self._shrunk(anchor)
        with Progress(count - 1, "direct flows", unit="pairs") as progress:
            for t in [*range(anchor + 1, count), *range(anchor - 1, -1, -1)]:
                target, before = encoded.code(t, source=False), t - 1 if t > anchor else t + 1
                start = self._start(source.features, target.features, coarse[before], (before, t))
                in_cells = torch.from_numpy(start / self._cell_px).to(encoded.device).permute(2, 0, 1)[None]
                low, fine = encoded.network.pair_flows([source], [target], self._iterations, in_cells)
                coarse[t] = self._in_pixels(low)
                flow = self._in_pixels(F.avg_pool2d(fine, CELL // NODES_PER_CELL) / CELL)
                out.flow[t] = flow.transpose(2, 0, 1)
                out.cosine[t] = self._cosine(source.features, target.features, coarse[t])
                out.misfit[t] = self._misfit(anchor_image, self._shrunk(t), flow)
                out.correction[t] = length(coarse[t] - start)
                progress.advance(1)
        return out

    def _start(self, source: Tensor, target: Tensor, previous: np.ndarray, step: tuple[int, int]) -> np.ndarray:
        """The ``previous`` flow [h, w, 2], extended by the adjacent flow of a ``step`` where that matches better.

        So a fast thing stays within RAFT's reach, and an occluder drags nothing along.
        """
        moved = self._adjacent(*step, (self._centres + previous).reshape(-1, 2))
        extended = previous + np.nan_to_num(moved).reshape(previous.shape)
        is_better = self._cosine(source, target, extended) > self._cosine(source, target, previous)
        return np.where(is_better[..., None], extended, previous)

    def _cosine(self, source: Tensor, target: Tensor, flow: np.ndarray) -> np.ndarray:
        """The similarity [h, w] of two feature maps [C, h, w] along a flow [h, w, 2]."""
        there = sample_resized(target, torch.from_numpy(self._centres + flow).to(target.device), self._size)
        return _blurred(F.cosine_similarity(source.permute(1, 2, 0), there, dim=-1).cpu().numpy())

    def _shrunk(self, t: int) -> np.ndarray:
        """Frame t on the grid of nodes."""
        return cv2.resize(self._frames[t], self._grid[::-1], interpolation=cv2.INTER_AREA)

    def _misfit(self, first: np.ndarray, second: np.ndarray, flow: np.ndarray) -> np.ndarray:
        """How much the colours of two shrunk frames differ along a flow on the grid of nodes, per cell [h, w]."""
        x, y = scale_index(self._nodes + flow, self._size, self._grid).astype(np.float32).transpose(2, 0, 1)
        warped = cv2.remap(second, x, y, cv2.INTER_LINEAR, borderMode=cv2.BORDER_REPLICATE)
        difference = cv2.absdiff(first, warped).max(-1).astype(np.float32)
        return _blurred(cv2.resize(difference, self._encoded.cells[::-1], interpolation=cv2.INTER_AREA))

    def _in_pixels(self, flow: Tensor) -> np.ndarray:
        """A flow [1, 2, h, w] in cells as an array [h, w, 2] in pixels of the frames."""
        return flow[0].permute(1, 2, 0).cpu().numpy() * self._cell_px


def _blurred(cells: np.ndarray) -> np.ndarray:
    return cv2.GaussianBlur(cells, (0, 0), BLUR_CELLS)
