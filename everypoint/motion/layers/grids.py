"""Optimisable depth maps of all frames, and the bilinear look-up that they share with lattices."""

from typing import override

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor, nn

from everypoint.base.numerics import bilinear
from everypoint.motion.layers.operations import operation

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

    @override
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
    """Bilinear interpolation between four table rows per point -> [..., C].

    Args:
        table: [R, C], of any type. The result has that of the positions.
        rows: int64 [4, ...], the corners (0, 0), (0, 1), (1, 0), (1, 1) of each point's cell.
        fa, fb: [...], position inside the cell along the slow and the fast axis, 0..1.
    """
    v00, v01, v10, v11 = table.index_select(0, rows.flatten()).unflatten(0, rows.shape).to(fa.dtype)
    return v00.lerp(v01, fb[..., None]).lerp(v10.lerp(v11, fb[..., None]), fa[..., None])


@operation
def rectified_sum(table: Tensor, rows: Tensor, weights: Tensor, slope: float) -> Tensor:
    """The sums [N, C] of some ``rows`` [K, N] of a table times ``weights`` [K, N], after a leaky rectifier."""
    return F.leaky_relu_(F.embedding_bag(rows.T, table, mode="sum", per_sample_weights=weights.T), slope)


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
