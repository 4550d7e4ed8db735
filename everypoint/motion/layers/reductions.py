"""The lengths and means with which the losses of all methods reduce residuals. Shapes never depend on values.

A trimmed mean drops the largest residual: only those count that are strictly below the largest one plus ``slack``.
"""

import torch
from torch import Tensor

SMOOTH_PX = 0.5  # below which a length grows like its square


def robust_distance(predicted: Tensor, target: Tensor, omega: Tensor, scale: float) -> Tensor:
    """The mean of scale log(1 + distance / scale) of points [N, 2] in px, times omega [N]; smooth at distance 0."""
    x, y = (predicted - target).unbind(1)
    distance = (x * x + y * y + SMOOTH_PX**2).sqrt()
    return scale * (omega * (distance / scale).log1p()).mean()


def trimmed_mean(residual: Tensor, counts: Tensor, weight: Tensor | None = None, slack: float = 0.0) -> Tensor:
    """Mean of the (weighted) residuals that ``counts`` selects, without the largest; 0 where none is left."""
    kept = _below_largest(residual, counts, slack)
    total = residual * kept if weight is None else weight * residual * kept
    return total.sum() / kept.sum().clamp(min=1)


def trimmed_differences(offset: Tensor, omega: Tensor, counts: Tensor, slack: float = 0.0) -> Tensor:
    """Mean difference between consecutive offsets [B, P, 2], without the largest.

    Only the points that ``counts`` bool [B, P] selects take part, so the two around a gap are consecutive. Each
    difference is weighted by the product of both omegas [B, P].
    """
    order = (~counts).int().argsort(dim=1, stable=True)  # moves the others to the end, so that shapes stay fixed
    offset, omega = offset.gather(1, order[..., None].expand_as(offset)), omega.gather(1, order)
    residual = offset.diff(dim=1).abs().mean(-1)
    weight = omega[:, 1:] * omega[:, :-1] * _below_largest(residual, counts.gather(1, order)[:, 1:], slack)
    return (weight * residual).sum() / weight.sum().clamp(min=torch.finfo(weight.dtype).tiny)


def _below_largest(residual: Tensor, counts: Tensor, slack: float) -> Tensor:
    return counts & (residual < torch.where(counts, residual, 0).max() + slack)
