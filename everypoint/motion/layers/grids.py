"""Optimisable depth maps of all frames, and the bilinear look-up that they share with feature planes."""

from __future__ import annotations

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor, nn

from everypoint.base.numerics import bilinear

OCCLUSION_DEPTH = 0.1  # normalised depth; points farther behind a frame's depth map are hidden
ROBUST_RANGE = (0.01, 0.99)  # quantiles of a prior that become near and far
RANGE_VALUES = 2**20  # values from which the quantiles are estimated


class DepthGrid(nn.Module):
    """Depth maps [T, h, w] of all frames, bilinear between cell centres (the raster rule), edge cells extended.

    ``z`` is in the normalised units of the local space; larger is farther.
    """

    def __init__(self, frames: int, size: tuple[int, int], frame_size: tuple[int, int], initial: float = 0.0) -> None:
        super().__init__()
        self.size, self.frame_size = size, frame_size
        self.map = nn.Parameter(torch.full((frames * size[0] * size[1], 1), initial))

    def forward(self, xy: Tensor, frame: Tensor) -> Tensor:
        """Depth [N] at index points [N, 2] of frames [N]."""
        (h, w), (height, width) = self.size, self.frame_size
        x, y = (xy[:, 0] + 0.5) * (w / width) - 0.5, (xy[:, 1] + 0.5) * (h / height) - 0.5
        cells, across, down = bilinear.tensor_corners(x, y, h, w)
        return bilinear_rows(self.map, cells + frame * (h * w), down, across)[:, 0]

    def maps(self) -> Tensor:
        """All depth maps [T, h, w]."""
        return self.map.reshape(-1, *self.size)


def bilinear_rows(table: Tensor, rows: Tensor, fa: Tensor, fb: Tensor) -> Tensor:
    """Bilinear interpolation between four table rows per point -> [N, C].

    Args:
        table: [R, C].
        rows: int64 [4, N], the corners (0, 0), (0, 1), (1, 0), (1, 1) of each point's cell.
        fa, fb: [N], position inside the cell along the slow and the fast axis, 0..1.
    """
    return _BilinearRows.apply(table, rows, fa, fb)


class _BilinearRows(torch.autograd.Function):
    """:func:`bilinear_rows` with explicit gradients: one ``index_add_`` per corner, and no [4, N, C] copy is kept."""

    @staticmethod
    def forward(ctx, table: Tensor, rows: Tensor, fa: Tensor, fb: Tensor) -> Tensor:  # noqa: ANN001
        v00, v01, v10, v11 = (table.index_select(0, row) for row in rows)
        fa, fb = fa[:, None], fb[:, None]
        top = torch.lerp(v00, v01, fb)
        low = torch.lerp(v10, v11, fb)
        ctx.save_for_backward(rows, fa, fb, low - top, torch.lerp(v01 - v00, v11 - v10, fa))
        ctx.shape = table.shape
        return torch.lerp(top, low, fa)

    @staticmethod
    def backward(ctx, grad: Tensor) -> tuple:  # noqa: ANN001
        rows, fa, fb, along_a, along_b = ctx.saved_tensors
        table = grad.new_zeros(ctx.shape)
        low = grad * fa
        top = grad - low
        low_right, top_right = low * fb, top * fb
        for row, part in zip(rows, (top - top_right, top_right, low - low_right, low_right), strict=True):
            table.index_add_(0, row, part)
        return table, None, (grad * along_a).sum(-1), (grad * along_b).sum(-1)


def normalise_depth(
    prior: np.ndarray, mask: np.ndarray | None, frame_size: tuple[int, int], near: float, far: float
) -> Tensor:
    """A depth prior [T, h, w] (any unit, larger is farther) as depth maps float32 [T, H, W] in [near, far].

    All frames share one range, so that their depths stay comparable. The 1st and the 99th percentile of the cells in
    ``mask`` bool [T, h, w] become ``near`` and ``far``, and values beyond are clipped. An empty or missing mask uses
    all cells. A constant prior becomes the middle of the range. Maps are resized bilinearly.
    """
    known = prior if mask is None else prior[mask]
    known = known.reshape(-1) if known.size else np.asarray(prior).reshape(-1)
    known = known[:: -(-len(known) // RANGE_VALUES)].astype(np.float64)
    low, high = np.quantile(known, ROBUST_RANGE)
    if not high > low:
        return torch.full((len(prior), *frame_size), (near + far) / 2)
    maps = torch.empty(len(prior), *frame_size)
    for t, values in enumerate(prior):
        scaled = torch.from_numpy(((values.astype(np.float64) - low) / (high - low)).clip(0, 1)).float()
        resized = F.interpolate(scaled[None, None], frame_size, mode="bilinear", align_corners=False)
        maps[t] = near + (far - near) * resized[0, 0]
    return maps
