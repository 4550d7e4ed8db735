"""CaDeX++'s couplings: one kernel forwards, and backwards one for the network and one for the table.

:meth:`everypoint.motion.cadex.method.CadexBijection.couple` is the plain form.
"""

from collections.abc import Sequence
from typing import Any

import torch
import triton
import triton.language as tl
from torch import Tensor

from everypoint.motion.backends.kernels import planes
from everypoint.motion.backends.kernels.chain import Stop, Tiles, carry, launch, rows_of
from everypoint.motion.backends.kernels.functions import gated, narrowed
from everypoint.motion.backends.kernels.monotone import COLUMNS, PARAMETERS, moved, moved_backward
from everypoint.motion.backends.kernels.perceptron import ACTIVATION, GRADIENT, Packing, tile_side
from everypoint.motion.backends.kernels.planes import looked_up, on_plane
from everypoint.motion.cadex import method
from everypoint.motion.cadex.method import CadexBijection, Parts
from everypoint.motion.layers.couplings import Pass

SLOPE = tl.constexpr(method.SLOPE)
WIDEST = 64  # first hidden layer whose tiles fit the registers
WEIGHTS_PER_BLOCK = 5  # the table, and the weight and bias of two layers
FORWARD = Tiles(64, 1, 4, 1)
BACKWARD = Tiles(64, 6, 4, 2)


def suits(chain: CadexBijection) -> bool:
    """Whether the networks have two hidden layers that fit the tiles."""
    middle = chain.conditioners[0].middle
    return middle is not None and middle.in_features <= WIDEST


def through(chain: CadexBijection, points: Tensor, passes: Sequence[Pass], parts: Parts, _: Packing) -> Tensor:
    """Points [N, 3] after some passes through all couplings."""
    return carry(_Couplings(chain, passes, parts), chain, points, passes)


class _Couplings:
    """The weights of all blocks, and the frames of each pass."""

    def __init__(self, chain: CadexBijection, passes: Sequence[Pass], parts: Parts) -> None:
        weights: list[Any] = [tensor for table, (middle, last) in parts for tensor in (table, *middle, *last)]
        self.weights: Sequence[Tensor] = [tensor.contiguous() for tensor in weights]
        self._frames = [frame.contiguous() for frame, _ in passes]
        self._plane_sizes = tuple(chain.resolutions)
        middle, width = parts[0].layers[0].weight.shape
        self._tile_width = tile_side(width)
        self._constants = chain.guard, width, middle, tile_side(middle)

    def forward(self, stop: Stop, value: Tensor, kept: Sequence[Tensor]) -> tuple[Tensor, Sequence[Tensor]]:
        """The moved coordinate; and the first hidden layer with all three old coordinates."""
        table, *layers = _of_block(self.weights, stop)
        hidden, out = value.new_empty(len(value), self._tile_width, dtype=ACTIVATION), torch.empty_like(value)
        look_up = table, *kept, self._frames[stop.pass_number], self._plane_sizes
        launch(_coupling_kernel, FORWARD, hidden, *look_up, *layers, value, out, int(stop.inverse), *self._constants)
        return out, [hidden, value, *kept]

    def backward(
        self, stop: Stop, saved: Sequence[Tensor], grad: Tensor, grad_kept: Sequence[Tensor], into: Sequence[Tensor]
    ) -> Tensor:
        """See :class:`everypoint.motion.backends.kernels.chain.Couplings`."""
        hidden, value, *kept = saved
        table, *layers = _of_block(self.weights, stop)
        grad_table, *grad_layers = _of_block(into, stop)
        grad_value, grad_hidden = torch.empty_like(grad), torch.empty_like(hidden, dtype=GRADIENT)
        gradients = grad, grad_value, grad_hidden, *grad_layers
        constants = int(stop.inverse), *self._constants
        launch(_coupling_backward_kernel, BACKWARD, hidden, *layers, value, *gradients, *constants)
        frames = self._frames[stop.pass_number]
        planes.backward(grad_hidden, table, kept, frames, self._plane_sizes, grad_table, grad_kept)
        return grad_value


def _of_block(weights: Sequence[Tensor], stop: Stop) -> Sequence[Tensor]:
    return weights[stop.block * WEIGHTS_PER_BLOCK : (stop.block + 1) * WEIGHTS_PER_BLOCK]


@triton.jit
def _transposed_tile(
    INPUTS: tl.constexpr, OUTPUTS: tl.constexpr, TILE_INPUTS: tl.constexpr, TILE_OUTPUTS: tl.constexpr
) -> tuple[tl.tensor, tl.tensor]:
    """The offsets of a weight's tile [inputs, outputs], and which of them exist."""
    source, target = tl.arange(0, TILE_INPUTS)[:, None], tl.arange(0, TILE_OUTPUTS)[None, :]
    return target * INPUTS + source, (source < INPUTS) & (target < OUTPUTS)


@triton.jit
def _layer(x: tl.tensor, matrix: tl.tensor, bias: tl.tensor, OUTPUTS: tl.constexpr) -> tl.tensor:
    """A linear layer with the transposed tile of its weight, multiplied in float16."""
    target = tl.arange(0, matrix.shape[1])[None, :]
    return tl.dot(narrowed(x, tl.float16), matrix.to(tl.float16)) + tl.load(bias + target, target < OUTPUTS, other=0.0)


@triton.jit
def _add_bias_gradient(grad_bias: tl.tensor, sums: tl.tensor, OUTPUTS: tl.constexpr) -> None:
    target = tl.arange(0, sums.shape[1])
    tl.atomic_add(grad_bias + target, tl.sum(sums, 0), target < OUTPUTS, sem="relaxed")


@triton.jit(do_not_specialize=["inverse"])
def _coupling_kernel(
    hidden: tl.tensor,
    table: tl.tensor,
    kept_a: tl.tensor,
    kept_b: tl.tensor,
    frames: tl.tensor,
    SIZES: tl.constexpr,
    middle_weight: tl.tensor,
    middle_bias: tl.tensor,
    last_weight: tl.tensor,
    last_bias: tl.tensor,
    value: tl.tensor,
    out: tl.tensor,
    inverse: tl.tensor,
    GUARD: tl.constexpr,
    WIDTH: tl.constexpr,
    MIDDLE: tl.constexpr,
    TILE_MIDDLE: tl.constexpr,
    points: tl.tensor,
    TILE_WIDTH: tl.constexpr,
    ROWS: tl.constexpr,
    TURNS: tl.constexpr,
    STAGES: tl.constexpr,
) -> None:
    """Write the first hidden layer and the moved coordinate."""
    in_middle, has_middle = _transposed_tile(WIDTH, MIDDLE, TILE_WIDTH, TILE_MIDDLE)
    in_last, has_last = _transposed_tile(MIDDLE, PARAMETERS, TILE_MIDDLE, COLUMNS)
    middle_matrix = tl.load(middle_weight + in_middle, has_middle, other=0.0)
    last_matrix = tl.load(last_weight + in_last, has_last, other=0.0)
    for turn in tl.range(TURNS, num_stages=STAGES):
        row = rows_of(turn, ROWS, TURNS)
        exists = row < points
        a, b = on_plane(kept_a + row, exists), on_plane(kept_b + row, exists)
        total = looked_up(table, a, b, tl.load(frames + row, exists, other=0), SIZES, WIDTH, TILE_WIDTH)
        first = narrowed(gated(total, total, SLOPE), tl.float16)
        tl.store(hidden + row[:, None] * TILE_WIDTH + tl.arange(0, TILE_WIDTH)[None, :], first, exists[:, None])
        second = _layer(first, middle_matrix, middle_bias, MIDDLE)
        raw = _layer(gated(second, second, SLOPE), last_matrix, last_bias, PARAMETERS)
        tl.store(out + row, moved(tl.load(value + row, exists, other=0.0), raw, inverse, GUARD), exists)


@triton.jit(do_not_specialize=["inverse"])
def _coupling_backward_kernel(
    hidden: tl.tensor,
    middle_weight: tl.tensor,
    middle_bias: tl.tensor,
    last_weight: tl.tensor,
    last_bias: tl.tensor,
    value: tl.tensor,
    grad_moved: tl.tensor,
    grad_value: tl.tensor,
    grad_hidden: tl.tensor,
    grad_middle_weight: tl.tensor,
    grad_middle_bias: tl.tensor,
    grad_last_weight: tl.tensor,
    grad_last_bias: tl.tensor,
    inverse: tl.tensor,
    GUARD: tl.constexpr,
    WIDTH: tl.constexpr,
    MIDDLE: tl.constexpr,
    TILE_MIDDLE: tl.constexpr,
    points: tl.tensor,
    TILE_WIDTH: tl.constexpr,
    ROWS: tl.constexpr,
    TURNS: tl.constexpr,
    STAGES: tl.constexpr,
) -> None:
    """Write the gradients of the old coordinate and of the table's sum, and add those of the layers."""
    in_middle, has_middle = _transposed_tile(WIDTH, MIDDLE, TILE_WIDTH, TILE_MIDDLE)
    in_last, has_last = _transposed_tile(MIDDLE, PARAMETERS, TILE_MIDDLE, COLUMNS)
    middle_matrix = tl.load(middle_weight + in_middle, has_middle, other=0.0)
    last_matrix = tl.load(last_weight + in_last, has_last, other=0.0)
    middle_sums, last_sums = tl.zeros_like(middle_matrix), tl.zeros_like(last_matrix)
    middle_bias_sums, last_bias_sums = tl.zeros((ROWS, TILE_MIDDLE), tl.float32), tl.zeros((ROWS, COLUMNS), tl.float32)
    for turn in tl.range(TURNS, num_stages=STAGES):
        row = rows_of(turn, ROWS, TURNS)
        at, exists = row[:, None] * TILE_WIDTH + tl.arange(0, TILE_WIDTH)[None, :], row < points
        first = tl.load(hidden + at, exists[:, None], other=0.0)
        second = _layer(first, middle_matrix, middle_bias, MIDDLE)
        second = gated(second, second, SLOPE)
        raw = _layer(second, last_matrix, last_bias, PARAMETERS)

        old, grad = tl.load(value + row, exists, other=0.0), tl.load(grad_moved + row, exists, other=0.0)
        grad_old, grad_raw = moved_backward(old.to(tl.float32), raw, grad, inverse, GUARD)
        grad_second = gated(tl.dot(grad_raw.to(tl.bfloat16), last_matrix.to(tl.bfloat16).T), second, SLOPE)
        grad_first = gated(tl.dot(grad_second.to(tl.bfloat16), middle_matrix.to(tl.bfloat16).T), first, SLOPE)
        tl.store(grad_value + row, grad_old, exists)
        tl.store(grad_hidden + at, grad_first, exists[:, None])
        last_sums = tl.dot(second.to(tl.bfloat16).T, grad_raw.to(tl.bfloat16), last_sums)
        middle_sums = tl.dot(first.to(tl.bfloat16).T, grad_second.to(tl.bfloat16), middle_sums)
        last_bias_sums += grad_raw
        middle_bias_sums += grad_second
    tl.atomic_add(grad_middle_weight + in_middle, middle_sums, has_middle, sem="relaxed")
    tl.atomic_add(grad_last_weight + in_last, last_sums, has_last, sem="relaxed")
    _add_bias_gradient(grad_middle_bias, middle_bias_sums, MIDDLE)
    _add_bias_gradient(grad_last_bias, last_bias_sums, PARAMETERS)
