"""Loss terms that CaDeX++ does not share with OmniMotion: pure functions that return a scalar.

Values that do not count are multiplied by zero instead of being removed. Shapes are therefore fixed, and the host never
waits for the device. Where the paper leaves a choice:

* If frame j hides a point, its depth differs from the visible surface there. Depth terms therefore use only ``seen``
  points. Means are taken over the points that count.
* The gradient of |.| of a difference vector at zero is zero.
"""

from __future__ import annotations

import torch
from torch import Tensor

OUTSIDE = 0.1  # weight of the depth slopes of points that leave the frame


def depth_agreement(mapped: Tensor, stored: Tensor, seen: Tensor) -> Tensor:
    """Mean of |mapped - stored| depths [N] over points that are ``seen`` bool [N]."""
    return masked_mean((mapped - stored).abs(), seen)


def depth_slopes(slopes: Tensor, prior: Tensor, inside: Tensor) -> Tensor:
    """Mean length of the difference of depth slopes [N, 2] to the prior's; points not ``inside`` count a tenth."""
    weight = OUTSIDE + (1 - OUTSIDE) * inside.to(slopes.dtype)
    return (torch.linalg.vector_norm(slopes - prior, dim=-1) * weight).mean()


def match_distance(predicted: Tensor, target: Tensor, kept: Tensor) -> Tensor:
    """Mean over x and y of |predicted - target| of points [N, 2], px, over the points ``kept`` bool [N]."""
    return masked_mean((predicted - target).abs().mean(-1), kept)


def within_medians(predicted: Tensor, target: Tensor, factor: float) -> Tensor:
    """Which points [N, 2] have errors below ``factor`` medians of all errors along both axes; bool [N].

    The median is the lower one of the 2 N absolute errors along x and y.
    """
    off = (predicted - target).detach().abs()
    return (off < factor * off.reshape(-1).median()).all(-1)


def masked_mean(values: Tensor, counts: Tensor) -> Tensor:
    """Mean of the values [N] that count; 0 if none does."""
    return torch.where(counts, values, 0).sum() / counts.sum().clamp(min=1)
