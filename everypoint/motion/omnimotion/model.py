"""OmniMotion's model of a video: rays through a canonical field, carried between frames by a bijection.

Source: Wang et al., Tracking Everything Everywhere All at Once, ICCV 2023, sections 3, 4 and 5.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Any, NamedTuple

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from everypoint.config.models import FieldOptions, RayField
from everypoint.geometry import denormalise, normalise
from everypoint.motion.layers.grids import DepthGrid
from everypoint.motion.layers.linear import by_rays
from everypoint.motion.layers.replaced import PluginEncoding
from everypoint.motion.model import Anchor, Transported, VideoModel
from everypoint.motion.omnimotion import rays
from everypoint.motion.omnimotion.bijection import FrameParts, NvpBijection
from everypoint.motion.omnimotion.networks import GaborNet, Periodic
from everypoint.motion.omnimotion.opacity import OpacityGrid
from everypoint.motion.omnimotion.rays import alpha_of, contract

EPSILON = 1.1  # opacity hides a point only if it lies this many spacings of samples in front of it
GUIDED, GUIDE_PX = 4, 4  # samples of a ray around a depth map that guides it, and the side of its cells
GABOR_ALPHA = 3.0  # shape parameter of the distribution of its filters' widths


class Ray(NamedTuple):
    """R rays, each of one frame, and the field along them."""

    depths: Tensor  # [R or 1, K]
    local: Tensor  # [R, K, 3] samples in the frame's space
    canonical: Tensor  # [R, K, 3] the same in the canonical space, in the bijection's precision
    weights: Tensor  # [R, K] of the samples, along the ray
    colour: Tensor  # [R, 3] rendered, 0..1


class Traced(NamedTuple):
    """R rays of frames i carried into frames j, with everything that the losses need."""

    depths: Tensor  # [R, K] of the samples, or [1, K] if equal for all rays
    local: Tensor  # [R, K, 3] samples in frame i
    canonical: Tensor  # [R, K, 3] in the bijection's precision
    mapped: Tensor  # [R, K, 3] samples in frame j
    weights: Tensor  # [R, K] along the ray
    masked: Tensor  # [R, K] the same, but 0 for samples outside [near, far] in frame j
    colour: Tensor  # [R, 3] rendered with ``weights``, 0..1
    xy: Tensor  # [R, 2] predicted index point in frame j, by the masked weights
    z: Tensor  # [R] its depth


class BoxModel(VideoModel):
    """A model with OmniMotion's bijection, whose pixels are rays between the depths ``near`` and ``far``."""

    near: float
    far: float

    @property
    def depth_range(self) -> tuple[float, float]:
        return self.near, self.far

    def start_without_prior(self) -> None:
        self.bijection.start_near_identity()

    def along_rays(self, xy: Tensor, depths: Tensor, frame: Tensor) -> Tensor:
        """Local points [R, K, 3] at depths [R or 1, K] of index points [R, 2] of frames [R]."""
        local = rays.along_rays(self.steady(xy, frame), depths, self.frame_size)
        if (shift := self.steady.shift(local[..., 2], frame[:, None])) is None:
            return local
        moved = local[..., :2] - (normalise(shift, self.frame_size) + 1).to(local.dtype)
        return torch.cat([moved, local[..., 2:]], -1)

    def project(self, local: Tensor, frame: Tensor) -> Transported:
        """Index points and depths of local points [R, 3] of frames [R]."""
        xy, z = denormalise(local[:, :2], self.frame_size), local[:, 2]
        return Transported(self.steady(xy, frame, back=True, z=z), z)

    def to_canonical(self, xy: Tensor, depth: Tensor, frame: Tensor, parts: FrameParts) -> Tensor:
        return self.bijection.canonical(self.along_rays(xy, depth[:, None], frame), frame, parts)[:, 0]

    def carry(self, xy: Tensor, depth: Tensor, i: Tensor, j: Tensor, parts: FrameParts) -> Transported:
        local = self.bijection.carry(self.along_rays(xy, depth[:, None], i), i, j, parts)
        return self.project(local[:, 0].to(xy.dtype), j)


class RayModel(BoxModel):
    """Maps pixels between any two frames along rays through the canonical field.

    A pixel of frame i is a ray of K samples. The bijection carries them into the canonical space, where the field gives
    their opacity, and on into frame j. The weighted mean of the samples there is the pixel's match.
    """

    has_rays = True
    samples: int
    field: Callable[[Tensor], tuple[Tensor, Tensor]]  # canonical points -> colours and opacities
    opacity: float  # more than this in front of a point hides it
    heaviest: bool  # whether a pixel is read out by one sample, or by the weighted sum of all

    def samples_of(self, xy: Tensor, frame: Tensor, parts: FrameParts, u: Tensor | None) -> tuple[Tensor, ...]:
        """Depths, local and canonical points of the samples of rays, as in :class:`Ray`."""
        if self.guide is None:
            depths = rays.sample_depths(self.samples, self.near, self.far, u, xy)
        else:
            reach = (GUIDED - 1) / 2 * (self.far - self.near) / (self.samples - 1)
            depths = self.guide(xy, frame)[:, None] + rays.sample_depths(GUIDED, -reach, reach, u, xy)
        local = self.along_rays(xy, depths, frame)
        return depths, local, self.bijection.canonical(local, frame, parts)

    def weights_of(self, alpha: Tensor) -> Tensor:
        """The weights [R, K] of samples with these opacities. A guided ray ends within its samples."""
        weights = rays.weights_of(alpha)
        return weights if self.guide is None else F.normalize(weights + 1e-6, p=1, dim=-1)

    def ray(
        self,
        xy: Tensor,
        frame: Tensor,
        parts: FrameParts,
        u: Tensor | None = None,
        near_mask: bool | Tensor = False,
    ) -> Ray:
        """Rays through index points [R, 2] of frames [R]; ``u`` and ``near_mask`` as in :meth:`trace`."""
        depths, local, canonical = self.samples_of(xy, frame, parts, u)
        colour, alpha = self.field(canonical.to(xy.dtype))
        weights = self.weights_of(rays.mask_near(alpha, near_mask))
        return Ray(depths, local, canonical, weights, rays.composite(weights, colour))

    def trace(
        self,
        xy: Tensor,
        i: Tensor,
        j: Tensor,
        parts: FrameParts | None = None,
        u: Tensor | None = None,
        near_mask: bool | Tensor = False,
    ) -> Traced:
        """Carry index points [R, 2] of frames i [R] into frames j [R] with everything that the losses need.

        Args:
            xy, i, j: the points and the frames.
            parts: from :meth:`frame_parameters`; None computes them.
            u: numbers in [0, 1] [R, K] that place each sample in its interval; None: evenly spaced samples.
            near_mask: whether the nearest fifth of each ray is empty: a flag or a scalar 0 or 1 on the device.
        """
        parts = self.frame_parameters() if parts is None else parts
        ray = self.ray(xy, i, parts, u, near_mask)
        mapped = self.bijection.local(ray.canonical, j, parts).to(xy.dtype)
        inside = (mapped[..., 2] >= self.near) & (mapped[..., 2] <= self.far)
        masked = torch.where(inside, ray.weights, 0)
        there = self.project(rays.composite(masked, mapped), j)
        return Traced(ray.depths, ray.local, ray.canonical, mapped, ray.weights, masked, ray.colour, there.xy, there.z)

    def depth(self, xy: Tensor, frame: Tensor) -> Tensor:
        ray = self.ray(xy, frame, self.frame_parameters())
        return (ray.weights * ray.depths).sum(-1)

    def colour(self, xy: Tensor, frame: Tensor) -> Tensor:
        return self.ray(xy, frame, self.frame_parameters()).colour

    def anchor(self, xy: Tensor, frame: Tensor, parts: FrameParts) -> Anchor:
        """Canonical points for index points [N, 2] of frames [N]: the sample with the largest weight on each ray."""
        ray = self.ray(xy, frame, parts)
        if not self.heaviest:
            return Anchor(ray.canonical, ray.weights)
        best = ray.weights.argmax(-1)[:, None, None]  # the first one if several are equal
        points = torch.take_along_dim(ray.canonical, best, 1)  # [N, 1, 3]
        return Anchor(points, torch.ones_like(ray.weights[:, :1]))

    def place(self, anchor: Anchor, frame: Tensor, parts: FrameParts) -> Transported:
        mapped = self.bijection.local(anchor.points, frame, parts).to(anchor.weights.dtype)
        return self.project(rays.composite(anchor.weights, mapped), frame)

    def hidden(self, xy: Tensor, z: Tensor, frame: Tensor, parts: FrameParts | None = None) -> Tensor:
        """Opacity [N], 0..1, in front of points (xy [N, 2], z [N]) of frames [N].

        The sum of the weights along the evenly sampled ray through xy over the samples nearer than z - eps, with eps
        1.1 spacings of the samples.
        """
        parts = self.frame_parameters() if parts is None else parts
        ray = self.ray(xy, frame, parts)
        margin = EPSILON * (self.far - self.near) / self.samples
        return torch.where(ray.depths < (z - margin)[:, None], ray.weights, 0).sum(-1)

    def visibility(self, xy: Tensor, z: Tensor, frame: Tensor, parts: FrameParts) -> Tensor:
        """Falls linearly with the opacity in front, from 1 at 0 to 0.5 at the threshold ``opacity``, and beyond
        that from 0.49 to 0. It is a ranking, not a probability.
        """
        score = self.hidden(xy, z, frame, parts).clamp(0, 1)
        seen = 1 - 0.5 * score / self.opacity
        return torch.where(score > self.opacity, 0.49 * (1 - score) / (1 - self.opacity), seen.clamp_min(0.5))


class OmniMotionModel(RayModel):
    """With the networks that are trained here."""

    field: CanonicalField

    def __init__(self, frames: int, frame_size: tuple[int, int], options: RayField, seed: int) -> None:
        super().__init__(frames, frame_size, options)
        generator = torch.Generator().manual_seed(seed)
        self.samples, self.near, self.far = options.field.samples, options.near, options.far
        self.opacity, self.heaviest = options.field.occlusion_th, options.field.use_max_loc
        self.bijection = NvpBijection(frames, options.nvp, generator)
        self.point_bytes = 4 * self.samples * max(options.nvp.hidden, options.field.hidden)
        self.field = CanonicalField(options.field, generator)

    def start_without_prior(self) -> None:
        super().start_without_prior()
        self.field.opacity = OpacityGrid()
        self._add_guide()

    def state_without_pictures(self) -> dict[str, Tensor]:
        return self.state_dict() | {f"field.net.{name}": values for name, values in self.field.grey_net().items()}

    def _add_guide(self) -> None:
        height, width = (max(2, round(side / GUIDE_PX)) for side in self.frame_size)
        self.maps = DepthGrid(self.frames, (height, width), self.frame_size).requires_grad_(False)

    @property
    def guide(self) -> DepthGrid | None:
        return self._modules.get("maps")

    def _load_from_state_dict(self, state_dict: dict[str, Any], prefix: str, *args: Any) -> None:
        if self.guide is None and f"{prefix}maps.map" in state_dict:
            self._add_guide()
        super()._load_from_state_dict(state_dict, prefix, *args)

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

    def anchor(self, xy: Tensor, frame: Tensor, parts: FrameParts) -> Anchor:
        if self.field.opacity is None or not self.heaviest:
            return super().anchor(xy, frame, parts)
        local = self.along_rays(xy, self.depth(xy, frame)[:, None], frame)
        return Anchor(self.bijection.canonical(local, frame, parts), torch.ones_like(xy[:, :1]))


MODEL = OmniMotionModel


class Sampled(NamedTuple):
    """The field at some points."""

    colour: Tensor  # [..., 3], 0..1
    alpha: Tensor  # [...], opacity of a sample, 0..1


class CanonicalField(nn.Module):
    """F: canonical point -> colour and opacity.

    Points are first contracted into the ball of radius 2. A GaborNet then gets the contracted point u or its periodic
    encoding (u, then sines and cosines of 2^k u, k = 0..9, without pi: 63 numbers). OmniMotion's field, a
    GaborNet 3 -> 512 (4 filters) -> 4, has 806,404 parameters.

    Args:
        options: size and encoding.
        generator: source of every initial value.
    """

    def __init__(self, options: FieldOptions, generator: torch.Generator) -> None:
        super().__init__()
        encoded = options.encoding != "none"
        self.encode = Periodic(10, scale_pi=False, damped=options.damp_waves) if encoded else None
        if options.plugin_encoding:
            self.encode = PluginEncoding(options.plugin_encoding, 3, generator)
        width = self.encode.width(3) if encoded else 3
        self._new_net = partial(GaborNet, width, options.hidden, options.layers, 4, GABOR_ALPHA, encoded=encoded)
        self.net = self._new_net(generator)
        self.opacity: OpacityGrid | None = None  # replaces the network's in a model that learns from long tracks

    def forward(self, points: Tensor) -> Sampled:
        """Colour and opacity at canonical points [..., 3]."""
        raw = by_rays(self._network, contract(points).reshape(-1, 1, 3)).reshape(*points.shape[:-1], 4)
        return Sampled(raw[..., :3].sigmoid(), alpha_of(raw[..., 3]) if self.opacity is None else self.opacity(points))

    def grey_net(self) -> dict[str, Tensor]:
        """Weights of the network that give the same opacities, but only grey. Beside a grid, they are untrained."""
        net = self.net if self.opacity is None else self._new_net(torch.Generator().manual_seed(0))
        state = {name: values.clone() for name, values in net.state_dict().items()}
        state["last.weight"][:3], state["last.bias"][:3] = 0, 0
        return state

    def _load_from_state_dict(self, state_dict: dict[str, Any], prefix: str, *args: Any) -> None:
        if self.opacity is None and f"{prefix}opacity.box" in state_dict:
            self.opacity = OpacityGrid()
        super()._load_from_state_dict(state_dict, prefix, *args)

    def _network(self, points: Tensor) -> Tensor:
        return self.net(points if self.encode is None else self.encode(points))
