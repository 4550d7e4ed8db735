"""RAFT between distant frames, started from the sum of two shorter flows.

Without a start, RAFT often fails on fast objects over four frames. If it starts from the sum of two flows of half the
length, it only has to correct a few pixels, which takes a third of the updates. On the development clips, these flows
gave equally good tracks as two networks with three times the updates.
"""

from __future__ import annotations

import numpy as np
import torch
import torch.nn.functional as F

from everypoint.base.numerics.reproducible import full_precision
from everypoint.base.numerics.transfers import upload
from everypoint.correspondences.flow.coarse import CoarseFlow, added, pack
from everypoint.correspondences.flow.raft.frames import CELL, EncodedFrames


class ComposedRaft:
    """Compute dense flows between encoded frames.

    Args:
        encoded: the encoded frames, with their network.
        iterations: updates per flow.
    """

    def __init__(self, encoded: EncodedFrames, iterations: int) -> None:
        self._encoded, self._iterations = encoded, iterations
        height, width = encoded.size
        self.grid = max(1, height // 2), max(1, width // 2)  # of the flows
        self._to_frame = np.float32([width / (CELL * encoded.cells[1]), height / (CELL * encoded.cells[0])])

    @torch.inference_mode()
    def flow(self, pair: tuple[int, int], first: CoarseFlow, second: CoarseFlow) -> CoarseFlow:
        """The flow from i to j for ``pair`` (i, j), from the flows (i, k) and (k, j), at half the frame size."""
        i, j = pair
        encoded = self._encoded
        summed = upload(added(first, second, encoded.cells, encoded.size), encoded.device)
        start = summed.permute(2, 0, 1)[None]  # [1, 2, h, w], in cells
        codes = [encoded.code(i, source=True)], [encoded.code(j, source=False)]
        with full_precision():
            _, fine = encoded.network.pair_flows(*codes, self._iterations, start)
        fine = F.interpolate(fine, size=self.grid, mode="bilinear", align_corners=False)
        return pack(fine[0].permute(1, 2, 0).cpu().numpy() * self._to_frame)
