"""Optimisable depth maps of all frames on a coarse grid: bilinear, or constant within each cell."""

from __future__ import annotations

import torch
from torch import Tensor, nn

from everypoint import bilinear
from everypoint.motion.models.planes import bilinear_rows

OCCLUSION_DEPTH = 0.1  # normalised depth; points farther behind a frame's depth map are hidden


def cell_centres(size: tuple[int, int], frame_size: tuple[int, int]) -> Tensor:
    """Index points [h, w, 2] at the centres of the h x w cells that tile a frame (H, W)."""
    (h, w), (height, width) = size, frame_size
    y, x = torch.meshgrid(torch.arange(h), torch.arange(w), indexing="ij")
    return torch.stack([(x + 0.5) * width / w - 0.5, (y + 0.5) * height / h - 0.5], -1)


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


class DepthCells(nn.Module):
    """Depth maps [T, h, w] of all frames, constant within each cell (CaDeX++). Gradients reach only the looked-up cell.

    Cells tile the frame, and points outside use the nearest edge cell.
    """

    def __init__(self, frames: int, size: tuple[int, int], frame_size: tuple[int, int], initial: float = 1.0) -> None:
        super().__init__()
        self.size, self.frame_size = size, frame_size
        self.map = nn.Parameter(torch.full((frames, *size), initial))

    def cells(self, xy: Tensor, frame: Tensor) -> tuple[Tensor, Tensor, Tensor]:
        """Indices [N] of the cells at index points [N, 2] of frames [N], and of their left and upper neighbours."""
        (h, w), (height, width) = self.size, self.frame_size
        x = ((xy[:, 0].detach() + 0.5) * (w / width)).floor_().nan_to_num_(0).clamp_(0, w - 1).long()
        y = ((xy[:, 1].detach() + 0.5) * (h / height)).floor_().nan_to_num_(0).clamp_(0, h - 1).long()
        own = (frame * h + y) * w + x
        return own, own - (x > 0).long(), own - w * (y > 0)

    def forward(self, xy: Tensor, frame: Tensor) -> Tensor:
        """Depth [N] at index points [N, 2] of frames [N]."""
        return self.map.reshape(-1).index_select(0, self.cells(xy, frame)[0])
