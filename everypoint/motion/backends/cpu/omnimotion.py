"""OmniMotion's chain of couplings and its gradient as compiled loops.

:meth:`everypoint.motion.omnimotion.method.NvpBijection.couple` is the plain form. The backward pass computes the hidden
layers again, which is faster than storing them.
"""

import math
from collections.abc import Sequence
from typing import Any, NamedTuple, override

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor
from torch.autograd.function import once_differentiable

from everypoint.base.numerics.compiled import compiled, subroutine
from everypoint.base.numerics.vectors import LANES, WIDE_LANES, larger, load, load_wide, store
from everypoint.motion.backends.cpu.parts import PART, TILE, in_parts, part_count, stops_of
from everypoint.motion.backends.cpu.products import add_product
from everypoint.motion.layers.couplings import Pass
from everypoint.motion.omnimotion.method import LOG_SCALE_LIMIT, FrameParts, NvpBijection
from everypoint.motion.omnimotion.networks import SLOPE, Conditioner, Periodic

WAVES, SAVED = 6, 9  # saved per point and coupling: the start of the encoding, then three derivatives
WIDEST = 128  # hidden layer that the loops take; oneDNN is faster for wider ones


class Weights(NamedTuple):
    """The networks of B couplings, each with L + 1 hidden layers of width H. Matrices are [inputs, outputs]."""

    first: Any  # [B, encoding, H]
    middle: Any  # [B, L, H, H]
    biases: Any  # [B, L + T, H]: those of all hidden layers but the second, which follows with one per frame
    last: Any  # [B, 2, H], transposed
    last_bias: Any  # [B, 2]


class Route(NamedTuple):
    """The couplings that N points pass through, without their weights."""

    stops: np.ndarray  # int [S, 4]: the block, the axis that it changes, whether to invert it, its row of ``frames``
    frames: np.ndarray  # int [passes, N]
    slope: np.float32  # of the leaky rectifiers
    log_scale_limit: float
    shift_limit: float


@subroutine
def _bias_row(layer: int, layers: int, frame: int) -> int:
    return layers + frame if layer == 1 else max(layer - 1, 0)


@subroutine
def _encode(saved: np.ndarray, out: np.ndarray) -> None:
    """The periodic encoding [n, width] from its first ``WAVES`` columns, by doubling the angles."""
    for n in range(len(out)):
        for k in range(WAVES):
            out[n, k] = saved[n, k]
        for first in range(WAVES, out.shape[1], 4):
            for k in range(first, first + 2):
                sine, cosine = out[n, k - 4], out[n, k - 2]
                out[n, k], out[n, k + 2] = (sine + sine) * cosine, (cosine - sine) * (cosine + sine)


@subroutine
def _encode_back(grad: np.ndarray, encoded: np.ndarray, axis: int, of_points: np.ndarray) -> None:
    """Add to the gradient [n, 3] of the two coordinates besides ``axis`` what comes from that of their encoding."""
    for n in range(len(encoded)):
        for k in range(2):
            total, frequency = grad[n, k], np.float32(math.pi)
            for sine in range(2 + k, encoded.shape[1], 4):
                total += frequency * (grad[n, sine] * encoded[n, sine + 2] - grad[n, sine + 2] * encoded[n, sine])
                frequency += frequency
            of_points[n, k + (k >= axis)] += total


@subroutine
def _hidden_layers(
    weights: Weights, block: int, encoded: np.ndarray, frames: np.ndarray, slope: np.float32, hidden: np.ndarray
) -> None:
    """Write all hidden layers [L + 1, at least n, H] of an encoding [n, width]."""
    count, width, biases = len(encoded), hidden.shape[2], weights.biases[block]
    for layer in range(len(hidden)):
        out = hidden[layer][:count]
        for n in range(count):
            row = _bias_row(layer, len(hidden) - 1, frames[n])
            for k in range(0, width, WIDE_LANES):
                store(out, n * width + k, load_wide(biases, row * width + k))
        if layer:
            add_product(hidden[layer - 1][:count], weights.middle[block, layer - 1], out)
        else:
            add_product(encoded, weights.first[block], out)
        for k in range(0, out.size, LANES):
            store(out, k, larger(slope * load(out, k), load(out, k)))


@subroutine
def _save_waves(points: np.ndarray, axis: int, saved: np.ndarray) -> None:
    """Write the two coordinates besides ``axis``, and the sines and cosines of their lowest frequency."""
    for n in range(len(points)):
        for k in range(2):
            kept = np.float32(points[n, k + (k >= axis)])
            angle = np.float32(math.pi) * kept
            saved[n, k], saved[n, 2 + k], saved[n, 4 + k] = kept, np.sin(angle), np.cos(angle)


@subroutine
def _move(weights: Weights, route: Route, stop: int, hidden: np.ndarray, points: np.ndarray, saved: np.ndarray) -> None:
    """Apply the last layer's log scale and shift, and save the derivatives by both and by the coordinate."""
    block, axis, inverse, _ = route.stops[stop]
    last, limit = weights.last[block], route.shift_limit
    for n in range(len(points)):
        raw_scale, raw_shift = weights.last_bias[block, 0], weights.last_bias[block, 1]
        for k in range(hidden.shape[1]):
            raw_scale += hidden[n, k] * last[0, k]
            raw_shift += hidden[n, k] * last[1, k]
        log_scale = min(max(raw_scale, -route.log_scale_limit), route.log_scale_limit)
        inner = min(max(raw_shift, -limit), limit)
        beyond = 0.0 if inner == raw_shift else math.tanh((raw_shift - inner) / limit)
        scale, shift = math.exp(log_scale if inverse else -log_scale), inner + limit * beyond
        scaled = scale * (points[n, axis] if inverse else shift - points[n, axis])
        points[n, axis] = scaled + shift if inverse else -scaled
        saved[n, WAVES] = scaled if log_scale == raw_scale else 0.0
        saved[n, WAVES + 1], saved[n, WAVES + 2] = (1 - beyond * beyond) * (1.0 if inverse else -scale), scale


@compiled
def _forward(weights: Weights, route: Route, points: np.ndarray, saved: np.ndarray, begin: int, end: int) -> None:
    """Move the rows from ``begin`` to ``end`` of points [N, 3] in place, and fill theirs of ``saved`` [S, N, SAVED]."""
    encoded = np.empty((TILE, weights.first.shape[1]), np.float32)
    hidden = np.empty((weights.middle.shape[1] + 1, TILE, weights.first.shape[2]), np.float32)
    for stop in range(len(route.stops)):
        block, axis, _, row = route.stops[stop]
        for first in range(begin, end, TILE):
            some = points[first : min(first + TILE, end)]
            _save_waves(some, axis, saved[stop][first:])
            _encode(saved[stop][first:], encoded[: len(some)])
            _hidden_layers(weights, block, encoded[: len(some)], route.frames[row][first:], route.slope, hidden)
            _move(weights, route, stop, hidden[-1], some, saved[stop][first:])


@subroutine
def _move_back(
    last: np.ndarray,
    hidden: np.ndarray,
    saved: np.ndarray,
    axis: int,
    of_points: np.ndarray,
    of_last: np.ndarray,
    of_bias: np.ndarray,
    of_hidden: np.ndarray,
) -> None:
    """Add the last layer's gradients, write that of its input, and scale that of the changed coordinate."""
    for n in range(len(of_points)):
        grad = of_points[n, axis]
        of_scale, of_shift = grad * saved[n, WAVES], grad * saved[n, WAVES + 1]
        of_points[n, axis] = grad * saved[n, WAVES + 2]
        of_bias[0] += of_scale
        of_bias[1] += of_shift
        for k in range(hidden.shape[1]):
            of_hidden[n, k] = of_scale * last[0, k] + of_shift * last[1, k]
        for k in range(hidden.shape[1]):
            of_last[0, k] += of_scale * hidden[n, k]
        for k in range(hidden.shape[1]):
            of_last[1, k] += of_shift * hidden[n, k]


@subroutine
def _activate_back(
    grad: np.ndarray, hidden: np.ndarray, layer: int, frames: np.ndarray, slope: np.float32, of_biases: np.ndarray
) -> None:
    """Turn the gradient [n, H] of one of the ``hidden`` layers into that before its rectifier, and add its bias's."""
    out = hidden[layer]
    for n in range(len(grad)):
        row = _bias_row(layer, len(hidden) - 1, frames[n])
        for k in range(grad.shape[1]):
            grad[n, k] *= np.float32(1) if out[n, k] > 0 else slope
        for k in range(grad.shape[1]):
            of_biases[row, k] += grad[n, k]


@compiled
def _backward(
    weights: Weights,
    transposed: tuple[np.ndarray, np.ndarray],
    route: Route,
    saved: np.ndarray,
    of_points: np.ndarray,
    into: Weights,
    begin: int,
    end: int,
) -> None:
    """Turn these rows of the gradient [N, 3] of the moved points into that of the given ones.

    ``into`` has the gradients of the weights for each part of the points. ``transposed`` are the first two weights.
    """
    encodings = np.empty((TILE, weights.first.shape[1]), np.float32)
    hidden = np.empty((weights.middle.shape[1] + 1, TILE, weights.first.shape[2]), np.float32)
    of_hidden, of_encoded = np.empty_like(hidden), np.empty((TILE, transposed[0].shape[2]), np.float32)
    for stop in range(len(route.stops) - 1, -1, -1):
        block, axis, _, row = route.stops[stop]
        for first in range(begin, end, TILE):
            some, own = of_points[first : min(first + TILE, end)], (first // PART, block)
            count, frames, kept = len(some), route.frames[row][first:], saved[stop][first:]
            encoded, last = encodings[:count], weights.last[block]
            _encode(kept, encoded)
            _hidden_layers(weights, block, encoded, frames, route.slope, hidden)
            _move_back(last, hidden[-1], kept, axis, some, into.last[own], into.last_bias[own], of_hidden[-1])
            for layer in range(len(hidden) - 1, -1, -1):
                grad = of_hidden[layer][:count]
                _activate_back(grad, hidden, layer, frames, route.slope, into.biases[own])
                if layer:
                    add_product(hidden[layer - 1][:count].T, grad, into.middle[own][layer - 1])
                    of_hidden[layer - 1].fill(0)
                    add_product(grad, transposed[1][block, layer - 1], of_hidden[layer - 1])
                else:
                    add_product(encoded.T, grad, into.first[own])
                    of_encoded.fill(0)
                    add_product(grad, transposed[0][block], of_encoded)
            _encode_back(of_encoded, encoded, axis, some)


def suits(chain: NvpBijection) -> bool:
    """Whether the couplings are narrow, and have no network or encoding of a plug-in."""
    block = chain.conditioners[0]
    return type(block) is Conditioner and type(block.encode) is Periodic and block.last.in_features <= WIDEST


def through(chain: NvpBijection, points: Tensor, passes: Sequence[Pass], parts: FrameParts) -> Tensor:
    """Points [R, K, 3] after some passes through all couplings."""
    frames = np.stack([frame.numpy().repeat(points.shape[1]) for frame, _ in passes])
    route = Route(stops_of(chain.axes, passes), frames, np.float32(SLOPE), LOG_SCALE_LIMIT, chain.shift_limit)
    each = map(_weights, chain.conditioners, parts.blocks)
    weights = padded(Weights(*map(torch.stack, zip(*each, strict=True))))
    return Couplings.apply(points.flatten(0, 1), route, *weights).view_as(points)


def _weights(block: Any, parts: Tensor) -> Weights:
    """One coupling's weights as the loops need them. ``parts`` [T, hidden] are the second layer's biases by frame."""
    middle = torch.stack([block.first.weight[:, block.code_features :], *(layer.weight for layer in block.middle)])
    biases = torch.stack([block.point.bias, *(layer.bias for layer in block.middle)])
    return Weights(block.point.weight.T, middle.mT, torch.cat([biases, parts]), block.last.weight, block.last.bias)


def padded(weights: Weights) -> Weights:
    """The same networks as tensors, with zeros that fill the last vector of each hidden layer."""
    if not (more := -weights.first.shape[2] % WIDE_LANES):
        return weights
    first, biases, last = (F.pad(tensor, (0, more)) for tensor in (weights.first, weights.biases, weights.last))
    return Weights(first, F.pad(weights.middle, (0, more, 0, more)), biases, last, weights.last_bias)


def _transposed(matrices: np.ndarray) -> np.ndarray:
    """Matrices [..., n, m] from [..., m, n], with columns of zeros that fill the last vector."""
    *shape, rows, columns = matrices.shape
    found = np.zeros((*shape, columns, rows + -rows % WIDE_LANES), np.float32)
    found[..., :rows] = matrices.swapaxes(-1, -2)
    return found


class Couplings(torch.autograd.Function):
    """Points float64 [N, 3] after all stops of a route. ``weights`` are the result of :func:`padded`."""

    @staticmethod
    @override
    def forward(ctx: Any, points: Tensor, route: Route, *weights: Tensor) -> Tensor:
        """Move the points."""
        arrays = Weights(*(tensor.detach().contiguous().numpy() for tensor in weights))
        moved, saved = points.numpy().copy(), np.empty((len(route.stops), len(points), SAVED), np.float32)
        in_parts(_forward, len(points), arrays, route, moved, saved)
        ctx.given = arrays, route, saved
        return torch.from_numpy(moved)

    @staticmethod
    @once_differentiable
    @override
    def backward(ctx: Any, grad: Tensor) -> tuple[Tensor | None, ...]:
        """Gradients of the points and of the weights. They need no more than single precision."""
        weights, route, saved = ctx.given
        of_points = grad.numpy().astype(np.float32, "C")
        into = Weights(*(np.zeros((part_count(len(grad)), *array.shape), np.float32) for array in weights))
        transposed = _transposed(weights.first), _transposed(weights.middle)
        in_parts(_backward, len(grad), weights, transposed, route, saved, of_points, into)
        return torch.from_numpy(of_points).to(grad.dtype), None, *(torch.from_numpy(of.sum(0)) for of in into)
