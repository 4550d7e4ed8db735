"""CaDeX++'s monotone piecewise-linear function without a search, with explicit gradients.

:class:`everypoint.motion.cadex.monotone.MonotonePiecewiseLinear` is the plain reference. Let a_k be the four spacings
of the knots in the argument and b_k those in the value (outer left, inner left, inner right, outer right). Let t_0, t_1
and t_2 be the shares of the left, middle and right piece that lie below v, each 0..1. Then

    f(v) = (t_0 - 1) b_0 + (t_1 - 1) b_1 + t_1 b_2 + t_2 b_3 + l min(v - x_0, 0) + r max(v - x_3, 0)

holds in every piece and in both tails. Tails start at the outermost knots, which avoids cancellation. With
J = (t_0 - 1, t_1 - 1, t_1, t_2) and m the slope at v, the derivatives are

    df/dv = m    df/db_k = J_k    df/da_k = -m J_k    df/dl = min(v - x_0, 0)    df/dr = max(v - x_3, 0)

The inverse swaps a and b and inverts the slopes. Parameters lie in rows, [10, N], so that every operation runs over
whole vectors.

Source: Song et al., Track Everything Everywhere Fast and Robustly, ECCV 2024 (CaDeX++).
"""

from __future__ import annotations

from typing import NamedTuple

import torch
from torch import Tensor


class Pieces(NamedTuple):
    """Positions of N values relative to their knots."""

    a: Tensor  # [4, N] spacings in the argument
    b: Tensor  # [4, N] spacings in the value
    left: Tensor  # [N] slope of the left tail
    right: Tensor
    below: Tensor  # [N] min(v - x_0, 0)
    above: Tensor  # [N] max(v - x_3, 0)
    by_b: Tensor  # [4, N] J: t_0 - 1, t_1 - 1, t_1, t_2


def pieces(value: Tensor, share: Tensor, guard: float, *, inverse: bool) -> Pieces:
    """Positions of ``value`` [N], from the sigmoids ``share`` [10, N] of the raw parameters."""
    spacing, slopes = guard + (1 - guard) * share[:8], 2 * guard + (2 - 4 * guard) * share[8:]
    a, b = spacing[:4], spacing[4:]
    if inverse:
        a, b, slopes = b, a, slopes.reciprocal()
    outer_left, inner_left, inner_right, outer_right = a.unbind(0)
    from_left = value + (inner_left + outer_left)
    below, above = from_left.clamp(max=0), (value - (inner_right + outer_right)).clamp_(min=0)
    t1 = ((value + inner_left) / (inner_left + inner_right)).clamp_(0, 1)
    by_b = torch.stack([from_left.div_(outer_left), t1, t1, (value - inner_right).div_(outer_right)])
    by_b[::3].clamp_(0, 1)
    by_b[:2] -= 1
    return Pieces(a, b, slopes[0], slopes[1], below, above, by_b)


def evaluate(at: Pieces) -> Tensor:
    """f(v) [N]."""
    return (at.by_b * at.b).sum(0).addcmul_(at.left, at.below).addcmul_(at.right, at.above)


def gradients(at: Pieces, grad: Tensor, share: Tensor, guard: float, *, inverse: bool) -> tuple[Tensor, Tensor]:
    """Gradients of v [N] and of the raw parameters [10, N], from that of f(v) [N]."""
    middle = (at.b[1] + at.b[2]) / (at.a[1] + at.a[2])
    outer = at.b[::3] / at.a[::3]
    slope = torch.where(at.by_b[2] > 0, middle, outer[0])  # of the piece or tail that contains v
    slope = torch.where(at.by_b[3] > 0, outer[1], slope)
    slope = torch.where(at.below < 0, at.left, torch.where(at.above > 0, at.right, slope))
    of_value = grad * slope
    of_b = grad * at.by_b
    of_a = (of_b * slope).neg_()
    left, right = grad * at.below, grad * at.above
    if inverse:
        of_a, of_b = of_b, of_a
        left, right = (part.mul_(tail).mul_(tail).neg_() for part, tail in ((left, at.left), (right, at.right)))
    raw = torch.cat([of_a, of_b, left[None], right[None]]).mul_(share).mul_(1 - share)
    raw[:8] *= 1 - guard
    raw[8:] *= 2 - 4 * guard
    return of_value, raw


class MonotonePiecewiseLinear:
    """Four knots and two outer slopes: CaDeX++'s coupling, with tails anchored at the outermost knots.

    With sigmoids d of the raw values, the knots lie at x = -d_2 - d_1, -d_1, d_3, d_3 + d_4 and likewise in y, the
    outer slopes are 2 d. Spacings lie in [guard, 1], outer slopes in [2 guard, 2 - 2 guard]; with 0.1 no slope is below
    0.1, and the round trip errs by less than 1e-6 in float32 over [-3, 3] for any parameters. A flatter piece would
    lose digits that no inverse can restore. Each piece is evaluated from one of its own knots, which avoids
    cancellation. :mod:`everypoint.motion.cadex.monotone` is a faster form with explicit gradients. Source: Song et
    al., Track Everything Everywhere Fast and Robustly, ECCV 2024.
    """

    count = 10

    def __init__(self, guard: float = 0.1) -> None:
        self.guard = guard

    def evaluate(self, value: Tensor, raw: Tensor) -> Tensor:
        """Local to canonical coordinates."""
        return piecewise(value, *self._knots(raw))

    def invert(self, value: Tensor, raw: Tensor) -> Tensor:
        """The exact inverse."""
        x, y, left, right = self._knots(raw)
        return piecewise(value, y, x, 1 / left, 1 / right)

    def _knots(self, raw: Tensor) -> tuple[Tensor, Tensor, Tensor, Tensor]:
        """Knots x, y [N, 4] ascending and outer slopes [N]."""
        share = torch.sigmoid(raw)
        spacing = (self.guard + (1 - self.guard) * share[:, :8]).reshape(-1, 2, 4)
        outer_left, inner_left, inner_right, outer_right = spacing.unbind(-1)  # [N, 2]: of x and of y
        knots = torch.stack(
            [-inner_left - outer_left, -inner_left, inner_right, inner_right + outer_right], -1
        )  # [N, 2, 4]
        slopes = 2 * self.guard + (2 - 4 * self.guard) * share[:, 8:]  # symmetric around 1, the identity's slope
        return knots[:, 0], knots[:, 1], slopes[:, 0], slopes[:, 1]


def piecewise(value: Tensor, x: Tensor, y: Tensor, left: Tensor, right: Tensor) -> Tensor:
    """Piecewise-linear function through knots (x, y) [N, 4] with the given outer slopes, at ``value`` [N]."""
    slope = (y[:, 1:] - y[:, :-1]) / (x[:, 1:] - x[:, :-1])  # [N, 3]
    piece = (value[:, None] > x[:, 1:3]).sum(-1, keepdim=True)  # [N, 1]: 0, 1 or 2
    x_left, y_left, inner = (table.gather(1, piece)[:, 0] for table in (x, y, slope))
    middle = y_left + inner * (value - x_left)
    below = y[:, 0] + left * (value - x[:, 0])
    above = y[:, 3] + right * (value - x[:, 3])
    return torch.where(value < x[:, 0], below, torch.where(value > x[:, 3], above, middle))
