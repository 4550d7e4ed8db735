"""Checkpoints of OmniTrackFast (CaDeX++).

The model that is trained here has another centre of the camera, other times, depth cells and least spacings of knots.
"""

from typing import Any

import torch
from torch import Tensor

from everypoint.geometry import denormalise, normalise, sample_index
from everypoint.motion.cadex.model import Pinhole
from everypoint.motion.cadex.monotone import PARAMETERS, piecewise_linear
from everypoint.motion.layers.published import Couplings, Tensors
from everypoint.motion.model import Anchor, Transported, VideoModel
from everypoint.motion.omnimotion import rays


class PlaneCouplings(Couplings):
    """Piecewise-linear couplings whose knots come from feature planes and time grids."""

    def frame_parts(self) -> Tensor:
        """The features of the times of all frames."""
        return self._read("deform_mlp.t_embeddings", self.times.expand(-1, 2))

    def couple(self, block: int, value: Tensor, kept: Tensor, frame: Tensor, parts: Tensor, inverse: bool) -> Tensor:
        key = f"deform_mlp.layers1.{block}.map_st"
        planes = self._read(f"{key}.xy_embeddings", (kept.tanh().float() + 1) / 2)
        raw = self.tensors.network(f"{key}.net", torch.cat([planes, parts[frame, None]], -1))[:, 0].double()
        if raw.shape[1] != PARAMETERS:
            raise ValueError("its couplings are not those of CaDeX++ (deformer = nonlin)")
        return piecewise_linear(value[:, 0], raw.T.sigmoid(), guard=1e-12, inverse=inverse)[:, None]

    def _read(self, key: str, shares: Tensor) -> Tensor:
        """A list of grids [1, C, h, w] at shares [..., 2] of their width and height, side by side."""
        grids = [self.tensors[grid][0] for grid in self.tensors.numbered(key)]
        return torch.cat([sample_index(of, shares * (of.new_tensor(of.shape[:0:-1]) - 1)) for of in grids], -1)


class PublishedCadex(VideoModel):
    """One point per pixel, on the trained depth maps."""

    def __init__(self, tensors: Tensors, frames: int, options: Any) -> None:
        super().__init__(frames, options.size, options)
        self.tensors, self.bijection, self.point_bytes = tensors, PlaneCouplings(tensors, frames), 1024
        self.camera = Pinhole(self.frame_size, options.fov)  # whose centre is half a pixel before the published one
        if "depth_mem.depthmaps" not in tensors:
            raise ValueError("it was trained without opt_depth, so it has no depth maps")

    def depth(self, xy: Tensor, frame: Tensor) -> Tensor:
        maps = self.tensors["depth_mem.depthmaps"]
        share = (normalise(xy.double(), self.frame_size).nan_to_num().clamp(-1, 1) + 1) / 2
        column, row = (share * (share.new_tensor(maps.shape[:0:-1]) - 1)).round().long().unbind(-1)
        return maps[frame, row, column]

    def anchor(self, xy: Tensor, frame: Tensor, parts: Tensor) -> Anchor:
        depth, (low, high) = self.depth(xy, frame).double(), self.tensors["deform_mlp.bound"]
        if self.options.perspective:
            points = self.camera.lift(xy.double() - 0.5, depth)[:, None]
        else:
            points = rays.along_rays(xy.double(), depth[:, None], self.frame_size)
        in_box = 2 * (points - low) / (high - low) - 1
        return Anchor(self.bijection.canonical(in_box, frame, parts), torch.ones_like(xy[:, :1]))

    def place(self, anchor: Anchor, frame: Tensor, parts: Tensor) -> Transported:
        low, high = self.tensors["deform_mlp.bound"]
        points = (self.bijection.local(anchor.points, frame, parts)[:, 0] + 1) / 2 * (high - low) + low
        flat = not self.options.perspective
        xy = denormalise(points[:, :2], self.frame_size) if flat else self.camera.project(points) + 0.5
        return Transported(xy.float(), points[:, 2].float())

    def visibility(self, xy: Tensor, z: Tensor, frame: Tensor, parts: Tensor) -> Tensor:
        return torch.sigmoid(4 * (1 - (z - self.depth(xy, frame)) / self.options.depth_err))
