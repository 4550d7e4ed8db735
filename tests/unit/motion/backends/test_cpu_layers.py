"""Linear layers through oneDNN against plain torch: values, gradients, odd layouts, any number of threads."""

import pytest
import torch

from everypoint.base.numerics import reproducible
from everypoint.base.numerics.reproducible import threads
from everypoint.motion.backends.cpu.layers import dense, weight_gradient
from everypoint.motion.layers.linear import dense as plain

needs_onednn = pytest.mark.skipif(not reproducible.fast(torch.ones(1)), reason="this build of torch has no oneDNN")


def drawn(*shape: int, seed: int = 0, dtype: torch.dtype = torch.float32) -> torch.Tensor:
    return torch.randn(*shape, generator=torch.Generator().manual_seed(seed), dtype=dtype)


def layer(inputs: int, outputs: int, *, bias: bool, part: bool, rays: int = 5, samples: int = 7) -> list:
    """Rows, weight, bias, part of a layer."""
    given = [drawn(rays, samples, inputs), drawn(outputs, inputs, seed=1) / inputs**0.5]
    given += [drawn(outputs, seed=2) if bias else None, drawn(rays, outputs, seed=3) if part else None]
    return [None if value is None else value.requires_grad_() for value in given]


def with_gradients(function, given: list, slope: float | None, like: torch.Tensor) -> list:
    out = function(*given, slope)
    found = torch.autograd.grad((out * like.to(out.dtype)).sum(), [value for value in given if value is not None])
    return [out.detach(), *found]


@pytest.mark.slow_repeats
@pytest.mark.parametrize("inputs, outputs", [(2, 1), (18, 40), (40, 2), (33, 33), (256, 256)])
@pytest.mark.parametrize("bias, part", [(True, False), (False, True), (True, True), (False, False)])
@pytest.mark.parametrize("slope", [None, 0.0, 0.01])
def test_is_the_plain_layer(inputs, outputs, bias, part, slope):
    given = layer(inputs, outputs, bias=bias, part=part)
    like = drawn(5, 7, outputs, seed=4)
    exact = [None if value is None else value.detach().double().requires_grad_() for value in given]
    for found, expected in zip(
        with_gradients(dense, given, slope, like), with_gradients(plain, exact, slope, like), strict=True
    ):
        assert found.dtype == torch.float32
        torch.testing.assert_close(found.double(), expected, atol=2e-5, rtol=1e-5)


def test_gradients_of_what_needs_none_are_not_made():
    given = layer(6, 4, bias=True, part=False)
    x = given[0].detach()
    out = dense(x, given[1].detach(), given[2], slope=0.01)
    out.sum().backward()
    assert given[2].grad is not None
    assert x.grad is None


@needs_onednn
def test_float32_on_a_cpu_is_fast_and_nothing_else(monkeypatch):
    x = drawn(4, 3)
    assert reproducible.fast(x)
    assert not any(reproducible.fast(other) for other in (x.double(), x.half(), x[:0], x.to("meta")))
    monkeypatch.setattr(reproducible, "_PRODUCT", None)  # a build without it
    assert not reproducible.fast(x)


@needs_onednn
def test_operands_have_the_layouts_that_onednn_is_quick_with(monkeypatch):
    """A slice of columns is multiplied by a reference loop, a thousand times slower: it must never get there."""
    seen = []

    def watched(x, weight, *rest):
        seen.append((x, weight))
        return product(x, weight, *rest)

    product = reproducible._PRODUCT
    monkeypatch.setattr(reproducible, "_PRODUCT", watched)
    wide, weight = drawn(30, 24).requires_grad_(), drawn(16, 20, seed=1).requires_grad_()
    out = dense(wide[:, 3:11], weight[:, 5:13], slope=0.01)
    torch.testing.assert_close(out, plain(wide[:, 3:11], weight[:, 5:13], slope=0.01))
    out[:, ::2].sum().backward()
    assert len(seen) == 3
    assert all(value.is_contiguous() or value.t().is_contiguous() for pair in seen for value in pair)


@pytest.mark.parametrize("outputs, inputs", [(3, 20), (20, 3), (8, 8)])
@needs_onednn
def test_gradient_of_a_weight_whichever_side_is_longer(outputs, inputs):
    grad, x = drawn(50, outputs), drawn(50, inputs, seed=1)
    torch.testing.assert_close(weight_gradient(grad, x), grad.t() @ x, atol=2e-5, rtol=1e-5)


@pytest.mark.slow_repeats
@pytest.mark.parametrize("inputs, outputs", [(18, 256), (256, 256), (256, 2)])
@needs_onednn
def test_equal_bits_for_any_number_of_threads(inputs, outputs):
    if "AVX512" not in torch.backends.cpu.get_cpu_capability():
        pytest.skip("oneDNN keeps equal bits with AVX-512 only; optimisations have one thread for this reason")
    results = []
    given = layer(inputs, outputs, bias=True, part=False, rays=32, samples=32)
    for count in (1, 2, 3):
        with threads(count):
            results.append(with_gradients(dense, given, 0.01, drawn(32, 32, outputs, seed=4))[:3])
    assert all(torch.equal(a, b) for other in results[1:] for a, b in zip(results[0], other, strict=True))


def test_empty_input():
    assert dense(torch.zeros(0, 4, 3), drawn(5, 3)).shape == (0, 4, 5)
