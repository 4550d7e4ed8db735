"""Each Triton kernel against its plain form in float64, in values and gradients."""

import itertools
from unittest.mock import Mock

import pytest
import torch

from everypoint.motion.backends.cuda import Cuda
from everypoint.motion.layers.gabor import Gabor, gabor_filter
from everypoint.motion.layers.grids import rectified_sum
from everypoint.motion.layers.linear import Layer, dense, perceptron


@pytest.fixture
def normal(device):
    generator = torch.Generator().manual_seed(0)
    return lambda *shape: torch.randn(shape, generator=generator).to(device)


def errors(function, tensors, normal):
    """The relative error of the kernel's result, and the largest one of its gradients."""
    narrow = [tensor.clone().requires_grad_() for tensor in tensors]
    exact = [tensor.double().requires_grad_() for tensor in tensors]
    with Cuda("float32", half_precision=True).step():
        found = function(*narrow)
    expected = function(*exact)
    assert found.shape == expected.shape
    direction = normal(*expected.shape)
    gradients = torch.autograd.grad((found * direction).sum(), narrow)
    wanted = torch.autograd.grad((expected * direction).sum(), exact)
    pairs = zip((found, *gradients), (expected, *wanted), strict=True)
    value, *slopes = (((mine - theirs).norm() / theirs.norm()).item() for mine, theirs in pairs)
    return value, torch.tensor(slopes).max().item()  # which keeps a NaN


@pytest.mark.parametrize(
    ("rays", "samples", "widths", "shared", "slope"),
    [
        (21, 32, (18, 256, 256, 256, 2), 1, 0.01),  # a coupling of OmniMotion, in rows that no resident layer takes
        (131, 5, (9, 200, 5), 0, 0.0),  # its affine map, in sizes that no tile divides
        (1, 300, (9, 40, 5), 1, 0.0),  # one ray, whose own bias comes last
        (777, 1, (56, 28, 10), None, 0.01),  # a coupling of CaDeX++
    ],
)
def test_perceptron(rays, samples, widths, shared, slope, normal):
    assert_perceptron_is_plain(rays, samples, widths, shared, slope, normal)


def assert_perceptron_is_plain(rays, samples, widths, shared, slope, normal):
    """The layer number ``shared`` has one bias per ray."""
    weights = [normal(after, before) / before**0.5 for before, after in itertools.pairwise(widths)]
    biases = [normal(rays, width) if number == shared else normal(width) for number, width in enumerate(widths[1:])]

    def network(x, *values):
        weights, biases = values[: len(widths) - 1], values[len(widths) - 1 :]
        layers = [Layer(weight, bias if bias.ndim == 1 else None) for weight, bias in zip(weights, biases)]
        return perceptron(x, layers, slope, None if shared is None else biases[shared])

    by_columns = normal(widths[0], rays, samples).permute(1, 2, 0)  # as the encoding lays them out
    value, gradient = errors(network, [by_columns, *weights, *biases], normal)
    assert value < 2**-10  # two roundings to 11 bits
    assert gradient < 0.05  # rounding flips one rectifier in some thousands, and the error is the root of that share


def test_resident_layers(device, normal, monkeypatch):
    """A CPU stands in for an H100 with four processors, so that each program walks through several tiles."""
    from everypoint.motion.backends.kernels import resident

    if device == "cpu":
        monkeypatch.setattr(resident, "is_hopper", lambda _: True)
        monkeypatch.setattr(resident, "_processors", lambda _: 4)
    elif not resident.is_hopper(torch.device(device)):
        pytest.skip("needs an H100 or H200")
    launch = Mock(wraps=resident._launch)
    monkeypatch.setattr(resident, "_launch", launch)
    assert_perceptron_is_plain(24 if device == "cpu" else 2048, 32, (18, 256, 256, 256, 2), 1, 0.01, normal)
    assert launch.call_count == 4  # two layers, both ways


def test_tiny_gradients_do_not_underflow(normal):
    """They would in float16, whose smallest number is 6e-8."""
    first, last = Layer(normal(64, 18).requires_grad_(), normal(64)), Layer(normal(2, 64), normal(2))
    with Cuda("float32", half_precision=True).step():
        total = perceptron(normal(400, 18), [first, last], 0.01).sum()
    (usual,) = torch.autograd.grad(total, first.weight, retain_graph=True)
    (tiny,) = torch.autograd.grad(total * 2**-40, first.weight)
    assert usual.count_nonzero() == usual.numel()
    assert (tiny * 2**40 - usual).norm() < 1e-6 * usual.norm()  # a GPU adds the same terms in any order


def test_a_point_beyond_the_range_of_float16_stays_finite_and_nan_stays_nan(normal):
    layers = [Layer(normal(64, 18), normal(64)), Layer(normal(2, 64), normal(2))]
    x = normal(3, 18)
    x[1], x[2, 0] = 1e6, torch.nan
    with Cuda("float32", half_precision=True).step():
        assert perceptron(x, layers, 0.01).isfinite().all(1).tolist() == [True, True, False]


@pytest.mark.parametrize(("rows", "filters", "has_gain"), [(300, 512, True), (515, 72, False)])
def test_gabor_filter(rows, filters, has_gain, normal):
    def filtered(x, weight, bias, mu, gamma, gain=None):
        return gabor_filter(x, Gabor(weight, bias, mu, gamma), gain)

    parameters = [60 * normal(filters, 3), normal(filters), normal(filters, 3) / 2, normal(filters).abs()]
    gain = [normal(rows, 1, filters)] if has_gain else []
    value, gradient = errors(filtered, [normal(rows, 1, 3) / 2, *parameters, *gain], normal)
    assert max(value, gradient) < 2**-8  # the result and its gradient are rounded to 8 bits, and nothing else is
    assert value > 2**-12  # so the kernel has run


def test_an_edited_filter_is_not_ignored(normal, monkeypatch):
    from everypoint.motion.backends.kernels import forms

    monkeypatch.setattr(forms, "_filter_is_unedited", forms._filter_is_unedited.__wrapped__)
    monkeypatch.setattr("everypoint.motion.layers.gabor.dense", lambda *given: 1.01 * dense(*given))
    x, filters = normal(50, 3), Gabor(normal(8, 3), normal(8), normal(8, 3), normal(8).abs())
    with torch.no_grad(), Cuda("float32", half_precision=True).step():
        found = gabor_filter(x, filters)
    assert torch.equal(found, gabor_filter(x, filters))


@pytest.mark.parametrize(("points", "width"), [(1000, 56), (37, 5)])
def test_rectified_sum(points, width, normal):
    rows = (normal(9, points).abs() * 10).long().clamp(max=29)  # many points share a row
    given = [normal(30, width), normal(9, points)]
    value, gradient = errors(lambda table, weights: rectified_sum(table, rows, weights, 0.01), given, normal)
    assert max(value, gradient) < 1e-5
