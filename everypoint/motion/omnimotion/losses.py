"""Loss terms of OmniMotion: pure functions that return a scalar.

A batch consists of B pairs of frames with P points each. Values that do not count are multiplied by zero instead of
being removed. Shapes are therefore fixed, and the host never waits for the device.

Where the paper leaves a choice:

* The residual of a point is the mean of |.| over its components (x and y, colours, coordinates).
* "The largest residual is dropped" means: residuals strictly below the largest one count. Residuals are compared
  before any weight. The mean is over those that count.
* Consecutive differences are of points p and p + 1 of one pair. The published flattened batch also has the B - 1
  differences across two pairs, of 2047; here no term mixes frames. Points of a pair are drawn independently, so
  consecutive points are random ones.
"""

from __future__ import annotations

import torch
from torch import Tensor

from everypoint.geometry import inside_index
from everypoint.motion.layers.operations import operation
from everypoint.motion.layers.reductions import trimmed_differences, trimmed_mean

ACCELERATION_SHARE = 0.25  # of the points of each pair, the first ones


@operation
def flow(
    predicted: Tensor,
    target: Tensor,
    omega: Tensor,
    size: tuple[int, int],
    counts: Tensor | None = None,
) -> Tensor:
    """Distance of predictions to their matches in px, times omega, over the predictions that lie in the image.

    Args:
        predicted: [..., 2], mapped points, index coordinates.
        target: [..., 2], their matches.
        omega: [...], weights; the mean is over points and is not divided by their sum.
        size: (H, W).
        counts: bool [...], which points count; None: all.
    """
    residual = (predicted - target).abs().mean(-1)
    inside = inside_index(predicted, *size)
    return trimmed_mean(residual, inside if counts is None else inside & counts, omega)


@operation
def photometric(rendered: Tensor, truth: Tensor, inside: Tensor) -> Tensor:
    """The sum of :func:`colour` and :func:`colour_difference`."""
    return colour(rendered, truth, inside) + colour_difference(rendered, truth, inside)


def colour(rendered: Tensor, truth: Tensor, inside: Tensor) -> Tensor:
    """Mean squared difference of colours [B, P, 3] over the points with ``inside`` bool [B, P] (the ray's own end)."""
    squared = (rendered - truth).square().mean(-1)
    return (squared * inside).sum() / inside.sum().clamp(min=1)


def colour_difference(rendered: Tensor, truth: Tensor, inside: Tensor) -> Tensor:
    """Consecutive differences of rendered against those of true colours [B, P, 3], where both ends are ``inside``."""
    residual = (rendered.diff(dim=1) - truth.diff(dim=1)).abs().mean(-1)
    return trimmed_mean(residual, inside[:, 1:] & inside[:, :-1])


@operation
def flow_difference(predicted: Tensor, target: Tensor, omega: Tensor, counts: Tensor | None = None) -> Tensor:
    """Consecutive differences of predictions against those of their matches [B, P, 2], px.

    ``omega`` and ``counts`` are those of :func:`trimmed_differences`; None: all points count.
    """
    counts = torch.ones_like(omega, dtype=torch.bool) if counts is None else counts
    return trimmed_differences(predicted - target, omega, counts)


@operation
def depth_range(z: Tensor, near: float = 0.0, far: float = 2.0) -> Tensor:
    """Mean squared violation of [near, far] by the depths of all mapped samples."""
    return (torch.relu(near - z) + torch.relu(z - far)).square().mean()  # never both


@operation
def distortion(weights: Tensor, depths: Tensor) -> Tensor:
    """Spread of the weights along each ray (mip-NeRF 360, equation 15), mean over rays.

    With the sample depths and their last one again as the edges of K intervals of length d and middle u:
    sum_kl w_k w_l |u_k - u_l| + 1/3 sum_k w_k^2 d_k. Between two neighbouring middles lies, in the double sum, the
    weight of everything on one side times that of everything on the other, so one running sum replaces K^2 terms; all
    terms are positive and nothing cancels.

    Args:
        weights: [R, K], not negative.
        depths: [R, K] or [1, K], not decreasing along K.
    """
    edges = torch.cat([depths, depths[:, -1:]], dim=1)  # [R, K + 1]
    middles = (edges[:, 1:] + edges[:, :-1]) / 2
    before = weights.cumsum(1)
    beyond = before[:, -1:] - before
    spread = 2 * (middles.diff(dim=1) * before[:, :-1] * beyond[:, :-1]).sum(1)
    own = (weights.square() * edges.diff(dim=1)).sum(1) / 3
    return (spread + own).mean()


@operation
def acceleration(before: Tensor, here: Tensor, after: Tensor, neighbours: Tensor) -> Tensor:
    """|(x - x_before) - (x_after - x)| of samples [R, K, 3] carried into the frames before and after, local units.

    ``neighbours`` bool [R]: whether the ray's frame has a frame before and after it; other rays do not count.
    """
    residual = ((here - before) - (after - here)).abs().mean(-1)
    return trimmed_mean(residual, neighbours[:, None].expand_as(residual))


def first_points(values: Tensor, pairs: int) -> Tensor:
    """The first share of the points of each pair, of values [B * P, ...] -> [B * round(P share), ...]; at least one."""
    by_pair = values.reshape(pairs, -1, *values.shape[1:])
    return by_pair[:, : max(round(by_pair.shape[1] * ACCELERATION_SHARE), 1)].flatten(0, 1)
