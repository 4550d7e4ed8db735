"""The chain of lattice couplings and its gradient as compiled loops.

:meth:`everypoint.motion.on_tracks.lattice.LatticeBijection.couple` is the plain form.
"""

import math
from collections.abc import Sequence
from typing import Any, override

import numpy as np
import torch
from torch import Tensor

from everypoint.base.numerics.compiled import compiled
from everypoint.motion.layers.couplings import Chain, Pass

SAVED = 10  # numbers per point and coupling that the gradient needs


@compiled
def _forward(
    points: np.ndarray, frames: np.ndarray, table: np.ndarray, route: np.ndarray, inverse: bool, saved: np.ndarray
) -> None:
    """Move points [N, 3] in place. The rows of ``route`` are blocks and their axes."""
    last = table.shape[2] - 1
    for stop in range(len(route)):
        block, axis = route[stop]
        first, second = int(axis == 0), 2 - int(axis == 2)
        for n in range(len(points)):
            a, b = (points[n, first] + 1) * (last / 2), (points[n, second] + 1) * (last / 2)
            free_a, free_b = 0 <= a <= last, 0 <= b <= last
            a, b = min(a, last) if a > 0 else 0.0, min(b, last) if b > 0 else 0.0  # NaN never becomes an index
            left, top, t = min(int(a), last - 1), min(int(b), last - 1), frames[n]
            a, b, shift, slope = a - left, b - top, 0.0, 0.0
            for k in range(2):
                v00, v01 = table[block, t, top, left, k], table[block, t, top, left + 1, k]
                v10, v11 = table[block, t, top + 1, left, k], table[block, t, top + 1, left + 1, k]
                upper, lower = v00 + a * (v01 - v00), v10 + a * (v11 - v10)
                shift, slope = slope, upper + b * (lower - upper)
                saved[stop, n, 4 + 2 * k] = free_a * (last / 2) * ((v01 - v00) * (1 - b) + (v11 - v10) * b)
                saved[stop, n, 5 + 2 * k] = free_b * (last / 2) * (lower - upper)
            root, value = math.sqrt(1 + slope * slope), points[n, axis]
            scale = root - slope if inverse else root + slope
            points[n, axis] = (value - shift) * scale if inverse else value * scale + shift
            saved[stop, n, 0], saved[stop, n, 1], saved[stop, n, 2], saved[stop, n, 3] = left, top, a, b
            saved[stop, n, 8], saved[stop, n, 9] = scale, (-points[n, axis] if inverse else value * scale) / root


@compiled
def _backward(
    grad: np.ndarray, frames: np.ndarray, of_table: np.ndarray, route: np.ndarray, inverse: bool, saved: np.ndarray
) -> None:
    """Turn the gradient [N, 3] of the moved points into that of the given ones, and add that of the table."""
    for stop in range(len(route) - 1, -1, -1):
        block, axis = route[stop]
        first, second = int(axis == 0), 2 - int(axis == 2)
        for n in range(len(grad)):
            left, top, a, b = int(saved[stop, n, 0]), int(saved[stop, n, 1]), saved[stop, n, 2], saved[stop, n, 3]
            given, scale, t = grad[n, axis], saved[stop, n, 8], frames[n]
            for k in range(2):
                own = given * (saved[stop, n, 9] if k else -scale if inverse else 1.0)
                grad[n, first] += own * saved[stop, n, 4 + 2 * k]
                grad[n, second] += own * saved[stop, n, 5 + 2 * k]
                of_table[block, t, top, left, k] += own * (1 - a) * (1 - b)
                of_table[block, t, top, left + 1, k] += own * a * (1 - b)
                of_table[block, t, top + 1, left, k] += own * (1 - a) * b
                of_table[block, t, top + 1, left + 1, k] += own * a * b
            grad[n, axis] = given * scale


def suits(chain: Chain) -> bool:
    """The loops take every size of the lattices."""
    return True


def through(chain: Chain, points: Tensor, passes: Sequence[Pass], parts: Tensor) -> Tensor:
    """Points [N, 3] after some passes through all couplings."""
    for frame, inverse in passes:
        points = Couplings.apply(points, frame, parts, chain.axes, inverse)
    return points


class Couplings(torch.autograd.Function):
    """Points [N, 3] of frames [N] after all couplings of a table [B, T, R, R, 2], or after their inverses."""

    @staticmethod
    @override
    def forward(ctx: Any, points: Tensor, frames: Tensor, table: Tensor, axes: list[int], inverse: bool) -> Tensor:
        """Move the points."""
        route = np.array(list(enumerate(axes))[:: -1 if inverse else 1])
        saved = np.empty((len(axes), len(points), SAVED), np.float32)
        ctx.frames, ctx.shape, ctx.rest = frames.contiguous().numpy(), table.shape, (route, inverse, saved)
        moved = points.clone(memory_format=torch.contiguous_format)
        _forward(moved.numpy(), ctx.frames, table.detach().contiguous().numpy(), *ctx.rest)
        return moved

    @staticmethod
    @override
    def backward(ctx: Any, *grads: Tensor) -> tuple[Tensor | None, ...]:
        """Gradients of the points and of the table."""
        grad, of_table = grads[0].clone(memory_format=torch.contiguous_format), torch.zeros(ctx.shape)
        _backward(grad.numpy(), ctx.frames, of_table.numpy(), *ctx.rest)
        return grad, None, of_table, None, None
