"""The model of kind planes, which earlier releases have stored. It tracks, but is no longer trained."""

from __future__ import annotations

import numpy as np
import torch
from torch import Tensor, nn

from everypoint.config.models import Planes
from everypoint.motion.cadex.method import CadexBijection
from everypoint.motion.cadex.networks import TimeGrid
from everypoint.motion.layers.grids import OCCLUSION_DEPTH, DepthGrid
from everypoint.motion.model import Anchor, Transported, VideoModel


class PlanesModel(VideoModel):
    """Maps pixels between any two frames through a canonical space (orthographic local spaces).

    The ``camera`` homography of a frame maps its pixels into the video's common plane, scaled so that all frames lie in
    [-1, 1]^2. The depth map adds the third coordinate, and the bijection carries the point on. Every part has an exact
    inverse.
    """

    def __init__(self, frames: int, frame_size: tuple[int, int], options: Planes, seed: int) -> None:
        super().__init__(frames, frame_size, options)
        generator = torch.Generator().manual_seed(seed)
        self.bijection = CadexBijection(frames, options, generator, TimeGrid)
        self.bijection.guard = 0.1
        self.point_bytes, self.frames_at_once = 512, 1
        height, width = (max(2, round(side * options.depth_scale)) for side in frame_size)
        self.depth = DepthGrid(frames, (height, width), frame_size)
        self._scale = 2 / max(frame_size[0] - 1, frame_size[1] - 1, 1)  # to [-1, 1] along the longer side
        self.register_buffer("_shift", -self._scale * (torch.tensor(frame_size[::-1]) - 1) / 2, persistent=False)
        self.camera = nn.Parameter(torch.eye(3).repeat(frames, 1, 1))

    def lift(self, xy: Tensor, frame: Tensor, depth: Tensor | None = None) -> Tensor:
        """Index points [N, 2] of frames [N] as local 3-D points [N, 3], by default on the depth map."""
        depth = self.depth(xy, frame) if depth is None else depth
        camera = self.camera.index_select(0, frame)  # [N, 3, 3]
        unit = xy * self._scale + self._shift
        plane = (camera[:, :, :2] * unit[:, None]).sum(-1) + camera[:, :, 2]  # [N, 3], homogeneous
        return torch.cat([plane[:, :2] / plane[:, 2:], depth[:, None]], -1)

    def to_canonical(self, xy: Tensor, depth: Tensor, frame: Tensor, parts: list[Tensor]) -> Tensor:
        return self.bijection.canonical(self.lift(xy, frame, depth), frame, parts)

    def carry(self, xy: Tensor, depth: Tensor, i: Tensor, j: Tensor, parts: list[Tensor]) -> Transported:
        return self.place(Anchor(self.to_canonical(xy, depth, i, parts)[:, None], xy), j, parts)

    def anchor(self, xy: Tensor, frame: Tensor, parts: list[Tensor]) -> Anchor:
        return Anchor(self.bijection.canonical(self.lift(xy, frame), frame, parts)[:, None], torch.ones_like(xy[:, :1]))

    def place(self, anchor: Anchor, frame: Tensor, parts: list[Tensor]) -> Transported:
        local = self.bijection.local(anchor.points[:, 0], frame, parts)
        inverse = adjugate(self.camera).index_select(0, frame)  # the scale of a homography does not matter
        back = (inverse[:, :, :2] * local[:, None, :2]).sum(-1) + inverse[:, :, 2]
        return Transported((back[:, :2] / back[:, 2:] - self._shift) / self._scale, local[:, 2])

    def visibility(self, xy: Tensor, z: Tensor, frame: Tensor, parts: list[Tensor]) -> Tensor:
        return torch.sigmoid(4 * (1 - (z - self.depth(xy, frame)) / OCCLUSION_DEPTH))

    def discount(self, visible: np.ndarray, inside: np.ndarray) -> np.ndarray:
        return np.where(visible, 1, np.float32(0.5))


def adjugate(matrices: Tensor) -> Tensor:
    """Adjugates [T, 3, 3] of matrices [T, 3, 3]: their inverses times their determinants."""
    first, second, third = matrices.unbind(1)
    pairs = ((second, third), (third, first), (first, second))
    return torch.stack([torch.linalg.cross(a, b) for a, b in pairs], -1)


MODEL = PlanesModel
