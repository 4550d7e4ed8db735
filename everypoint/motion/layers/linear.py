"""Linear layers with rectifiers, fast on a CPU.

In float32 on a CPU, matrix products use oneDNN, which is up to twice as fast as torch's default library. Its results
are as precise, and were equal bit for bit for every number of threads. On CUDA and in float64, layers are plain torch.
:func:`plain` is the reference for tests.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import NamedTuple

import torch
import torch.nn.functional as F
from torch import Tensor, nn
from torch.autograd.function import once_differentiable

from everypoint.base.numerics.reproducible import fast, product
from everypoint.motion.layers.operations import operation

ROWS_AT_ONCE = 2048  # rows of a hidden layer that fit a processor's cache: 2 MiB with 256 columns


class Layer(NamedTuple):
    """The parameters of a linear layer."""

    weight: Tensor  # [outputs, inputs]
    bias: Tensor | None  # [outputs]


@operation
def perceptron(x: Tensor, layers: Sequence[Layer], slope: float, part: Tensor | None = None) -> Tensor:
    """Linear layers with leaky rectifiers between them, applied to ``x`` [..., inputs].

    One layer may have no bias. It gets ``part`` [R, outputs] instead, which all samples of rays [R, K, inputs] share.
    """
    for number, (weight, bias) in enumerate(layers, 1):
        x = dense(x, weight, bias, part if bias is None else None, slope if number < len(layers) else None)
    return x


@operation
def hidden_layer(x: Tensor, weight: Tensor, bias: Tensor) -> Tensor:
    """A linear layer without a rectifier, whose result needs no more than 8 significant bits."""
    return dense(x, weight, bias)


def dense(
    x: Tensor, weight: Tensor, bias: Tensor | None = None, part: Tensor | None = None, slope: float | None = None
) -> Tensor:
    """Linear layer with an optional leaky rectifier.

    Args:
        x: [..., inputs]; with ``part`` [R, K, inputs].
        weight: [outputs, inputs].
        bias: [outputs].
        part: [R, outputs], added to all K rows of each ray.
        slope: of the rectifier for negative values (0: ReLU); None: no rectifier.
    """
    if not fast(x):
        return plain(x, weight, bias, part, slope)
    return _Dense.apply(x.reshape(-1, x.shape[-1]), weight, bias, part, slope).view(*x.shape[:-1], -1)


def plain(
    x: Tensor, weight: Tensor, bias: Tensor | None = None, part: Tensor | None = None, slope: float | None = None
) -> Tensor:
    """:func:`dense` in plain torch."""
    out = F.linear(x, weight, bias)
    if part is not None:
        out = out.add_(part[:, None])  # in place, as the rectifier: the backward pass keeps one tensor per layer
    return out if slope is None else F.leaky_relu_(out, slope)


def weight_gradient(grad: Tensor, x: Tensor) -> Tensor:
    """grad^T x [outputs, inputs] of rows [M, outputs] and [M, inputs]; oneDNN is faster with the shorter side first."""
    if not fast(grad):
        return grad.t() @ x
    if grad.shape[1] <= x.shape[1]:
        return product(grad.t(), x.t())
    return product(x.t(), grad.t()).t()


def by_rays(network: Callable[..., Tensor], *values: Tensor) -> Tensor:
    """Apply ``network`` to values [R, K, ...] (the first) and [R, ...].

    On a CPU it gets only as many rays at once as fit the cache with their hidden layers. Its result for one ray must
    not depend on other rays.
    """
    rays, samples = values[0].shape[:2]
    at_once = max(ROWS_AT_ONCE // max(samples, 1), 1)
    if rays <= at_once or values[0].device.type != "cpu":
        return network(*values)
    pieces = zip(*(value.split(at_once) for value in values), strict=True)
    return torch.cat([network(*piece) for piece in pieces])


class _Dense(torch.autograd.Function):
    """:func:`dense` of rows [M, inputs]."""

    @staticmethod
    def forward(
        ctx: torch.autograd.function.FunctionCtx,
        x: Tensor,
        weight: Tensor,
        bias: Tensor | None,
        part: Tensor | None,
        slope: float | None,
    ) -> Tensor:
        x, weight = x.contiguous(), weight.contiguous()  # oneDNN is a thousand times slower for slices of columns
        out = product(x, weight, bias)
        if part is not None:
            out.view(len(part), -1, out.shape[1]).add_(part[:, None])
        if slope is not None:
            F.leaky_relu_(out, slope)
        ctx.slope, ctx.rays = slope, None if part is None else len(part)
        ctx.save_for_backward(x, weight, None if slope is None else out)
        return out

    @staticmethod
    @once_differentiable
    def backward(ctx: torch.autograd.function.FunctionCtx, grad: Tensor) -> tuple[Tensor | None, ...]:
        x, weight, out = ctx.saved_tensors
        needs_x, needs_weight, needs_bias, needs_part, _ = ctx.needs_input_grad
        if out is not None:  # a leaky rectifier keeps the sign
            grad = torch.ops.aten.leaky_relu_backward(grad, out, ctx.slope, True)
        grad = grad.contiguous()
        return (
            product(grad, weight.t()) if needs_x else None,
            weight_gradient(grad, x) if needs_weight else None,
            grad.sum(0) if needs_bias else None,
            grad.view(ctx.rays, -1, grad.shape[1]).sum(1) if needs_part else None,
            None,
        )


class DrawnLinear(nn.Linear):
    """A linear layer with torch's default initial values for ``fan_in`` inputs, drawn only from ``generator``."""

    def __init__(
        self, inputs: int, outputs: int, generator: torch.Generator, *, fan_in: int | None = None, bias: bool = True
    ) -> None:
        super().__init__(inputs, outputs, bias)
        bound = (fan_in or inputs) ** -0.5
        with torch.no_grad():
            for parameter in self.parameters():
                parameter.uniform_(-bound, bound, generator=generator)

    @property
    def layer(self) -> Layer:
        """Its parameters, for :func:`perceptron`."""
        return Layer(self.weight, self.bias)

    def reset_parameters(self) -> None:
        """Does nothing, because torch's own draws would change its global generator."""
