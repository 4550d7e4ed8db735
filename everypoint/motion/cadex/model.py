"""CaDeX++: one 3-D point per pixel from an optimisable depth map, carried between frames by a bijection.

A pixel of frame i is lifted with its depth, mapped linearly into the scene box, carried through the canonical space
into frame j, mapped back, and projected. Coordinates are float64, so that a round trip is exact for any weights. The
networks run in float32.

Source: Song et al., Track Everything Everywhere Fast and Robustly, ECCV 2024.
"""

from __future__ import annotations

import math

import numpy as np
import torch
from torch import Tensor, nn

from everypoint.config.models import Cadex
from everypoint.geometry import cell_centres, nearest_cells
from everypoint.motion.cadex.bijection import CadexBijection, Parts
from everypoint.motion.layers.operations import operation
from everypoint.motion.model import Anchor, Transported, VideoModel

BOX = 0.8  # half-width of the scene box, as a share of the distance from the median to the nearer end
DEPTH_ERROR = 0.03  # share of the depth by which hidden points lie behind a depth map (published: 0.02 m)
RELIEF = 0.12  # half of the range of depths in training on long tracks
NO_PRIOR = 1.0  # depth of all pixels without a prior
FIELD_OF_VIEW = 40.0  # degrees, horizontal
LEAST_Z = 1e-6  # least divisor of a projection
FLATTEST = 0.1  # least half-width of the box, as a share of the median depth


class CadexModel(VideoModel):
    """Maps pixels between any two frames."""

    def __init__(self, frames: int, frame_size: tuple[int, int], options: Cadex, seed: int) -> None:
        super().__init__(frames, frame_size, options)
        generator = torch.Generator().manual_seed(seed)
        self.bijection = CadexBijection(frames, options, generator)
        self.point_bytes = 4 * self.bijection.conditioners[0].middle.in_features
        cells = tuple(max(1, int(side * options.depth_scale)) for side in frame_size)
        self.depth = DepthCells(frames, cells, self.frame_size, NO_PRIOR)
        self.camera = Pinhole(self.frame_size)
        self.register_buffer("box_centre", torch.zeros(3, dtype=torch.float64))
        self.register_buffer("box_half", torch.ones(3, dtype=torch.float64))
        self._enclose(self.depth.map.detach()[:1])  # all frames are equal

    @torch.no_grad()
    def set_depth(self, prior: np.ndarray) -> None:
        """Set the depth maps by nearest cells from a prior [T, h, w] (metres, larger is farther), and the scene box."""
        (h, w), (rows, columns) = self.depth.size, prior.shape[1:]
        row, column = nearest_cells(rows, h), nearest_cells(columns, w)
        maps = torch.from_numpy(prior[:, row[:, None], column].astype(np.float32))
        self.depth.map.copy_(maps)
        self._enclose(maps)

    def _enclose(self, maps: Tensor) -> None:
        xy = cell_centres(self.depth.size, self.frame_size).expand(*maps.shape, 2)
        centre, half = scene_box(self.camera.lift(xy, maps), BOX)
        self.box_centre.copy_(centre)
        self.box_half.copy_(half)

    def start_without_prior(self) -> None:
        """Let the scene box hold the frame between the depths 1 - ``RELIEF`` and 1 + ``RELIEF``."""
        corner = self.camera.lift(torch.zeros(2), torch.ones(())).abs()
        self.box_centre.copy_(torch.tensor([0, 0, NO_PRIOR]))
        self.box_half.copy_(torch.tensor([corner[0].clamp(min=1e-3), corner[1].clamp(min=1e-3), RELIEF]))

    @property
    def depth_range(self) -> tuple[float, float]:
        return float(self.box_centre[2] - self.box_half[2]), float(self.box_centre[2] + self.box_half[2])

    @operation
    def lift(self, xy: Tensor, depth: Tensor) -> Tensor:
        """Points [N, 3] in the scene box (float64) of index points [N, 2] with depths [N]."""
        return (self.camera.lift(xy.double(), depth.double()) - self.box_centre) / self.box_half

    @operation
    def project(self, points: Tensor, like: Tensor) -> Transported:
        """Index points and depths of points [N, 3] in the scene box, in the type of ``like``."""
        local = points * self.box_half + self.box_centre
        return Transported(self.camera.project(local).to(like.dtype), local[:, 2].to(like.dtype))

    def carry(self, xy: Tensor, depth: Tensor, i: Tensor, j: Tensor, parts: Parts) -> Transported:
        """Carry index points [N, 2] with depths [N] from frames i [N] to frames j [N]."""
        return self._in_frames(self.bijection.carry(self.lift(self.steady(xy, i, z=depth), depth), i, j, parts), j, xy)

    def _in_frames(self, points: Tensor, frame: Tensor, like: Tensor) -> Transported:
        xy, z = self.project(points, like)
        return Transported(self.steady(xy, frame, back=True, z=z), z)

    def to_canonical(self, xy: Tensor, depth: Tensor, frame: Tensor, parts: Parts) -> Tensor:
        return self.bijection.canonical(self.lift(self.steady(xy, frame, z=depth), depth), frame, parts)

    def from_canonical(self, points: Tensor, frame: Tensor, parts: Parts) -> Transported:
        return self._in_frames(self.bijection.local(points.double(), frame, parts), frame, points)

    def anchor(self, xy: Tensor, frame: Tensor, parts: Parts) -> Anchor:
        points = self.to_canonical(xy, self.depth(xy, frame), frame, parts)
        return Anchor(points[:, None], torch.ones_like(xy[:, :1]))

    def place(self, anchor: Anchor, frame: Tensor, parts: Parts) -> Transported:
        return self._in_frames(self.bijection.local(anchor.points[:, 0], frame, parts), frame, anchor.weights)

    def visibility(self, xy: Tensor, z: Tensor, frame: Tensor, parts: Parts) -> Tensor:
        """A point is hidden if it lies behind the frame's depth map by more than ``DEPTH_ERROR`` of the depth."""
        stored = self.depth(xy, frame)
        return torch.sigmoid(4 * (1 - (z - stored) / (DEPTH_ERROR * stored.abs().clamp(min=1e-6))))


MODEL = CadexModel


class Pinhole:
    """X = ((x - c_x) d / f, (y - c_y) d / f, d), f = W / (2 tan(fov / 2)), c the middle of the frame (CaDeX++)."""

    def __init__(self, size: tuple[int, int], fov: float = FIELD_OF_VIEW) -> None:
        height, width = size
        self._inverse_focal = 2 * math.tan(math.radians(fov) / 2) / width
        self._focal = 1 / self._inverse_focal
        self._centre = (width - 1) / 2, (height - 1) / 2

    def lift(self, xy: Tensor, depth: Tensor) -> Tensor:
        """Local points [..., 3] of index points [..., 2] with depths [...]."""
        x, y = xy.unbind(-1)
        slope = depth * self._inverse_focal
        return torch.stack([(x - self._centre[0]) * slope, (y - self._centre[1]) * slope, depth], -1)

    def project(self, points: Tensor) -> Tensor:
        """Index points [..., 2] of local points [..., 3].

        Points in the camera's plane land far away; nothing is divided by zero.
        """
        x, y, z = points.unbind(-1)
        scale = self._focal / torch.where(z.abs() < LEAST_Z, LEAST_Z, z)
        return torch.stack([x * scale + self._centre[0], y * scale + self._centre[1]], -1)


def scene_box(points: Tensor, share: float) -> tuple[Tensor, Tensor]:
    """Centre and half-width [3] of the scene box of points [..., 3].

    The centre is the median. The half-width is ``share`` of the distance from there to the nearer end, and at least a
    tenth of the median depth, because a constant prior has no extent.
    """
    points = points.reshape(-1, 3).double()
    centre = points.median(0).values
    nearer = torch.minimum(centre - points.amin(0), points.amax(0) - centre)
    return centre, (share * nearer).clamp(min=float(FLATTEST * centre[2].abs().clamp(min=1e-3)))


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
