"""CaDeX++: one 3-D point per pixel from an optimisable depth map, carried between frames by a bijection.

A pixel of frame i is lifted with its depth, mapped linearly into the scene box, carried through the canonical space
into frame j, mapped back, and projected. Coordinates are float64, so that a round trip is exact for any weights. The
networks run in float32.

Source: Song et al., Track Everything Everywhere Fast and Robustly, ECCV 2024.
"""

from __future__ import annotations

import numpy as np
import torch
from torch import Tensor

from everypoint.config.models import Cadex
from everypoint.geometry import nearest_cells
from everypoint.motion.models.base import Anchor, Transported, VideoModel
from everypoint.motion.models.cadex_bijection import CadexBijection
from everypoint.motion.models.camera import Pinhole, scene_box
from everypoint.motion.models.depth import DepthCells, cell_centres
from everypoint.motion.models.fused_couplings import BlockWeights

Parts = tuple[BlockWeights, ...]
BOX = 0.8  # half-width of the scene box, as a share of the distance from the median to the nearer end
DEPTH_ERROR = 0.03  # share of the depth by which hidden points lie behind a depth map (published: 0.02 m)
NO_PRIOR = 1.0  # depth of all pixels without a prior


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
        self.set_depth(np.full((frames, 1, 1), NO_PRIOR))

    @torch.no_grad()
    def set_depth(self, prior: np.ndarray) -> None:
        """Set the depth maps by nearest cells from a prior [T, h, w] (metres, larger is farther), and the scene box."""
        (h, w), (rows, columns) = self.depth.size, prior.shape[1:]
        row, column = nearest_cells(rows, h), nearest_cells(columns, w)
        maps = torch.from_numpy(prior[:, row[:, None], column].astype(np.float32))
        self.depth.map.copy_(maps)
        xy = cell_centres(self.depth.size, self.frame_size).expand(*maps.shape, 2)
        centre, half = scene_box(self.camera.lift(xy, maps), BOX)
        self.box_centre.copy_(centre)
        self.box_half.copy_(half)

    def set_relief(self, relief: float) -> None:
        """Start without a metric prior: the scene box holds the frame between the depths 1 - relief and 1 + relief."""
        corner = self.camera.lift(torch.zeros(2), torch.ones(())).abs()
        self.box_centre.copy_(torch.tensor([0, 0, NO_PRIOR]))
        self.box_half.copy_(torch.tensor([corner[0].clamp(min=1e-3), corner[1].clamp(min=1e-3), relief]))

    @property
    def depth_range(self) -> tuple[float, float]:
        return float(self.box_centre[2] - self.box_half[2]), float(self.box_centre[2] + self.box_half[2])

    def lift(self, xy: Tensor, depth: Tensor) -> Tensor:
        """Points [N, 3] in the scene box (float64) of index points [N, 2] with depths [N]."""
        return (self.camera.lift(xy.double(), depth.double()) - self.box_centre) / self.box_half

    def project(self, points: Tensor, like: Tensor) -> Transported:
        """Index points and depths of points [N, 3] in the scene box, in the type of ``like``."""
        local = points * self.box_half + self.box_centre
        return Transported(self.camera.project(local).to(like.dtype), local[:, 2].to(like.dtype))

    def carry(self, xy: Tensor, depth: Tensor, i: Tensor, j: Tensor, parts: Parts) -> Transported:
        """Carry index points [N, 2] with depths [N] from frames i [N] to frames j [N]."""
        return self._in_frames(self.bijection.carry(self.lift(self.steady(xy, i), depth), i, j, parts), j, xy)

    def _in_frames(self, points: Tensor, frame: Tensor, like: Tensor) -> Transported:
        xy, z = self.project(points, like)
        return Transported(self.steady(xy, frame, back=True), z)

    def anchor(self, xy: Tensor, frame: Tensor, parts: Parts) -> Anchor:
        points = self.bijection.canonical(self.lift(self.steady(xy, frame), self.depth(xy, frame)), frame, parts)
        return Anchor(points[:, None], torch.ones_like(xy[:, :1]))

    def place(self, anchor: Anchor, frame: Tensor, parts: Parts) -> Transported:
        return self._in_frames(self.bijection.local(anchor.points[:, 0], frame, parts), frame, anchor.weights)

    def visibility(self, xy: Tensor, z: Tensor, frame: Tensor, parts: Parts) -> Tensor:
        """A point is hidden if it lies behind the frame's depth map by more than ``DEPTH_ERROR`` of the depth."""
        stored = self.depth(xy, frame)
        return torch.sigmoid(4 * (1 - (z - stored) / (DEPTH_ERROR * stored.abs().clamp(min=1e-6))))


MODEL = CadexModel
