"""The coupling: exact inverses in float32 and float64, shape of the function, gradients."""

import math

import pytest
import torch

from everypoint.motion.cadex.method import piecewise_linear
from everypoint.motion.cadex.networks import PARAMETERS

GUARD = 0.1


def evaluate(value: torch.Tensor, raw: torch.Tensor, guard: float = GUARD) -> torch.Tensor:
    return piecewise_linear(value, raw.T.sigmoid(), guard, inverse=False)


def invert(value: torch.Tensor, raw: torch.Tensor, guard: float = GUARD) -> torch.Tensor:
    return piecewise_linear(value, raw.T.sigmoid(), guard, inverse=True)


def raw_parameters(count: int, width: int, seed: int = 0) -> torch.Tensor:
    """Raw parameters in float64: calm, wild and saturated ones in equal shares."""
    generator = torch.Generator().manual_seed(seed)
    third = count // 3
    calm = torch.randn(third, width, generator=generator, dtype=torch.float64)
    wild = torch.rand(third, width, generator=generator, dtype=torch.float64) * 40 - 20
    ends = torch.randint(2, (count - 2 * third, width), generator=generator).double() * 40 - 20
    return torch.cat([calm, wild, ends])


def values(count: int, low: float, high: float, seed: int = 1) -> torch.Tensor:
    generator = torch.Generator().manual_seed(seed)
    return torch.rand(count, generator=generator, dtype=torch.float64) * (high - low) + low


def naive(value: float, raw: list[float], guard: float) -> float:
    """The coupling as CaDeX++ defines it (knots, slopes, tails), one point, by a loop over the pieces."""
    share = [1 / (1 + math.exp(-r)) for r in raw]
    spacing = [guard + (1 - guard) * s for s in share[:8]]
    left, right = (2 * (guard + (1 - 2 * guard) * s) for s in share[8:])
    x2, x1, x3, x4, y2, y1, y3, y4 = spacing
    x = [-x1 - x2, -x1, x3, x3 + x4]
    y = [-y1 - y2, -y1, y3, y3 + y4]
    if value <= x[0]:
        return y[0] - left * (x[0] - value)
    for k in range(3):
        if value <= x[k + 1]:
            return y[k] + (value - x[k]) / (x[k + 1] - x[k]) * (y[k + 1] - y[k])
    return y[3] + right * (value - x[3])


@pytest.mark.parametrize("guard", [GUARD, 1e-3])
def test_piecewise_equals_the_definition_pointwise(guard):
    raw, value = raw_parameters(900, 10), values(900, -3, 3)
    ours = evaluate(value, raw, guard)
    expected = torch.tensor([naive(float(v), r.tolist(), guard) for v, r in zip(value, raw)], dtype=value.dtype)
    torch.testing.assert_close(ours, expected, rtol=0, atol=1e-12)


@pytest.mark.slow_repeats
@pytest.mark.parametrize("interval", [(-3, 3), (-3, -2), (-1, 1), (2, 3)])
def test_piecewise_inverse_is_exact(interval):
    """(-3, -2) is where tails that are evaluated from a far knot lose 1e-3."""
    raw, value = raw_parameters(9000, 10), values(9000, *interval)
    for kind, limit in ((torch.float64, 1e-12), (torch.float32, 1e-6)):
        v, r = value.to(kind), raw.to(kind)
        assert (invert(evaluate(v, r), r) - v).abs().max() < limit
        assert (evaluate(invert(v, r), r) - v).abs().max() < 2 * limit


def test_piecewise_inverse_stays_relative_far_outside():
    raw = raw_parameters(3000, 10).float()
    for size in (1e2, 1e4):
        value = values(3000, -size, size).float()
        error = (invert(evaluate(value, raw), raw) - value).abs()
        assert error.max() < 2e-6 * size


@pytest.mark.slow
def test_piecewise_is_strictly_increasing():
    raw = raw_parameters(300, 10)
    steps = torch.linspace(-3, 3, 241, dtype=torch.float64)
    curve = torch.stack([evaluate(step.expand(300), raw) for step in steps])
    slopes = curve.diff(dim=0) / steps.diff()[:, None]
    assert slopes.min() > GUARD * 0.999
    assert slopes.max() < 1.001 / GUARD


@pytest.mark.parametrize("kind", [torch.float32, torch.float64])
def test_zero_parameters_are_the_identity(kind):
    value = torch.linspace(-3, 3, 101, dtype=kind)
    raw = torch.zeros(101, PARAMETERS, dtype=kind)
    limit = 5e-7 if kind == torch.float32 else 1e-14
    assert (evaluate(value, raw) - value).abs().max() < limit
    assert (invert(value, raw) - value).abs().max() < limit


@pytest.mark.parametrize("way", [evaluate, invert])
@pytest.mark.slow
def test_gradients_of_value_and_parameters(way):
    raw = torch.randn(40, PARAMETERS, generator=torch.Generator().manual_seed(2), dtype=torch.float64)
    value = values(40, -2.5, 2.5)
    inputs = (value.requires_grad_(), raw.requires_grad_())
    assert torch.autograd.gradcheck(way, inputs)


def test_saturated_parameters_have_finite_gradients():
    raw = raw_parameters(3000, 10).float().mul(50).requires_grad_()  # sigmoids that are 0 or 1 in float32
    value = values(3000, -3, 3).float().requires_grad_()
    for way in (evaluate, invert):
        grads = torch.autograd.grad(way(value, raw).sum(), (value, raw))
        assert all(grad.isfinite().all() for grad in grads)


def test_inverse_in_float64_is_exact_for_the_flattest_pieces():
    """Their slope is 1e-3, so they lose three digits of sixteen."""
    raw, value = raw_parameters(9000, 10), values(9000, -3, 3)
    assert (invert(evaluate(value, raw, 1e-3), raw, 1e-3) - value).abs().max() < 1e-11


def test_nan_stays_nan():
    assert evaluate(torch.tensor([math.nan, 0.5]), torch.zeros(2, PARAMETERS)).isnan().tolist() == [True, False]
