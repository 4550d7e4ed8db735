"""OmniMotion's bijection without its field, with one optimisable depth per pixel instead.

A pixel p of frame i is the single point (p, D_i(p)), where D starts from a depth prior. Look-ups are bilinear between
pixel centres, so a gradient reaches the four pixels around a point.
"""

from __future__ import annotations

from typing import NamedTuple

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from everypoint.config.models import Pixels
from everypoint.motion.models.base import Anchor, Transported
from everypoint.motion.models.depth import OCCLUSION_DEPTH, DepthGrid
from everypoint.motion.models.nvp import FrameParts, NvpBijection
from everypoint.motion.models.omnimotion import BoxModel

ROBUST_RANGE = (0.01, 0.99)  # quantiles of a prior that become near and far
RANGE_VALUES = 2**20  # values from which the quantiles are estimated


class PixelsTraced(NamedTuple):
    """R pixels of frames i carried into frames j; with the shapes of rays that have one sample (K = 1)."""

    local: Tensor  # [R, 1, 3] the point in frame i
    canonical: Tensor  # [R, 1, 3] in the bijection's precision
    mapped: Tensor  # [R, 1, 3] the point in frame j
    xy: Tensor  # [R, 2] its index point in frame j
    z: Tensor  # [R] its depth in frame j, to be compared with ``depth(xy_j, j)``


class PixelDepthModel(BoxModel):
    """Maps pixels between any two frames by their own depth and a bijection."""

    def __init__(self, frames: int, frame_size: tuple[int, int], options: Pixels, seed: int) -> None:
        super().__init__(frames, frame_size, options)
        generator = torch.Generator().manual_seed(seed)
        self.near, self.far = options.near, options.far
        self.bijection = NvpBijection(frames, options.nvp, generator)
        self.point_bytes = 4 * options.nvp.hidden
        self.depth = DepthGrid(frames, self.frame_size, self.frame_size, (self.near + self.far) / 2)

    def set_depth(self, maps: Tensor) -> None:
        """Set the depth maps [T, H, W] in the units of the local space (see :func:`normalise_depth`)."""
        with torch.no_grad():
            self.depth.maps().copy_(maps)

    def lift(self, xy: Tensor, frame: Tensor) -> Tensor:
        """Local points [R, 1, 3] of index points [R, 2] of frames [R]."""
        return self.along_rays(xy, self.depth(xy, frame)[:, None], frame)

    def trace(self, xy: Tensor, i: Tensor, j: Tensor, parts: FrameParts | None = None) -> PixelsTraced:
        """Carry index points [R, 2] of frames i [R] into frames j [R] with everything that the losses need."""
        parts = self.parts() if parts is None else parts
        local = self.lift(xy, i)
        canonical = self.bijection.canonical(local, i, parts)
        mapped = self.bijection.local(canonical, j, parts).to(xy.dtype)
        return PixelsTraced(local, canonical, mapped, *self.project(mapped[:, 0], j))

    def anchor(self, xy: Tensor, frame: Tensor, parts: FrameParts) -> Anchor:
        points = self.bijection.canonical(self.lift(xy, frame), frame, parts)
        return Anchor(points, torch.ones_like(xy[:, :1]))

    def place(self, anchor: Anchor, frame: Tensor, parts: FrameParts) -> Transported:
        return self.project(self.bijection.local(anchor.points, frame, parts)[:, 0].to(anchor.weights.dtype), frame)

    def visibility(self, xy: Tensor, z: Tensor, frame: Tensor, parts: FrameParts) -> Tensor:
        """A point is hidden when it lies more than ``OCCLUSION_DEPTH`` behind the frame's depth there. The unit is
        half of the range of depths: relative to the scene, whatever its scale, and the unit of the box [0, 2].
        """
        behind = (z - self.depth(xy, frame)) / ((self.far - self.near) / 2)
        return torch.sigmoid(4 * (1 - behind / OCCLUSION_DEPTH))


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


MODEL = PixelDepthModel
