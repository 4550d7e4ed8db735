"""RAFT from one anchor frame straight to every other frame, as in OmniMotion.

No error adds up along such flows. They are computed outwards from the anchor, and each starts from the one before.
There are no backward flows, which would double the time; cheaper measures tell how well a flow fits.

The pairs that lie equally far from their anchors do not depend on each other, so a GPU gets them as one batch.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple

import cv2
import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from everypoint.base.host.progress import Progress
from everypoint.base.numerics.reproducible import full_precision
from everypoint.base.numerics.transfers import download, upload
from everypoint.config.tracking.direct import DirectOptions
from everypoint.correspondences.flow.raft.frames import CELL, EncodedFrames
from everypoint.correspondences.flow.raft.network import FrameCode
from everypoint.geometry import cell_centres, length, sample_resized, scale_index

NODES_PER_CELL = 4  # along each side, of the stored flows
BLUR_CELLS = 0.8  # over which features and colours are compared
BLUR_TAPS = 7  # the kernel's size that OpenCV chooses for this blur
BATCH_BYTES = 2**31  # of a GPU's memory per call of the network

SampleFlow = Callable[[int, int, np.ndarray], np.ndarray]  # the flow between two frames at index points [N, 2]


class AnchorFlows(NamedTuple):
    """The flows from one anchor to T frames. All are float32 maps [T, C, h, w] whose cells tile the anchor frame."""

    flow: np.ndarray  # (x, y) in pixels of the frames
    cosine: np.ndarray  # between RAFT's features at both ends of the flow
    misfit: np.ndarray  # the difference of the colours there, in levels
    correction: np.ndarray  # pixels by which the network has changed the flow that it started from


class _Pair(NamedTuple):
    anchor: int
    target: int
    before: int  # the target's neighbour towards the anchor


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
        self._device = self._encoded.device
        self._device_centres, self._device_cell_px = upload(self._centres, device), upload(self._cell_px.copy(), device)
        taps = cv2.getGaussianKernel(BLUR_TAPS, BLUR_CELLS, cv2.CV_32F)
        self._blur_kernel = upload(np.outer(taps, taps)[None, None], device)

    @torch.inference_mode()
    @full_precision()
    def flows_from(self, anchors: Sequence[int]) -> list[AnchorFlows]:
        """The flows from each of these frames to all frames."""
        encoded = self._encoded
        found = {anchor: self._no_motion(anchor) for anchor in anchors}
        sources = {anchor: encoded.code(anchor, source=True) for anchor in anchors}
        images = {anchor: self._shrunk(anchor) for anchor in anchors}
        coarse_flows = {(anchor, anchor): np.zeros((*encoded.cells, 2), np.float32) for anchor in anchors}
        with Progress(len(anchors) * (len(self._frames) - 1), "direct flows", unit="pairs") as progress:
            for pairs in self._batches(anchors):
                guesses = np.stack([self._guesses(pair, coarse_flows[pair.anchor, pair.before]) for pair in pairs])
                targets = [encoded.code(pair.target, source=False) for pair in pairs]
                results = self._match([sources[pair.anchor] for pair in pairs], targets, upload(guesses, self._device))
                for (anchor, t, _), start, coarse, fine, cosine in zip(pairs, *download(results), strict=True):
                    coarse_flows[anchor, t], out = coarse.copy(), found[anchor]  # a view would keep the whole batch
                    out.flow[t], out.cosine[t] = fine.transpose(2, 0, 1), cosine
                    out.misfit[t] = self._misfit(images[anchor], self._shrunk(t), fine)
                    out.correction[t] = length(coarse - start)
                progress.advance(len(pairs))
        return list(found.values())

    def _no_motion(self, anchor: int) -> AnchorFlows:
        count, cells = len(self._frames), self._encoded.cells
        out = AnchorFlows(np.zeros((count, 2, *self._grid), np.float32), *np.zeros((3, count, 1, *cells), np.float32))
        out.cosine[anchor] = 1
        return out

    def _batches(self, anchors: Sequence[int]) -> Iterator[list[_Pair]]:
        """All pairs, outwards from their anchors. A CPU gets single ones, whose rounding then depends on no others."""
        encoded, frames = self._encoded, range(len(self._frames))
        size = 1 if self._device.type == "cpu" else max(1, BATCH_BYTES // encoded.network.call_bytes(1, *encoded.cells))
        for gap in frames[1:]:
            pairs = [
                _Pair(anchor, anchor + step * gap, anchor + step * (gap - 1))
                for anchor in anchors
                for step in (1, -1)
                if anchor + step * gap in frames
            ]
            yield from (pairs[first : first + size] for first in range(0, len(pairs), size))

    def _guesses(self, pair: _Pair, previous: np.ndarray) -> np.ndarray:
        """Two flows [2, h, w, 2] to start from: the ``previous`` one, and that one extended by the adjacent flow."""
        moved = self._adjacent(pair.before, pair.target, (self._centres + previous).reshape(-1, 2))
        return np.stack([previous, previous + np.nan_to_num(moved).reshape(previous.shape)])

    def _match(self, sources: list[FrameCode], targets: list[FrameCode], guesses: Tensor) -> list[Tensor]:
        """Run RAFT on B pairs. Returns their initial, coarse and fine flows [B, h, w, 2] in pixels, and their cosines.

        Each cell starts from the guess that matches better. So a fast thing stays within RAFT's reach, and an occluder
        drags nothing along.
        """
        previous, extended = guesses.unbind(1)
        is_better = self._cosines(sources, targets, extended) > self._cosines(sources, targets, previous)
        start = torch.where(is_better[..., None], extended, previous)
        in_cells = (start / self._device_cell_px).permute(0, 3, 1, 2)
        low, fine = self._encoded.network.pair_flows(sources, targets, self._iterations, in_cells)
        coarse, fine = self._in_pixels(low), self._in_pixels(F.avg_pool2d(fine, CELL // NODES_PER_CELL) / CELL)
        return [start, coarse, fine, self._cosines(sources, targets, coarse)]

    def _cosines(self, sources: list[FrameCode], targets: list[FrameCode], flows: Tensor) -> Tensor:
        """The blurred similarity [B, h, w] of the features of B pairs along their flows [B, h, w, 2]."""
        cosines = []
        for source, target, flow in zip(sources, targets, flows, strict=True):
            there = sample_resized(target.features, self._device_centres + flow, self._size)
            cosines.append(F.cosine_similarity(source.features.permute(1, 2, 0), there, dim=-1))
        if self._device.type == "cpu":
            return torch.from_numpy(np.stack([_blurred(cosine.numpy()) for cosine in cosines]))
        padded = F.pad(torch.stack(cosines)[:, None], [BLUR_TAPS // 2] * 4, mode="reflect")
        return F.conv2d(padded, self._blur_kernel)[:, 0]

    def _shrunk(self, t: int) -> np.ndarray:
        """Frame t on the grid of nodes."""
        return cv2.resize(self._frames[t], self._grid[::-1], interpolation=cv2.INTER_AREA)

    def _misfit(self, first: np.ndarray, second: np.ndarray, flow: np.ndarray) -> np.ndarray:
        """How much the colours of two shrunk frames differ along a flow on the grid of nodes, per cell [h, w]."""
        x, y = scale_index(self._nodes + flow, self._size, self._grid).astype(np.float32).transpose(2, 0, 1)
        warped = cv2.remap(second, x, y, cv2.INTER_LINEAR, borderMode=cv2.BORDER_REPLICATE)
        difference = cv2.absdiff(first, warped).max(-1).astype(np.float32)
        return _blurred(cv2.resize(difference, self._encoded.cells[::-1], interpolation=cv2.INTER_AREA))

    def _in_pixels(self, flows: Tensor) -> Tensor:
        """Flows [B, 2, h, w] in cells as [B, h, w, 2] in pixels of the frames."""
        return flows.permute(0, 2, 3, 1) * self._device_cell_px


def _blurred(cells: np.ndarray) -> np.ndarray:
    return cv2.GaussianBlur(cells, (0, 0), BLUR_CELLS)
