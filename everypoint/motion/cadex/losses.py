"""Loss terms of CaDeX++ on matches: pure functions that return a scalar.

Values that do not count are multiplied by zero instead of being removed. Shapes are therefore fixed, and the host never
waits for the device. Where the paper leaves a choice:

* If frame j hides a point, its depth differs from the visible surface there. Depths of the flow's matches therefore
  count only for ``seen`` points. Means are taken over the points that count.
* The gradient of |.| of a difference vector at zero is zero.
"""

from __future__ import annotations

import torch
from torch import Tensor

from everypoint.motion.layers.reductions import trimmed_differences, trimmed_mean

SLACK = 1e-7  # px, as published; float32 rounds it away above 2 px, and only then is the largest residual dropped
OUTSIDE = 0.1  # weight of the depth slopes of points that leave the frame


def flow(predicted: Tensor, target: Tensor, omega: Tensor, counts: Tensor) -> Tensor:
    """Distance in px of predictions [N, 2] to their matches, times omega [N], over the points that count."""
    return trimmed_mean((predicted - target).abs().mean(-1), counts, omega, SLACK)


def flow_difference(predicted: Tensor, target: Tensor, omega: Tensor, counts: Tensor) -> Tensor:
    """Consecutive differences of predictions against those of their matches [B, P, 2], px."""
    return trimmed_differences(predicted - target, omega, counts, SLACK)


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
