"""The chain of Real-NVP couplings and its gradient for small batches on a CPU: matrix products, and compiled loops.

:meth:`everypoint.motion.omnimotion.bijection.NvpBijection.couple` is the plain form. For a thousand points, its many
small operators take longer than its products.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import Any

import numpy as np
import torch
from torch import Tensor

from everypoint.base.numerics.compiled import compiled
from everypoint.base.numerics.reproducible import product
from everypoint.motion.layers.linear import weight_gradient


@compiled
def _encode(kept: np.ndarray, sines: np.ndarray, cosines: np.ndarray, out: np.ndarray) -> None:
    """The periodic encoding [width, N] of two coordinates [2, N], from the waves of its lowest frequency."""
    for row in range(len(out)):
        k, below = row % 2, (row - 2) // 4 * 4 - 2 + row % 2
        given = kept[k] if row < 2 else sines[k] if row < 4 else cosines[k]
        for n in range(len(given)):
            if row < 6:
                out[row, n] = given[n]
            else:
                sine, cosine = out[below, n], out[below + 2, n]
                out[row, n] = (sine + sine) * cosine if row % 4 >= 2 else (cosine - sine) * (cosine + sine)


@compiled
def _encode_back(grad: np.ndarray, encoded: np.ndarray, axis: int, of_points: np.ndarray) -> None:
    """Add to the gradient [3, N] of the two coordinates besides ``axis`` what comes from that of their encoding."""
    for k in range(2):
        out, frequency = of_points[k + (k >= axis)], math.pi
        for n in range(len(out)):
            out[n] += grad[n, k]
        for row in range(2 + k, len(encoded), 4):
            for n in range(len(out)):
                out[n] += frequency * (grad[n, row] * encoded[row + 2, n] - grad[n, row + 2] * encoded[row, n])
            frequency *= 2


@compiled
def _activate(x: np.ndarray, bias: np.ndarray, frames: np.ndarray, slope: float) -> None:
    """Add the bias, of which there is one or one per frame, and apply a leaky rectifier, in place."""
    for n in range(len(x)):
        t = frames[n] if len(bias) > 1 else 0
        for k in range(x.shape[1]):
            value = x[n, k] + bias[t, k]
            x[n, k] = value if value > 0 else slope * value


@compiled
def _activate_back(grad: np.ndarray, x: np.ndarray, of_bias: np.ndarray, frames: np.ndarray, slope: float) -> None:
    for n in range(len(x)):
        t = frames[n] if len(of_bias) > 1 else 0
        for k in range(x.shape[1]):
            value = grad[n, k] * (np.float32(1) if x[n, k] > 0 else slope)
            grad[n, k] = value
            of_bias[t, k] += value


@compiled
def _move(values: np.ndarray, raw: np.ndarray, inverse: bool, limits: tuple[float, float], slopes: np.ndarray) -> None:
    """Apply log scales and shifts [N, 2] in place. ``slopes`` [N, 3] get the derivatives by both and by the value."""
    for n in range(len(values)):
        log_scale, inner = min(max(raw[n, 0], -limits[0]), limits[0]), min(max(raw[n, 1], -limits[1]), limits[1])
        beyond = 0.0 if inner == raw[n, 1] else math.tanh((raw[n, 1] - inner) / limits[1])
        scale, shift = math.exp(log_scale if inverse else -log_scale), inner + limits[1] * beyond
        scaled = scale * (values[n] if inverse else shift - values[n])
        values[n] = scaled + shift if inverse else -scaled
        slopes[n, 0] = scaled if log_scale == raw[n, 0] else 0.0
        slopes[n, 1], slopes[n, 2] = (1 - beyond * beyond) * (1.0 if inverse else -scale), scale


class Couplings(torch.autograd.Function):
    """Points float64 [3, N] of frames [N] after couplings, or after their inverses.

    ``route`` has their axes in the order of use, whether to invert, the rectifiers' slope, and the limits of log scale
    and shift. ``layers`` are the weight and bias of each layer of each coupling; a bias may have one row per frame.
    """

    @staticmethod
    def forward(ctx: Any, points: Tensor, frames: Tensor, route: Sequence[Any], *layers: Tensor) -> Tensor:
        """Move the points."""
        axes, inverse, slope, limits = route
        moved, each = points.numpy().copy(), len(layers) // len(axes)
        ctx.activation, ctx.stops = (frames.contiguous().numpy(), np.float32(slope)), []
        for stop, axis in enumerate(axes):
            own = layers[stop * each : (stop + 1) * each]
            weights, biases = [weight.contiguous() for weight in own[::2]], own[1::2]
            kept = moved[[k for k in range(3) if k != axis]].astype(np.float32)
            encoded, slopes = torch.empty(weights[0].shape[1], len(frames)), np.empty((len(frames), 3))
            _encode(kept, np.sin(math.pi * kept), np.cos(math.pi * kept), encoded.numpy())
            inputs = [encoded.T]
            for weight, bias in zip(weights[:-1], biases, strict=False):
                inputs.append(product(inputs[-1], weight))
                _activate(inputs[-1].numpy(), np.atleast_2d(bias.detach().numpy()), *ctx.activation)
            _move(moved[axis], product(inputs[-1], weights[-1], biases[-1]).numpy(), inverse, limits, slopes)
            ctx.stops.append((axis, weights, biases, inputs, slopes))
        return torch.from_numpy(moved)

    @staticmethod
    def backward(ctx: Any, *grads: Tensor) -> tuple[Tensor | None, ...]:
        """Gradients of the points and of the layers."""
        of_points, found = grads[0].numpy().copy(), []
        while ctx.stops:
            axis, weights, biases, inputs, slopes = ctx.stops.pop()
            grad = torch.from_numpy((slopes.T[:2] * of_points[axis]).astype(np.float32, "C")).T
            of_points[axis] *= slopes[:, 2]
            found.append(grad.sum(0))
            for k in reversed(range(len(weights))):
                found.append(weight_gradient(grad, inputs[k]))
                grad = product(grad, weights[k].T)
                if k:
                    found.append(torch.zeros_like(biases[k - 1]))
                    _activate_back(grad.numpy(), inputs[k].numpy(), np.atleast_2d(found[-1].numpy()), *ctx.activation)
            _encode_back(grad.numpy(), inputs[0].numpy().T, axis, of_points)
        return torch.from_numpy(of_points), None, None, *reversed(found)
