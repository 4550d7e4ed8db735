"""The CPU's forms of the layers: products by oneDNN, and passes over as many points as fit the processor's cache.

oneDNN is up to twice as fast as torch's default library. Its results are as precise, and were equal bit for bit for
every number of threads.
"""

from collections.abc import Sequence
from typing import Any, override

import torch
import torch.nn.functional as F
from torch import Tensor
from torch.autograd.function import once_differentiable

from everypoint.base.numerics.reproducible import fast, one_thread, product
from everypoint.motion.layers import linear
from everypoint.motion.layers.linear import Layer
from everypoint.motion.layers.operations import plain
from everypoint.motion.omnimotion.networks import GaborNet

ROWS_AT_ONCE = 2048  # rows of a hidden layer that fit a processor's cache: 2 MiB with 256 columns


def dense(
    x: Tensor, weight: Tensor, bias: Tensor | None = None, part: Tensor | None = None, slope: float | None = None
) -> Tensor:
    """A linear layer, by oneDNN in float32 on an x86 processor."""
    if not fast(x):
        return plain(linear.dense)(x, weight, bias, part, slope)
    return _Dense.apply(x.reshape(-1, x.shape[-1]), weight, bias, part, slope).view(*x.shape[:-1], -1)


def perceptron(x: Tensor, layers: Sequence[Layer], slope: float, part: Tensor | None = None) -> Tensor:
    """A perceptron. With ``part``, which is one bias per ray, it takes a few rays at a time."""
    if part is None:
        return plain(linear.perceptron)(x, layers, slope)
    rays = max(ROWS_AT_ONCE // x.shape[1], 1)
    pieces = zip(x.split(rays), part.split(rays), strict=True)
    return torch.cat([plain(linear.perceptron)(points, layers, slope, own) for points, own in pieces])


def gabor_net(net: GaborNet, x: Tensor) -> Tensor:
    """A GaborNet, for a few points at a time."""
    pieces = x.reshape(-1, x.shape[-1]).split(ROWS_AT_ONCE)
    return torch.cat([plain(GaborNet.forward)(net, points) for points in pieces]).unflatten(0, x.shape[:-1])


def weight_gradient(grad: Tensor, x: Tensor) -> Tensor:
    """grad^T x [outputs, inputs] of rows [M, outputs] and [M, inputs]; oneDNN is faster with the shorter side first."""
    if not fast(grad):
        return grad.t() @ x
    with one_thread(grad):  # on some processors, oneDNN would split the long sum over the rows among the threads
        if grad.shape[1] <= x.shape[1]:
            return product(grad.t(), x.t())
        return product(x.t(), grad.t()).t()


class _Dense(torch.autograd.Function):
    """:func:`dense` of rows [M, inputs]."""

    @staticmethod
    @override
    def forward(
        ctx: Any,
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
    @override
    def backward(ctx: Any, grad: Tensor) -> tuple[Tensor | None, ...]:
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
