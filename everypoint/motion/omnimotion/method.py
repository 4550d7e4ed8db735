"""OmniMotion: Wang et al., Tracking Everything Everywhere All at Once, ICCV 2023 (arXiv 2306.05422).

This file follows the paper's sections 4 and 5.2. ``networks`` has the layers, ``losses`` the formulas of the terms, and
``sampler`` the hard mining of section 5.3. The matches of section 5.1 come from ``everypoint.correspondences.filter``.

**To add a loss**, give it a term in :func:`objective` and a constant weight of the same name in
:class:`everypoint.config.models.FieldLosses`. The next run fits ``omnimotion`` again, and the store keeps the former
model. The presets that learn from long tracks never call this objective; theirs is in ``everypoint.motion.on_tracks``.

The local space of a frame is the box [-1, 1]^2 x [near, far], seen by an orthographic camera. A pixel is a ray along z,
and smaller z is nearer. Shapes never depend on values, so that a back end can record the step.
"""

from collections.abc import Container
from typing import Any, NamedTuple, override

import torch
from torch import Tensor, nn

from everypoint.config.models import FieldOptions, NvpOptions, Pixels, RayField
from everypoint.geometry import denormalise, inside_index, normalise
from everypoint.motion.layers.couplings import Chain, random_axes
from everypoint.motion.layers.operations import operation
from everypoint.motion.model import Anchor, Transported, VideoModel
from everypoint.motion.omnimotion import losses
from everypoint.motion.omnimotion.networks import Conditioner, GaborNet, Periodic, PlanarAffine
from everypoint.motion.training.batches import Batch

GABOR_ALPHA = 3.0  # shape parameter of the distribution of the field's filter widths
LOG_SCALE_LIMIT = 8.0
AFFINE_LAYERS = {"small": 2, "large": 8}  # number of linear layers, including the last one
NEAREST = 0.2  # share of a ray's samples that the near mask makes empty, rounded down: 6 of 32
LEAST_TRANSMISSION = 1e-10  # added to each 1 - alpha
EPSILON = 1.1  # opacity hides a point only if it lies about this many spacings of samples in front of it

type Terms = dict[str, Tensor]


# -------------------------------------------------------------------------- 4.1 The canonical volume: (sigma, c) = F(u)


class CanonicalField(nn.Module):
    """F: canonical point -> colour and opacity. Published: a GaborNet 3 -> 512 (4 filters) -> 4, without ``encode``."""

    def __init__(self, options: FieldOptions, generator: torch.Generator, encode: Any = None) -> None:
        super().__init__()
        self.encode: nn.Module = encode or nn.Identity()
        inputs = encode.width(3) if encode else 3
        self.net = GaborNet(inputs, options.hidden, options.layers, 4, GABOR_ALPHA, generator, encoded=bool(encode))

    @override
    def forward(self, points: Tensor) -> tuple[Tensor, Tensor]:
        """Colours [..., 3] and opacities [...], both 0..1, at canonical points [..., 3]."""
        raw = self.net(self.encode(contract(points)))
        return raw[..., :3].sigmoid(), alpha_of(raw[..., 3])

    def grey_net(self) -> dict[str, Tensor]:
        """Weights of the network that give the same opacities, but only grey, so that a file shows no frame."""
        state = {name: values.clone() for name, values in self.net.state_dict().items()}
        state["last.weight"][:3], state["last.bias"][:3] = 0, 0
        return state


@operation
def contract(points: Tensor) -> Tensor:
    """Contract all of space into the ball of radius 2: u if |u| <= 1, else (2 - 1/|u|) u/|u|; points [..., 3]."""
    inverse = points.square().sum(-1, keepdim=True).clamp_min(1).rsqrt()  # 1 / |u|, at most 1; no 0 / 0 at the origin
    return points * (inverse * (2 - inverse))


def alpha_of(raw: Tensor) -> Tensor:
    """Opacity of a sample from the field's raw density: 1 - exp(-softplus(raw - 1)), for any distance between samples.

    That is the logistic function of raw - 1, because exp(-softplus(x)) = 1 / (1 + e^x).
    """
    return torch.sigmoid(raw - 1)


# --------------------------------------------------------------------------- 4.2 The bijections: x_j = T_j^-1(T_i(x_i))


class FrameParts(NamedTuple):
    """Values that depend only on the frame; computed once per step."""

    blocks: tuple[Tensor, ...]  # per coupling: the code's half of the first layer, with the bias [T, hidden]
    affine: Tensor | None  # the time's half of the affine map's first layer, with the bias [T, 256]


class NvpBijection(Chain):
    """T_i: a 2-D affine map, if the options have one, and then affine couplings (Real-NVP) on the code of frame i.

    Coordinates are float64, and the networks run in the type of their parameters. In the inverse direction, a network
    then gets exactly the same input as in the forward direction, so a round trip is exact whatever it computes. In
    float32, round trips would lose 1e-5 with initial weights and all digits with ten times larger ones. Unlike the
    published ones, shifts and zooms are :func:`bounded`, because huge ones would swallow the digits of any type.
    """

    precision = torch.float64
    shift_limit = 8.0  # the box of a frame is 2 wide
    zoom_limit = 2.0  # of the affine map's log scales
    codes_frozen = False  # only variants freeze them
    times: Tensor

    def __init__(self, frames: int, options: NvpOptions, generator: torch.Generator) -> None:
        super().__init__()
        self.set_axes(random_axes(options.blocks, generator))
        times = torch.arange(1, frames + 1, dtype=torch.float64) / frames  # (0, 1]
        self.register_buffer("times", times.float()[:, None], persistent=False)
        self.code_net = self.new_code_net(options, generator)
        self.conditioners: Any = nn.ModuleList(self.new_conditioner(options, generator) for _ in range(options.blocks))
        self.affine = None
        if options.affine != "none":
            self.affine = PlanarAffine(AFFINE_LAYERS[options.affine], options.frequencies, generator)

    def new_code_net(self, options: NvpOptions, generator: torch.Generator) -> nn.Module:
        """The network from a frame's time to its code psi_i."""
        return GaborNet(1, 256, 2, options.code_features, 4.5, generator)

    def new_conditioner(self, options: NvpOptions, generator: torch.Generator) -> nn.Module:
        """The network of one coupling."""
        return Conditioner(options, Periodic(options.frequencies, scale_pi=True), generator)

    def codes(self) -> Tensor:
        """The codes psi_i [T, C] of all frames."""
        return self.code_net(self.times)

    @operation
    def frame_parts(self) -> FrameParts:
        """Values that depend only on the frame; computed once per step."""
        codes = self.codes()
        affine = None if self.affine is None else self.affine.frame_part(self.times)
        return FrameParts(tuple(conditioner.frame_part(codes) for conditioner in self.conditioners), affine)

    @override
    def canonical(self, points: Tensor, frame: Tensor, parts: FrameParts) -> Tensor:
        """U = T_i(x_i)."""
        return super().canonical(self.planar(points, frame, parts, inverse=False), frame, parts)

    @override
    def local(self, points: Tensor, frame: Tensor, parts: FrameParts) -> Tensor:
        """x_j = T_j^-1(u)."""
        return self.planar(super().local(points, frame, parts), frame, parts, inverse=True)

    @override
    def carry(self, points: Tensor, i: Tensor, j: Tensor, parts: FrameParts) -> Tensor:
        """x_j = T_j^-1(T_i(x_i))."""
        coupled = super().carry(self.planar(points, i, parts, inverse=False), i, j, parts)
        return self.planar(coupled, j, parts, inverse=True)

    @override
    def couple(
        self, block: int, value: Tensor, kept: Tensor, frame: Tensor, parts: FrameParts, inverse: bool
    ) -> Tensor:
        part = parts.blocks[block].index_select(0, frame)
        return affine_coupling(value, self.conditioners[block](kept.to(part.dtype), part), self.shift_limit, inverse)

    def planar(self, points: Tensor, frame: Tensor, parts: FrameParts, inverse: bool) -> Tensor:
        """Points [R, K, 3] after the affine map of their x and y, which depends on their frame and depth."""
        if self.affine is None or parts.affine is None:
            return points
        numbers = self.affine(points[..., 2].to(parts.affine.dtype), parts.affine.index_select(0, frame))
        return planar_map(points.double(), numbers, self.shift_limit, self.zoom_limit, inverse)


@operation
def affine_coupling(value: Tensor, numbers: Tensor, shift_limit: float, inverse: bool) -> Tensor:
    """(v - t) / e^s of a coordinate v [...], or the inverse v e^s + t, from a conditioner's (s, t) [..., 2]."""
    log_scale, shift = numbers.unbind(-1)
    scale = log_scale.clamp(-LOG_SCALE_LIMIT, LOG_SCALE_LIMIT).exp().double()  # equal in both directions
    shift = bounded(shift, shift_limit).double()
    return value * scale + shift if inverse else (value - shift) / scale


@operation
def planar_map(points: Tensor, numbers: Tensor, shift_limit: float, zoom_limit: float, inverse: bool) -> Tensor:
    """Rotate x and y by theta, scale them by e^a and e^b, and shift them; ``numbers`` are (theta, a, tx, b, ty)."""
    (x, y, z), (theta, a, tx, b, ty) = points.unbind(-1), numbers.unbind(-1)
    cos, sin = theta.double().cos(), theta.double().sin()  # of the same angle, so that this is a pure rotation
    scale_x, scale_y = (bounded(log_scale, zoom_limit).exp().double() for log_scale in (a, b))
    tx, ty = (bounded(shift, shift_limit).double() for shift in (tx, ty))
    if inverse:
        x, y = (x - tx) / scale_x, (y - ty) / scale_y
        return torch.stack([cos * x + sin * y, cos * y - sin * x, z], -1)
    return torch.stack([(cos * x - sin * y) * scale_x + tx, (sin * x + cos * y) * scale_y + ty, z], -1)


def bounded(value: Tensor, limit: float) -> Tensor:
    """``value`` itself where |value| <= limit, beyond that it levels off smoothly at +-2 limit."""
    inner = value.clamp(-limit, limit)
    return inner + limit * ((value - inner) / limit).tanh()


# ------------------------------------------------------------- 4.3 Motion between frames: x_j = sum_k T_k alpha_k x_j^k


class Ray(NamedTuple):
    """R rays, each of one frame, and the field along them."""

    depths: Tensor  # [R or 1, K]
    local: Tensor  # [R, K, 3] samples in the frame's space
    canonical: Tensor  # [R, K, 3] the same in the canonical space, in the bijection's precision
    alpha: Tensor  # [R, K] their opacities
    colours: Tensor  # [R, K, 3] their colours, 0..1
    weights: Tensor  # [R, K] of the samples, along the ray
    colour: Tensor  # [R, 3] rendered, 0..1


class Traced(NamedTuple):
    """R rays of frames i carried into frames j, with everything that the losses need."""

    depths: Tensor  # this and the next six are those of the :class:`Ray` in frame i
    local: Tensor
    canonical: Tensor
    alpha: Tensor
    colours: Tensor
    weights: Tensor
    colour: Tensor
    mapped: Tensor  # [R, K, 3] samples in frame j
    masked: Tensor  # [R, K] the weights, but 0 for samples outside [near, far] in frame j
    xy: Tensor  # [R, 2] predicted index point in frame j, by the masked weights
    z: Tensor  # [R] its depth


class BoxModel(VideoModel):
    """The local spaces of all frames, and the bijection between them."""

    bijection_type = NvpBijection

    def __init__(
        self, frames: int, frame_size: tuple[int, int], options: RayField | Pixels, generator: torch.Generator
    ) -> None:
        super().__init__(frames, frame_size, options)
        self.near, self.far = options.near, options.far
        self.bijection = self.bijection_type(frames, options.nvp, generator)

    @property
    @override
    def depth_range(self) -> tuple[float, float]:
        return self.near, self.far

    def along_rays(self, xy: Tensor, depths: Tensor, frame: Tensor) -> Tensor:
        """Local points [R, K, 3] at depths [R or 1, K] of index points [R, 2] of frames [R]."""
        where = normalise(xy, self.frame_size)[:, None].expand(-1, depths.shape[-1], -1)
        return torch.cat([where, depths.expand(len(xy), -1)[..., None]], -1)

    def project(self, local: Tensor, frame: Tensor) -> Transported:
        """Index points and depths of local points [R, 3] of frames [R]."""
        return Transported(denormalise(local[:, :2], self.frame_size), local[:, 2])

    @override
    def to_canonical(self, xy: Tensor, depth: Tensor, frame: Tensor, parts: FrameParts) -> Tensor:
        return self.bijection.canonical(self.along_rays(xy, depth[:, None], frame), frame, parts)[:, 0]

    @override
    def carry(self, xy: Tensor, depth: Tensor, i: Tensor, j: Tensor, parts: FrameParts) -> Transported:
        local = self.bijection.carry(self.along_rays(xy, depth[:, None], i), i, j, parts)
        return self.project(local[:, 0].to(xy.dtype), j)


class OmniMotionModel(BoxModel):
    """Maps pixels between any two frames along rays through the canonical field.

    A pixel of frame i is a ray of K samples. The bijection carries them into the canonical space, where the field gives
    their opacity, and on into frame j. The weighted mean of the samples there is the pixel's match.
    """

    has_rays = True
    field_type: Any = CanonicalField

    def __init__(self, frames: int, frame_size: tuple[int, int], options: RayField, seed: int) -> None:
        generator = torch.Generator().manual_seed(seed)
        super().__init__(frames, frame_size, options, generator)
        self.field = self.field_type(options.field, generator)
        self.samples = options.field.samples
        self.point_bytes = 4 * self.samples * max(options.nvp.hidden, options.field.hidden)

    def samples_of(self, xy: Tensor, frame: Tensor, parts: FrameParts, u: Tensor | None) -> tuple[Tensor, ...]:
        """Depths, local and canonical points of the samples of rays, as in :class:`Ray`."""
        depths = self.depths_of(xy, frame, u)
        local = self.along_rays(xy, depths, frame)
        return depths, local, self.bijection.canonical(local, frame, parts)

    def depths_of(self, xy: Tensor, frame: Tensor, u: Tensor | None) -> Tensor:
        """The depths [R or 1, K] at which these rays are sampled."""
        return sample_depths(self.samples, self.near, self.far, u, xy)

    def weights_of(self, alpha: Tensor) -> Tensor:
        """The weights [R, K] of samples with these opacities."""
        return compositing_weights(alpha)

    def ray(
        self,
        xy: Tensor,
        frame: Tensor,
        parts: FrameParts,
        u: Tensor | None = None,
        near_mask: bool | Tensor = False,
    ) -> Ray:
        """Rays through index points [R, 2] of frames [R]; ``u`` and ``near_mask`` as in :meth:`trace`."""
        return self.render(*self.samples_of(xy, frame, parts, u), near_mask=near_mask)

    def render(self, depths: Tensor, local: Tensor, canonical: Tensor, *, near_mask: bool | Tensor = False) -> Ray:
        """Query the field at the samples of :meth:`samples_of`, and composite their colours."""
        colours, alpha = self.field(canonical.to(depths.dtype))
        alpha = mask_near(alpha, near_mask)
        weights = self.weights_of(alpha)
        return Ray(depths, local, canonical, alpha, colours, weights, composite(weights, colours))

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
        there = self.project(composite(masked, mapped), j)
        return Traced(*ray, mapped, masked, there.xy, there.z)

    @override
    def depth(self, xy: Tensor, frame: Tensor) -> Tensor:
        ray = self.ray(xy, frame, self.frame_parameters())
        return (ray.weights * ray.depths).sum(-1)

    @override
    def colour(self, xy: Tensor, frame: Tensor) -> Tensor:
        return self.ray(xy, frame, self.frame_parameters()).colour

    @override
    def anchor(self, xy: Tensor, frame: Tensor, parts: FrameParts) -> Anchor:
        """Canonical points for index points [N, 2] of frames [N]: the sample with the largest weight on each ray."""
        ray = self.ray(xy, frame, parts)
        if not self.options.field.use_max_loc:
            return Anchor(ray.canonical, ray.weights)
        best = ray.weights.argmax(-1)[:, None, None]  # the first one if several are equal
        points = torch.take_along_dim(ray.canonical, best, 1)  # [N, 1, 3]
        return Anchor(points, torch.ones_like(ray.weights[:, :1]))

    @override
    def place(self, anchor: Anchor, frame: Tensor, parts: FrameParts) -> Transported:
        mapped = self.bijection.local(anchor.points, frame, parts).to(anchor.weights.dtype)
        return self.project(composite(anchor.weights, mapped), frame)

    def hidden(self, xy: Tensor, z: Tensor, frame: Tensor, parts: FrameParts | None = None) -> Tensor:
        """Opacity [N], 0..1, in front of points (xy [N, 2], z [N]) of frames [N].

        The sum of the weights along the evenly sampled ray through xy over the samples nearer than z - eps. As
        published, eps = 1.1 (far - near) / K.
        """
        parts = self.frame_parameters() if parts is None else parts
        ray = self.ray(xy, frame, parts)
        margin = EPSILON * (self.far - self.near) / self.samples
        return torch.where(ray.depths < (z - margin)[:, None], ray.weights, 0).sum(-1)

    @override
    def visibility(self, xy: Tensor, z: Tensor, frame: Tensor, parts: FrameParts) -> Tensor:
        """Falls linearly with the opacity in front, from 1 at 0 to 0.5 at the threshold ``occlusion_th``, and
        beyond that from 0.49 to 0. It is a ranking, not a probability.
        """
        score, threshold = self.hidden(xy, z, frame, parts).clamp(0, 1), self.options.field.occlusion_th
        seen = 1 - 0.5 * score / threshold
        return torch.where(score > threshold, 0.49 * (1 - score) / (1 - threshold), seen.clamp_min(0.5))

    @override
    def state_without_pictures(self) -> dict[str, Tensor]:
        return self.state_dict() | {f"field.net.{name}": values for name, values in self.field.grey_net().items()}


MODEL = OmniMotionModel


def sample_depths(count: int, near: float, far: float, u: Tensor | None, like: Tensor) -> Tensor:
    """Depths of the samples along rays, ascending.

    Without ``u`` they are evenly spaced from ``near`` to ``far``, [1, K]. With ``u`` [R, K] in [0, 1], each sample lies
    at that position in its own interval, [R, K]. Intervals meet halfway between even samples.

    Args:
        count: number of samples K, at least 2.
        near, far: depths at which rays start and end.
        u: position of each sample in its interval, or None.
        like: a tensor with the type and device of the result.
    """
    even = torch.linspace(near, far, count, dtype=like.dtype, device=like.device)[None]  # [1, K]
    if u is None:
        return even
    middle = (even[:, 1:] + even[:, :-1]) / 2
    lower = torch.cat([even[:, :1], middle], -1)
    upper = torch.cat([middle, even[:, -1:]], -1)
    return lower + (upper - lower) * u


def mask_near(alpha: Tensor, on: bool | Tensor) -> Tensor:
    """Opacities [R, K], with the nearest fifth of each ray empty if ``on``: a flag, or a scalar 0 or 1 on the device.

    This keeps surfaces away from the near plane in the first steps.
    """
    if on is False:
        return alpha
    nearest = torch.arange(alpha.shape[-1], device=alpha.device) < int(NEAREST * alpha.shape[-1])
    return alpha * (1 - nearest.to(alpha.dtype) * on)


@operation
def compositing_weights(alpha: Tensor) -> Tensor:
    """Weights w_k = alpha_k T_k of a ray's samples with T_k = prod_{l<k} (1 - alpha_l + 1e-10); alpha [..., K].

    The product is a sum of logarithms, because the gradient of ``cumprod`` makes the host wait for the device.
    """
    passed = (1 - alpha[..., :-1] + LEAST_TRANSMISSION).log().cumsum(-1).exp()
    return torch.cat([alpha[..., :1], alpha[..., 1:] * passed], -1)


def composite(weights: Tensor, values: Tensor) -> Tensor:
    """Weighted sums [..., C] of the samples' values [..., K, C]; weights [..., K] are not normalised.

    A ray with little opacity therefore ends near the origin of the local space. The losses punish that, which makes
    surfaces opaque.
    """
    return (weights[..., None] * values).sum(-2)  # not a matrix product, because TF32 would lose a good part of a pixel


# --------------------------------------------------- 5.2 The objective: L = L_flo + lambda_pho L_pho + lambda_reg L_reg


def objective(
    model: OmniMotionModel, batch: Batch, traced: Traced, colours: Tensor, parts: FrameParts, active: Container[str]
) -> Terms:
    """The terms of the loss, by the names of their weights, of which ``active`` has those that are not 0 now.

    The trainer minimises L = sum(weight[name] * terms[name]), where :mod:`schedules` ramps up some of the weights.
    ``colours`` [R, 3] are the true ones of the rays.
    """
    pairs, size = model.options.sampler.pairs, model.frame_size
    terms = {"flow": losses.flow(traced.xy, batch.xy_j, batch.omega, size)}  # L_flo
    if "colour" in active:  # L_pho
        terms["colour"] = losses.photometric(*by_pair(pairs, traced.colour, colours, inside_index(batch.xy_i, *size)))
    if "acceleration" in active:  # L_reg
        terms["acceleration"] = acceleration_of(model, batch.i, traced, parts, pairs)
    return terms | auxiliary_terms(model, batch, traced, pairs, active)


def auxiliary_terms(model: OmniMotionModel, batch: Batch, traced: Traced, pairs: int, active: Container[str]) -> Terms:
    """The further terms of the paper's supplement and code."""
    terms = {}
    if "flow_difference" in active:
        inside = inside_index(traced.xy, *model.frame_size)
        terms["flow_difference"] = losses.flow_difference(*by_pair(pairs, traced.xy, batch.xy_j, batch.omega, inside))
    terms["depth_range"] = losses.depth_range(traced.mapped[..., 2], model.near, model.far)
    if "distortion" in active:
        terms["distortion"] = losses.distortion(traced.masked, traced.depths)
    return terms


def acceleration_of(model: Any, i: Tensor, traced: Any, parts: FrameParts, pairs: int) -> Tensor:
    """Acceleration of the samples ``traced`` from frames i [R], for a quarter of the rays of each of the pairs."""
    frame, here, points = (losses.first_points(values, pairs) for values in (i, traced.local, traced.canonical))
    last = model.frames - 1
    neighbours = torch.cat([frame - 1, frame + 1]).clamp(0, last)
    before, after = model.bijection.local(torch.cat([points, points]), neighbours, parts).to(here.dtype).chunk(2)
    return losses.acceleration(before, here, after, (frame > 0) & (frame < last))


def by_pair(pairs: int, *values: Tensor) -> list[Tensor]:
    """Values [B * P, ...] of a batch as [B, P, ...], for B pairs of frames."""
    return [value.unflatten(0, (pairs, -1)) for value in values]
