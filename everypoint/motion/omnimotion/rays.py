"""Rays through the local space of a frame: coordinates, samples, and compositing. Pure functions.

The local space of a frame is the box [-1, 1]^2 x [near, far] seen by an orthographic camera: a pixel is a ray along z,
and smaller z is nearer. Shapes never depend on values, so the host never waits for the device.

Source: Wang et al., Tracking Everything Everywhere All at Once, ICCV 2023 (OmniMotion), sections 3 and 4.
"""

from __future__ import annotations

import torch
from torch import Tensor

from everypoint.geometry import normalise
from everypoint.motion.layers.operations import operation

NEAREST = 0.2  # share of a ray's samples that the near mask makes empty, rounded down: 6 of 32
LEAST_TRANSMISSION = 1e-10  # added to each 1 - alpha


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


def along_rays(xy: Tensor, depths: Tensor, size: tuple[int, int]) -> Tensor:
    """Local points [R, K, 3] at ``depths`` [R or 1, K] of the rays through index points [R, 2] of a frame (H, W)."""
    where = normalise(xy, size)[:, None].expand(-1, depths.shape[-1], -1)
    return torch.cat([where, depths.expand(len(xy), -1)[..., None]], -1)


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


def mask_near(alpha: Tensor, on: bool | Tensor) -> Tensor:
    """Opacities [R, K], with the nearest fifth of each ray empty if ``on``: a flag, or a scalar 0 or 1 on the device.

    This keeps surfaces away from the near plane in the first steps.
    """
    if on is False:
        return alpha
    nearest = torch.arange(alpha.shape[-1], device=alpha.device) < int(NEAREST * alpha.shape[-1])
    return alpha * (1 - nearest.to(alpha.dtype) * on)


@operation
def weights_of(alpha: Tensor) -> Tensor:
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
