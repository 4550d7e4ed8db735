"""CaDeX++'s coupling: a monotone piecewise-linear function with four knots and two outer slopes, without a search.

Let a_k be the four spacings of the knots in the argument and b_k those in the value (outer left, inner left, inner
right, outer right). The knots lie at x = -a_0 - a_1, -a_1, a_2, a_2 + a_3, and likewise in y. Let t_0, t_1 and t_2 be
the shares of the left, middle and right piece that lie below v, each 0..1. Then

    f(v) = (t_0 - 1) b_0 + (t_1 - 1) b_1 + t_1 b_2 + t_2 b_3 + l min(v - x_0, 0) + r max(v - x_3, 0)

holds in every piece and in both tails. Tails start at the outermost knots, which avoids cancellation. The inverse swaps
a and b and inverts the slopes l and r.

Source: Song et al., Track Everything Everywhere Fast and Robustly, ECCV 2024 (CaDeX++).
"""

from torch import Tensor

PARAMETERS = 10  # a, b, l and r


def piecewise_linear(value: Tensor, share: Tensor, guard: float, *, inverse: bool) -> Tensor:
    """f(v) or its inverse at ``value`` [N], from the sigmoids ``share`` [10, N] of the raw parameters.

    Spacings lie in [guard, 1] and outer slopes in [2 guard, 2 - 2 guard], because a flat piece would lose digits that
    no inverse can restore.
    """
    spacing, slopes = guard + (1 - guard) * share[:8], 2 * guard + (2 - 4 * guard) * share[8:]
    a, b = spacing[:4].unbind(), spacing[4:].unbind()
    if inverse:
        a, b, slopes = b, a, slopes.reciprocal()
    left, right = value + a[1], value - a[2]  # from the inner knots
    t1 = (left / (a[1] + a[2])).clamp(0, 1)
    pieces = (left / a[0]).clamp(-1, 0) * b[0] + ((t1 - 1) * b[1] + t1 * b[2]) + (right / a[3]).clamp(0, 1) * b[3]
    below, above = (value + (a[1] + a[0])).clamp(max=0), (value - (a[2] + a[3])).clamp(min=0)
    return pieces + slopes[0] * below + slopes[1] * above
