"""The 16-bit forms of the operations in :mod:`everypoint.motion.layers` that make up the hidden layers."""

import contextlib
from collections.abc import Iterator, Sequence
from typing import Any, override

import torch
import torch.nn.functional as F
from torch import Tensor
from torch.autograd.function import once_differentiable

from everypoint.motion.backends.compiling import run_compiled, run_compiled_in_training
from everypoint.motion.layers import gabor, linear
from everypoint.motion.layers.linear import Layer

ACTIVATION = torch.float16  # its 11 bits are those of TF32; a coupling's result is a coordinate
GRADIENT = torch.bfloat16  # its range is that of float32, so the loss needs no scaling
FIELD = torch.bfloat16  # the field gives colours and opacities, but no coordinates


@contextlib.contextmanager
def float32_sums() -> Iterator[None]:
    """Within the block, cuBLAS adds up 16-bit products in float32. A weight's gradient is a sum over all samples.

    By default it may round partial sums to 16 bits; see "Numerical accuracy" in torch's notes.
    """
    products = torch.backends.cuda.matmul
    with contextlib.ExitStack() as restoring:
        for switch in ("allow_fp16_reduced_precision_reduction", "allow_bf16_reduced_precision_reduction"):
            if getattr(products, switch):
                restoring.callback(setattr, products, switch, True)
                setattr(products, switch, False)
        yield


def hidden_layer(x: Tensor, weight: Tensor, bias: Tensor) -> Tensor:
    """A linear layer of the field."""
    return F.linear(x.to(FIELD), weight.to(FIELD), bias.to(FIELD))


def gabor_filter(x: Tensor, filters: gabor.Gabor, gain: Tensor | None = None) -> Tensor:
    """The field's filters in float32. Only their result is rounded."""
    return run_compiled_in_training(_rounded_filter, x, filters, gain)


def _rounded_filter(x: Tensor, filters: gabor.Gabor, gain: Tensor | None) -> Tensor:
    return gabor.gabor_filter(x, filters, gain).to(FIELD)


def perceptron(x: Tensor, layers: Sequence[Layer], slope: float, part: Tensor | None = None) -> Tensor:
    """A perceptron with float16 activations and bfloat16 gradients. Its last layer computes in float32."""
    weights = [layer.weight for layer in layers]
    biases = [part if layer.bias is None else layer.bias for layer in layers]
    rays = x.flatten(0, -2)[:, None] if part is None else x
    return _Perceptron.apply(rays, slope, *weights, *biases).reshape(*x.shape[:-1], -1)


class _Perceptron(torch.autograd.Function):
    """The perceptron of rays [R, K, inputs]. A bias is [outputs], or [R, outputs] if each ray has its own.

    It has its own backward pass because autograd would give each gradient the type of its activation.
    """

    @staticmethod
    @override
    def forward(ctx: Any, x: Tensor, slope: float, *parameters: Tensor) -> Tensor:
        count, inputs = len(parameters) // 2, []
        weights, biases = parameters[:count], parameters[count:]
        for number, (weight, bias) in enumerate(zip(weights, biases, strict=True), 1):
            inputs.append(x)
            dtype = ACTIVATION if number < count else torch.float32
            shared, per_ray = (bias.to(dtype), None) if bias.ndim == 1 else (None, bias)
            x = linear.dense(x.to(dtype), weight.to(dtype), shared, per_ray, slope if number < count else None)
        ctx.save_for_backward(*inputs, *weights)
        ctx.slope, ctx.is_per_ray = slope, [bias.ndim == 2 for bias in biases]
        return x

    @staticmethod
    @once_differentiable
    @override
    def backward(ctx: Any, grad: Tensor) -> tuple[Tensor | None, ...]:
        count, saved = len(ctx.is_per_ray), [tensor.detach() for tensor in ctx.saved_tensors]
        grad_weights, grad_biases = list[Tensor](), list[Tensor]()
        grad = grad.to(GRADIENT)
        for number in reversed(range(count)):
            x, weight = saved[number], saved[count + number]
            grad_biases.insert(0, grad.sum(1 if ctx.is_per_ray[number] else (0, 1), dtype=torch.float32))
            grad_x = grad @ weight.to(GRADIENT)
            grad_x, x = run_compiled(_through_rectifier, grad_x, x, ctx.slope) if number else (grad_x, x.to(GRADIENT))
            grad_weights.insert(0, grad.flatten(0, 1).T @ x.flatten(0, 1))
            grad = grad_x
        return grad, None, *grad_weights, *grad_biases


def _through_rectifier(grad: Tensor, activation: Tensor, slope: float) -> tuple[Tensor, Tensor]:
    """The gradient before a leaky rectifier, and its activation in the same type. Compiled, they take one pass."""
    return torch.where(activation > 0, grad, grad * slope), activation.to(grad.dtype)
