"""CaDeX++'s monotone function and its gradient, for tiles of N points with one column per parameter.

:func:`everypoint.motion.cadex.method.piecewise_linear` is the plain form. The function is a sum of six ramps, each
times one parameter: a spacing b_k of the knots' values, or an outer slope. The spacings a_k of their arguments place
the ramps. Its derivative by b_k is therefore the ramp itself, and that by a_k is the same ramp times -f'(v).
"""

import triton
import triton.language as tl

from everypoint.motion.backends.kernels.functions import clamped
from everypoint.motion.cadex import networks

PARAMETERS, SPACINGS = tl.constexpr(networks.PARAMETERS), tl.constexpr(8)
COLUMNS = tl.constexpr(16)  # of a tile
ENDLESS = tl.constexpr(float("inf"))


@triton.jit
def _parameters(share: tl.tensor, inverse: tl.tensor, GUARD: tl.constexpr) -> tuple[tl.tensor, tl.tensor]:
    """The spacings and outer slopes [N, COLUMNS] from their sigmoids, and their derivatives by those."""
    is_slope = tl.arange(0, COLUMNS)[None, :] >= SPACINGS
    reach = tl.where(is_slope, 2 - 4 * GUARD, 1 - GUARD)
    direct = tl.where(is_slope, 2 * GUARD, GUARD) + reach * share
    is_inverted = is_slope & (inverse == 1)
    parameters = tl.where(is_inverted, 1 / direct, direct)
    return parameters, tl.where(is_inverted, -parameters * parameters * reach, reach)


@triton.jit
def _column(tile: tl.tensor, number: tl.tensor) -> tl.tensor:
    """One column [N, 1] of a tile."""
    return tl.sum(tl.where(tl.arange(0, COLUMNS)[None, :] == number, tile, 0.0), 1, keep_dims=True)


@triton.jit
def _ramps(value: tl.tensor, parameters: tl.tensor, inverse: tl.tensor) -> tuple[tl.tensor, tl.tensor]:
    """The ramp [N, COLUMNS] of each parameter at ``value`` [N], and its slope.

    The ramps 0 to 3 belong to the spacings, of which a_k and b_k share one. The ramps 4 and 5 are the two tails.
    """
    column = tl.arange(0, COLUMNS)[None, :]
    ramp = tl.where(column < SPACINGS, column % 4, column - 4)
    a0, a1 = _column(parameters, 4 * inverse), _column(parameters, 4 * inverse + 1)
    a2, a3 = _column(parameters, 4 * inverse + 2), _column(parameters, 4 * inverse + 3)
    zero_at = tl.where(ramp == 4, -a1 - a0, tl.where(ramp == 5, a2 + a3, tl.where(ramp % 2 == 0, -a1, a2)))
    slope = 1 / tl.where(ramp == 0, a0, tl.where(ramp < 3, a1 + a2, tl.where(ramp == 3, a3, 1.0)))
    low = tl.where(ramp < 2, -1.0, tl.where(ramp == 4, -ENDLESS, 0.0))
    high = tl.where((ramp < 2) | (ramp == 4), 0.0, tl.where(ramp == 5, ENDLESS, 1.0))
    line = (value[:, None] - zero_at) * slope
    return clamped(line, low, high), tl.where((line > low) & (line <= high), slope, 0.0)


@triton.jit
def _is_argument(inverse: tl.tensor) -> tl.tensor:
    """Which columns [1, COLUMNS] are the spacings a_k. The inverse swaps them with the b_k."""
    return tl.arange(0, COLUMNS)[None, :] // 4 == inverse


@triton.jit
def _sum_of_factors(terms: tl.tensor, inverse: tl.tensor) -> tl.tensor:
    """The sum [N] over the columns of the b_k and of the outer slopes."""
    return tl.sum(tl.where(~_is_argument(inverse) & (tl.arange(0, COLUMNS)[None, :] < PARAMETERS), terms, 0.0), 1)


@triton.jit
def moved(value: tl.tensor, raw: tl.tensor, inverse: tl.tensor, GUARD: tl.constexpr) -> tl.tensor:
    """f(v), or its inverse, in the type of ``value`` [N], from the network's ``raw`` outputs [N, COLUMNS]."""
    parameters, _ = _parameters(tl.sigmoid(raw).to(value.dtype), inverse, GUARD)
    ramps, _ = _ramps(value, parameters, inverse)
    return _sum_of_factors(ramps * parameters, inverse)


@triton.jit
def moved_backward(
    value: tl.tensor, raw: tl.tensor, grad: tl.tensor, inverse: tl.tensor, GUARD: tl.constexpr
) -> tuple[tl.tensor, tl.tensor]:
    """The gradients of ``value`` and of ``raw``, from ``grad`` [N] of the result of :func:`moved`."""
    share = tl.sigmoid(raw)
    parameters, by_share = _parameters(share, inverse, GUARD)
    ramps, slopes = _ramps(value, parameters, inverse)
    grad_value = grad * _sum_of_factors(slopes * parameters, inverse)
    grad_parameters = ramps * tl.where(_is_argument(inverse), -grad_value[:, None], grad[:, None])
    grad_raw = grad_parameters * by_share * share * (1 - share)
    return grad_value, tl.where(tl.arange(0, COLUMNS)[None, :] < PARAMETERS, grad_raw, 0.0)
