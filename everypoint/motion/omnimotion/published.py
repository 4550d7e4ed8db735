"""Checkpoints of OmniMotion and of its two thesis variants.

The networks that are trained here limit shifts and zooms, so they would answer differently with these weights.
"""

from typing import Any

import torch
from torch import Tensor

from everypoint.motion.layers.grids import DepthGrid
from everypoint.motion.layers.published import Couplings, Tensors
from everypoint.motion.model import VideoModel
from everypoint.motion.omnimotion import rays
from everypoint.motion.omnimotion.bijection import planar_map
from everypoint.motion.omnimotion.depth_variant import PixelDepthModel
from everypoint.motion.omnimotion.hashgrid import HashNet
from everypoint.motion.omnimotion.model import RayModel
from everypoint.motion.omnimotion.networks import Periodic

AFFINE = "deform_mlp.affine_mlp.hidden"


class Nvp(Couplings):
    """Affine couplings, after an affine map of x and y if the checkpoint has one."""

    def __init__(self, tensors: Tensors, frames: int) -> None:
        super().__init__(tensors, frames)
        self.hashed = None
        if "feature_mlp.params" in tensors:
            self.hashed = HashNet(2, tensors["deform_mlp.code_projectors.0.mlp.0.weight"].shape[1], torch.Generator())
            self.hashed.load_state_dict({"params": tensors["feature_mlp.params"]})

    def frame_parts(self) -> Tensor:
        """The codes of all frames."""
        if self.hashed is None:
            return self.tensors.gabor("feature_mlp", self.times)
        return self.hashed(torch.cat([self.times, self.times.log1p()], -1))

    def couple(self, block: int, value: Tensor, kept: Tensor, frame: Tensor, parts: Tensor, inverse: bool) -> Tensor:
        of, key = self.tensors, f"deform_mlp.layers1.{block}"
        projection = f"{key}.projection.proj"
        angles = _angles(kept, (of[f"{projection}.0.weight"].shape[1] - 2) // 4)
        encoded = torch.cat([kept, torch.cat([angles.sin(), angles.cos()], -1).flatten(-2)], -1)
        deep = len(of.numbered(projection)) > 1
        point = of.network(projection, encoded, 0.0) if deep else of.linear(projection, encoded, 0.01)
        code = of.network(f"deform_mlp.code_projectors.{block}.mlp", parts[frame, None]).expand(*value.shape, -1)
        log_scale, shift = of.network(f"{key}.map_st.0.mlp", torch.cat([code, point], -1)).double().unbind(-1)
        scale = log_scale.clamp(-8, 8).exp()
        return value * scale + shift if inverse else (value - shift) / scale

    def planar(
        self, x: Tensor, y: Tensor, z: Tensor, frame: Tensor, parts: Tensor, inverse: bool
    ) -> tuple[Tensor, ...]:
        if AFFINE not in self.tensors:
            return x, y
        angles = _angles(z, (self.tensors[f"{AFFINE}.0.0.weight"].shape[1] - 2) // 2)
        waves = torch.stack([angles.sin(), angles.cos()], -1).flatten(-2)
        given = torch.cat([waves, torch.stack([self.times[frame].expand_as(z), z], -1)], -1)
        theta, a, tx, b, ty = self.tensors.network(AFFINE, given, 0.0).double().unbind(-1)
        return planar_map(x, y, theta, (a.exp(), b.exp(), tx, ty), inverse)


def _angles(values: Tensor, frequencies: int) -> Tensor:
    return torch.pi * values[..., None] * 2 ** torch.arange(frequencies, device=values.device)


class PublishedRays(RayModel):
    """OmniMotion, and the variant with a hash grid and encoded canonical points."""

    def __init__(self, tensors: Tensors, frames: int, options: Any) -> None:
        super().__init__(frames, options.size, options)
        self.bijection = Nvp(tensors, frames)
        self.samples, self.near, self.far = options.samples, options.near, options.far
        self.opacity, self.heaviest = options.occlusion_th, options.use_max_loc
        hidden, inputs = tensors["color_mlp.filters.0.mu"].shape
        self.encode = Periodic(inputs // 6, scale_pi=False) if inputs > 3 else torch.nn.Identity()
        self.field, self.point_bytes = self._field, 4 * self.samples * max(hidden, 512)

    def _field(self, points: Tensor) -> tuple[Tensor, Tensor]:
        raw = self.bijection.tensors.gabor("color_mlp", self.encode(rays.contract(points)))
        return raw[..., :3].sigmoid(), rays.alpha_of(raw[..., 3])


class PublishedPixels(PixelDepthModel):
    """The variant with one depth per pixel. Its code predicts no occlusion, so we use omnimotion-depth's rule."""

    def __init__(self, tensors: Tensors, frames: int, options: Any) -> None:
        _, height, width, _ = tensors["depths"].shape
        VideoModel.__init__(self, frames, (height, width), options)
        self.bijection, self.near, self.far, self.point_bytes = Nvp(tensors, frames), options.near, options.far, 2048
        self.depth = DepthGrid(frames, self.frame_size, self.frame_size)
        self.set_depth(tensors["depths"][..., 0])
