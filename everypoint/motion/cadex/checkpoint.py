"""Converts the checkpoints of OmniTrackFast (CaDeX++) for the modules that are trained here.

The authors' model has another centre of the camera, other times, depth cells and least spacings of knots than ours.
"""

import functools
from typing import Any, override

import torch
from torch import Tensor

from everypoint.config.models import Cadex
from everypoint.geometry import denormalise, normalise
from everypoint.motion.cadex.method import CadexBijection, CadexModel, DepthCells, Parts, Pinhole
from everypoint.motion.cadex.networks import PARAMETERS, FractionGrid
from everypoint.motion.layers.checkpoints import Tensors, linear_of
from everypoint.motion.model import Transported

DEPTHS = "depth_mem.depthmaps"


class ImportedCadex(CadexModel):
    """The model of a checkpoint. ``given`` are its :class:`~everypoint.config.published.PublishedOptions`."""

    def __init__(self, tensors: Tensors, frames: int, given: Any) -> None:
        if DEPTHS not in tensors:
            raise ValueError("it was trained without opt_depth, so it has no depth maps")
        planes = [tensors[key] for key in tensors.members("deform_mlp.layers1.0.map_st.xy_embeddings")]
        options = Cadex(
            blocks=len(tensors.members("deform_mlp.layers1")),
            plane_resolutions=tuple(plane.shape[-1] for plane in planes),
            plane_channels=planes[0].shape[1],
            time_channels=tensors["deform_mlp.t_embeddings.0"].shape[1],
        )
        super().__init__(frames, given.size, options, 0)
        _load_bijection(self.bijection, tensors)
        self.depth = NearestNodes(frames, tensors[DEPTHS].shape[1:], given.size)  # type: ignore[arg-type]
        self.depth.load_state_dict({"map": tensors[DEPTHS]})
        low, high = tensors["deform_mlp.bound"].double()
        self.box_centre, self.box_half = (low + high) / 2, (high - low) / 2
        self.camera = Pinhole(given.size, given.fov) if given.perspective else Orthographic(given.size)
        self._centre_px = 0.5 if given.perspective else 0.0
        self._depth_error = given.depth_err

    @override
    def new_bijection(self, generator: torch.Generator) -> CadexBijection:
        return CadexBijection(self.frames, self.options, generator, functools.partial(FractionGrid, first=1))

    @override
    def into_box(self, xy: Tensor, depth: Tensor, frame: Tensor) -> Tensor:
        return self.lift(xy.double() - self._centre_px, depth)  # their camera's centre is that far behind ours

    @override
    def into_frames(self, points: Tensor, frame: Tensor, like: Tensor) -> Transported:
        xy, z = self.project(points, like)
        return Transported(xy + self._centre_px, z)

    @override
    def visibility(self, xy: Tensor, z: Tensor, frame: Tensor, parts: Parts) -> Tensor:
        return torch.sigmoid(4 * (1 - (z - self.depth(xy, frame)) / self._depth_error))


def _load_bijection(chain: Any, tensors: Tensors) -> None:
    chain.set_axes(tensors.axes())
    chain.guard = 1e-12
    grids = enumerate(tensors.members("deform_mlp.t_embeddings"))
    chain.time.load_state_dict({f"grids.{number}": tensors[key][0, :, 0].T for number, key in grids})
    for block, conditioner in enumerate(chain.conditioners):
        key = f"deform_mlp.layers1.{block}.map_st"
        for plane, name in zip(conditioner.planes, tensors.members(f"{key}.xy_embeddings"), strict=True):
            plane.load_state_dict({"table": tensors[name][0].permute(2, 1, 0).flatten(0, 1)})
        first, *middle, conditioner.last = tensors.linears(f"{key}.net")
        if len(middle) > 1 or conditioner.last.out_features != PARAMETERS:
            raise ValueError("its couplings are not those of CaDeX++ (deformer = nonlin)")
        conditioner.middle = middle[0] if middle else None
        of_planes, of_time = first.weight.split([conditioner.spatial.in_features, chain.time.channels], 1)
        conditioner.spatial, conditioner.time = linear_of(of_planes, first.bias), linear_of(of_time, None)


class NearestNodes(DepthCells):
    """Depth maps whose outer nodes lie on the outer pixels. They serve for inference only."""

    @override
    def forward(self, xy: Tensor, frame: Tensor) -> Tensor:
        share = (normalise(xy.double(), self.frame_size).nan_to_num().clamp(-1, 1) + 1) / 2
        column, row = (share * (share.new_tensor(self.size[::-1]) - 1)).round().long().unbind(-1)
        return self.map[frame, row, column]


class Orthographic(Pinhole):
    """The camera of a checkpoint that was trained without ``perspective``."""

    def __init__(self, size: tuple[int, int]) -> None:
        self._size = size

    @override
    def lift(self, xy: Tensor, depth: Tensor) -> Tensor:
        return torch.cat([normalise(xy, self._size), depth[..., None]], -1)

    @override
    def project(self, points: Tensor) -> Tensor:
        return denormalise(points[..., :2], self._size)
