"""OmniMotion's model with what training on long tracks adds: a compensated camera, and rays around a surface."""

from typing import Any, override

import torch
import torch.nn.functional as F
from torch import Tensor

from everypoint.geometry import normalise
from everypoint.motion.layers.grids import DepthGrid
from everypoint.motion.model import Anchor, Transported
from everypoint.motion.omnimotion.method import BoxModel, FrameParts, OmniMotionModel, sample_depths
from everypoint.motion.omnimotion.variants.bijection import VariantBijection
from everypoint.motion.omnimotion.variants.depth_maps import PixelDepthModel
from everypoint.motion.on_tracks.camera import SteadyModel
from everypoint.motion.on_tracks.field import GridField, OpacityGrid

GUIDED, GUIDE_PX = 4, 4  # samples of a ray around a depth map that guides it, and the side of its cells


class SteadyBoxModel(SteadyModel, BoxModel):
    """Its local spaces follow the camera, once that has been set."""

    bijection_type = VariantBijection

    @override
    def start_without_prior(self) -> None:
        self.bijection.start_near_identity()

    @override
    def along_rays(self, xy: Tensor, depths: Tensor, frame: Tensor) -> Tensor:
        local = super().along_rays(self.steady(xy, frame), depths, frame)
        if (shift := self.steady.shift(local[..., 2], frame[:, None])) is None:
            return local
        moved = local[..., :2] - (normalise(shift, self.frame_size) + 1).to(local.dtype)
        return torch.cat([moved, local[..., 2:]], -1)

    @override
    def project(self, local: Tensor, frame: Tensor) -> Transported:
        xy, z = super().project(local, frame)
        return Transported(self.steady(xy, frame, back=True, z=z), z)


class SteadyDepthModel(SteadyBoxModel, PixelDepthModel):
    """The model of kind ``pixels`` on long tracks."""


class GuidedModel(SteadyBoxModel, OmniMotionModel):
    """The model of ``omnimotion-fast`` and ``-raft``. It has a grid of opacities, and depth maps guide its rays."""

    field_type = GridField
    field: GridField

    @override
    def start_without_prior(self) -> None:
        super().start_without_prior()
        self.field.opacity = OpacityGrid()
        self._add_guide()

    def _add_guide(self) -> None:
        height, width = (max(2, round(side / GUIDE_PX)) for side in self.frame_size)
        self.maps = DepthGrid(self.frames, (height, width), self.frame_size).requires_grad_(False)

    @property
    @override
    def guide(self) -> Any:
        return self._modules.get("maps")

    @override
    def _load_from_state_dict(self, state_dict: dict[str, Any], prefix: str, *args: Any, **options: Any) -> None:
        if self.guide is None and f"{prefix}maps.map" in state_dict:
            self._add_guide()
        super()._load_from_state_dict(state_dict, prefix, *args, **options)

    @override
    def depths_of(self, xy: Tensor, frame: Tensor, u: Tensor | None) -> Tensor:
        """A guided ray has only ``GUIDED`` samples around the guide, at the usual spacing; ``u`` has that many."""
        if self.guide is None:
            return super().depths_of(xy, frame, u)
        reach = (GUIDED - 1) / 2 * (self.far - self.near) / (self.samples - 1)
        return self.guide(xy, frame)[:, None] + sample_depths(GUIDED, -reach, reach, u, xy)

    @override
    def weights_of(self, alpha: Tensor) -> Tensor:
        """A guided ray ends within its samples."""
        weights = super().weights_of(alpha)
        return weights if self.guide is None else F.normalize(weights + 1e-6, p=1, dim=-1)

    @override
    def depth(self, xy: Tensor, frame: Tensor) -> Tensor:
        """With a grid of opacities: the weighted mean of the guided samples, else of the heaviest three."""
        if self.field.opacity is None:
            return super().depth(xy, frame)
        depths, _, canonical = self.samples_of(xy, frame, self.frame_parameters(), None)
        weights = self.weights_of(self.field.opacity(canonical.to(xy.dtype))) + 1e-9
        if self.guide is not None:
            return (weights * depths).sum(-1)
        around = F.avg_pool1d(weights[:, None], 3, 1, 1)[:, 0] + weights / 8
        near = (torch.arange(self.samples, device=xy.device) - around.argmax(-1, keepdim=True)).abs() <= 1
        return (weights * near * depths).sum(-1) / (weights * near).sum(-1)

    @override
    def anchor(self, xy: Tensor, frame: Tensor, parts: FrameParts) -> Anchor:
        if self.field.opacity is None or not self.options.field.use_max_loc:
            return super().anchor(xy, frame, parts)
        local = self.along_rays(xy, self.depth(xy, frame)[:, None], frame)
        return Anchor(self.bijection.canonical(local, frame, parts), torch.ones_like(xy[:, :1]))
