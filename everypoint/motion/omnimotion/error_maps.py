"""OmniMotion's original hard mining: matches are drawn by the model's latest error towards the next frame.

The published code compares dense flows. We store a sample of each flow, so our maps have coarser cells.

Source: Wang et al., Tracking Everything Everywhere All at Once, ICCV 2023.
"""

import torch
import torch.nn.functional as F
from torch import Tensor

from everypoint.motion.training.batches import Batch

EVERY_STEPS = 20_000  # of the published schedule, between two updates of the maps
MATCHES_PER_FRAME = 1024  # that even a short fit can afford to measure for its maps, within a factor of two
CELLS_PER_MATCH = 2  # so that the 3 x 3 cells of the blur nearly always contain a measured match


class ErrorMaps:
    """One blurred map per frame, from the errors [R] in px of matches between neighbouring frames of a size (H, W)."""

    def __init__(self, measured: Batch, error: Tensor, frames: int, size: tuple[int, int]) -> None:
        """A cell gets the mean error of the 3 x 3 cells around it, or that of all matches if those have none."""
        self._cell_px = max(1, round((frames * size[0] * size[1] / (CELLS_PER_MATCH * len(error))) ** 0.5))
        self._shape = -(-size[0] // self._cell_px), -(-size[1] // self._cell_px)
        cells = self._cells(measured.xy_i, measured.i)
        sums_and_counts = error.new_zeros(2, frames * self._shape[0] * self._shape[1])
        sums_and_counts.index_add_(1, cells, torch.stack([error, torch.ones_like(error)]))
        total, count = F.avg_pool2d(F.pad(sums_and_counts.view(2, frames, *self._shape), [1] * 4), 3, 1).flatten(1)
        self._maps = torch.where(count > 0, total / count, error.mean())

    def at(self, xy: Tensor, frame: Tensor) -> Tensor:
        """The errors [N] at index points [N, 2] of frames [N]."""
        return self._maps[self._cells(xy, frame)]

    def _cells(self, xy: Tensor, frame: Tensor) -> Tensor:
        height, width = self._shape
        column, row = ((xy + 0.5) / self._cell_px).nan_to_num().long().unbind(1)
        return (frame * height + row.clamp(0, height - 1)) * width + column.clamp(0, width - 1)
