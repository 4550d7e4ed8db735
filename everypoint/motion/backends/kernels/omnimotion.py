"""OmniMotion's couplings. The first layer's kernels also encode the point, and the last layer's also move it.

:meth:`everypoint.motion.omnimotion.method.NvpBijection.couple` is the plain form.
"""

import math
from collections.abc import Sequence

import torch
import triton
import triton.language as tl
from torch import Tensor

from everypoint.motion.backends.kernels.chain import Stop, Tiles, carry, launch, rows_of
from everypoint.motion.backends.kernels.functions import clamped, gated, narrowed, sine_and_cosine, tanh
from everypoint.motion.backends.kernels.perceptron import (
    ACTIVATION,
    GRADIENT,
    LEAST_TILE,
    PackedLayers,
    Packing,
    addend_of,
    backward_layer,
    forward_layer,
)
from everypoint.motion.layers.couplings import Pass
from everypoint.motion.layers.linear import Layer
from everypoint.motion.omnimotion import method, networks
from everypoint.motion.omnimotion.method import FrameParts, NvpBijection

PI, SLOPE, LOG_SCALE_LIMIT = tl.constexpr(math.pi), tl.constexpr(networks.SLOPE), tl.constexpr(method.LOG_SCALE_LIMIT)
ENCODING_COLUMNS = tl.constexpr(32)  # of a tile; the published encoding has 18
OUTPUT_COLUMNS = tl.constexpr(LEAST_TILE)  # of a tile, of which two are used
WIDTHS = (32, 64, 128, 256)  # of the hidden layers that fill a tile
FIRST = Tiles(32, 4, 4, 1)
LAST = Tiles(32, 4, 2, 3)
LAST_BACKWARD = Tiles(8, 32, 4, 5)
FIRST_BACKWARD = Tiles(64, 4, 4, 2)


def suits(chain: NvpBijection) -> bool:
    """Whether the couplings have widths that fit the tiles, and no network or encoding of a plug-in.

    They also need a middle layer, since the last kernel sums the gradient of a bias and not of a frame's part.
    """
    block = chain.conditioners[0]
    if type(block) is not networks.Conditioner or type(block.encode) is not networks.Periodic:
        return False
    return block.point.in_features <= ENCODING_COLUMNS.value and block.last.in_features in WIDTHS and bool(block.middle)


def through(chain: NvpBijection, points: Tensor, passes: Sequence[Pass], parts: FrameParts, pack: Packing) -> Tensor:
    """Points [R, K, 3] after some passes through all couplings."""
    layers = pack([layer for block in chain.conditioners for layer in block.layers()])
    by_frame = torch.stack(parts.blocks)
    by_ray = [by_frame.index_select(1, frame) for frame, _ in passes]
    return carry(_Couplings(layers, by_ray, chain.shift_limit), chain, points, passes)


class _Couplings:
    """The layers of all B blocks, and for each pass the addends [B, R, hidden] of their second layers."""

    def __init__(self, layers: PackedLayers, addends: Sequence[Tensor], shift_limit: float) -> None:
        self.weights: Sequence[Tensor] = [layers.values, *addends]
        self._layers, self._shift_limit = layers, shift_limit
        self._depth = len(layers.exact) // len(addends[0])

    def _of_block(self, layers: list[Layer], stop: Stop) -> list[Layer]:
        return layers[stop.block * self._depth : (stop.block + 1) * self._depth]

    def forward(self, stop: Stop, value: Tensor, kept: Sequence[Tensor]) -> tuple[Tensor, Sequence[Tensor]]:
        """The moved coordinate; and the kept ones, its three derivatives, and the hidden layers."""
        first, *middle, last = self._of_block(self._layers.exact, stop)
        half_first, *half_middle, half_last = self._of_block(self._layers.for_forward, stop)
        part, (width, encoded) = self.weights[1 + stop.pass_number][stop.block], first.weight.shape
        hidden = [value.new_empty(len(value), width, dtype=ACTIVATION)]
        launch(_first_kernel, FIRST, hidden[0], *kept, half_first.weight, first.bias, encoded)
        for exact, half in zip(middle, half_middle, strict=True):
            hidden.append(forward_layer(hidden[-1], half.weight, addend_of(exact, part), networks.SLOPE))
        moved, derivatives = torch.empty_like(value), value.new_empty(3, len(value), dtype=torch.float32)
        coupling = value, moved, derivatives, int(stop.inverse), self._shift_limit
        launch(_last_kernel, LAST, hidden[-1], half_last.weight, last.bias, *coupling)
        return moved, [*kept, derivatives, *hidden]

    def backward(
        self, stop: Stop, saved: Sequence[Tensor], grad: Tensor, grad_kept: Sequence[Tensor], into: Sequence[Tensor]
    ) -> Tensor:
        """See :class:`everypoint.motion.backends.kernels.chain.Couplings`."""
        a, b, derivatives, *hidden = saved
        exact, half = (self._of_block(layers, stop) for layers in (self._layers.exact, self._layers.for_backward))
        grad_layers = self._of_block(self._layers.unpacked(into[0]), stop)
        grad_addends = [addend_of(layer, into[1 + stop.pass_number][stop.block]) for layer in grad_layers]
        grad_value, grad_hidden = torch.empty_like(grad), torch.empty_like(hidden[-1], dtype=GRADIENT)
        results = grad_value, grad_hidden, *grad_layers[-1], grad_addends[-2]
        launch(_last_backward_kernel, LAST_BACKWARD, hidden[-1], exact[-1].weight, derivatives, grad, *results)
        for number in reversed(range(1, len(hidden))):
            sums = grad_layers[number].weight, grad_addends[number - 1]
            grad_hidden = backward_layer(hidden[number - 1], grad_hidden, half[number].weight, *sums, networks.SLOPE)
        weight, grad_weight = half[0].weight, grad_layers[0].weight
        launch(
            _first_backward_kernel, FIRST_BACKWARD, grad_hidden, a, b, weight, *grad_kept, grad_weight, weight.shape[1]
        )
        return grad_value


@triton.jit
def _encoding(a: tl.tensor, b: tl.tensor, row: tl.tensor, exists: tl.tensor) -> tuple[tl.tensor, tl.tensor]:
    """The periodic encoding of two coordinates, and its derivatives. Even columns belong to ``a``."""
    column = tl.arange(0, ENCODING_COLUMNS)[None, :]
    first, second = tl.load(a + row, exists, other=0.0), tl.load(b + row, exists, other=0.0)
    kept = tl.where(column % 2 == 0, first.to(tl.float32)[:, None], second.to(tl.float32)[:, None])
    wave = tl.maximum(column - 2, 0)
    frequency = PI * (1 << wave // 4).to(tl.float32)
    sine, cosine = sine_and_cosine(kept * frequency)
    values, slopes = tl.where(wave % 4 < 2, sine, cosine), frequency * tl.where(wave % 4 < 2, cosine, -sine)
    return tl.where(column < 2, kept, values), tl.where(column < 2, 1.0, slopes)


@triton.jit
def _first_kernel(
    hidden: tl.tensor,
    a: tl.tensor,
    b: tl.tensor,
    weight: tl.tensor,
    bias: tl.tensor,
    ENCODED: tl.constexpr,
    points: tl.tensor,
    WIDTH: tl.constexpr,
    ROWS: tl.constexpr,
    TURNS: tl.constexpr,
    STAGES: tl.constexpr,
) -> None:
    """Write the first hidden layer."""
    feature, column = tl.arange(0, WIDTH)[None, :], tl.arange(0, ENCODING_COLUMNS)[:, None]
    matrix = tl.load(weight + feature * ENCODED + column, column < ENCODED, other=0.0)
    for turn in tl.range(TURNS, num_stages=STAGES):
        row = rows_of(turn, ROWS, TURNS)
        encoding, _ = _encoding(a, b, row, row < points)
        total = tl.dot(narrowed(encoding, matrix.dtype), matrix) + tl.load(bias + feature)
        activation = narrowed(gated(total, total, SLOPE), matrix.dtype)
        tl.store(hidden + row[:, None] * WIDTH + feature, activation, row[:, None] < points)


@triton.jit
def _first_backward_kernel(
    grad_hidden: tl.tensor,
    a: tl.tensor,
    b: tl.tensor,
    weight: tl.tensor,
    grad_a: tl.tensor,
    grad_b: tl.tensor,
    grad_weight: tl.tensor,
    ENCODED: tl.constexpr,
    points: tl.tensor,
    WIDTH: tl.constexpr,
    ROWS: tl.constexpr,
    TURNS: tl.constexpr,
    STAGES: tl.constexpr,
) -> None:
    """Add the gradients of the first weight and of the kept coordinates."""
    feature, column = tl.arange(0, WIDTH), tl.arange(0, ENCODING_COLUMNS)[None, :]
    in_weight = feature[:, None] * ENCODED + column
    matrix = tl.load(weight + in_weight, column < ENCODED, other=0.0)
    sums = tl.zeros((WIDTH, ENCODING_COLUMNS), tl.float32)
    for turn in tl.range(TURNS, num_stages=STAGES):
        row = rows_of(turn, ROWS, TURNS)
        grad = tl.load(grad_hidden + row[:, None] * WIDTH + feature[None, :], row[:, None] < points, other=0.0)
        encoding, slopes = _encoding(a, b, row, row < points)
        sums = tl.dot(grad.T, encoding.to(grad.dtype), sums)
        by_column = tl.dot(grad, matrix) * slopes
        tl.atomic_add(grad_a + row, tl.sum(tl.where(column % 2 == 0, by_column, 0.0), 1), row < points, sem="relaxed")
        tl.atomic_add(grad_b + row, tl.sum(tl.where(column % 2 == 1, by_column, 0.0), 1), row < points, sem="relaxed")
    tl.atomic_add(grad_weight + in_weight, sums, column < ENCODED, sem="relaxed")


@triton.jit(do_not_specialize=["inverse"])
def _last_kernel(
    hidden: tl.tensor,
    weight: tl.tensor,
    bias: tl.tensor,
    value: tl.tensor,
    moved: tl.tensor,
    derivatives: tl.tensor,
    inverse: tl.tensor,
    SHIFT_LIMIT: tl.constexpr,
    points: tl.tensor,
    WIDTH: tl.constexpr,
    ROWS: tl.constexpr,
    TURNS: tl.constexpr,
    STAGES: tl.constexpr,
) -> None:
    """Write the moved coordinate, and its derivatives by the raw log scale, the raw shift and the old coordinate."""
    feature, output = tl.arange(0, WIDTH), tl.arange(0, OUTPUT_COLUMNS)[None, :]
    matrix = tl.load(weight + output * WIDTH + feature[:, None], output < 2, other=0.0)
    for turn in tl.range(TURNS, num_stages=STAGES):
        row = rows_of(turn, ROWS, TURNS)
        activation = tl.load(hidden + row[:, None] * WIDTH + feature[None, :], row[:, None] < points, other=0.0)
        raw = tl.dot(activation, matrix)
        raw_scale = tl.sum(tl.where(output == 0, raw, 0.0), 1) + tl.load(bias)
        raw_shift = tl.sum(tl.where(output == 1, raw, 0.0), 1) + tl.load(bias + 1)
        log_scale = clamped(raw_scale, -LOG_SCALE_LIMIT, LOG_SCALE_LIMIT)
        inner = clamped(raw_shift, -SHIFT_LIMIT, SHIFT_LIMIT)
        beyond = tanh((raw_shift - inner) / SHIFT_LIMIT)
        scale, shift = tl.exp(log_scale).to(tl.float64), (inner + SHIFT_LIMIT * beyond).to(tl.float64)
        old = tl.load(value + row, row < points, other=0.0)
        if inverse:
            by_value, by_shift = scale, tl.full((ROWS,), 1, tl.float64)
            new, by_scale = old * scale + shift, old * scale
        else:
            by_value, by_shift = 1 / scale, -1 / scale
            new, by_scale = (old - shift) * by_value, (shift - old) * by_value
        tl.store(moved + row, new, row < points)
        tl.store(derivatives + row, tl.where(log_scale == raw_scale, by_scale, 0.0), row < points)
        tl.store(derivatives + points + row, by_shift * (1 - beyond * beyond), row < points)
        tl.store(derivatives + 2 * points + row, by_value, row < points)


@triton.jit
def _last_backward_kernel(
    hidden: tl.tensor,
    weight: tl.tensor,
    derivatives: tl.tensor,
    grad_moved: tl.tensor,
    grad_value: tl.tensor,
    grad_hidden: tl.tensor,
    grad_weight: tl.tensor,
    grad_bias: tl.tensor,
    grad_hidden_bias: tl.tensor,
    points: tl.tensor,
    WIDTH: tl.constexpr,
    ROWS: tl.constexpr,
    TURNS: tl.constexpr,
    STAGES: tl.constexpr,
) -> None:
    """Write the gradients of the old coordinate and of the last hidden layer, and add those of the parameters."""
    feature = tl.arange(0, WIDTH)
    to_scale, to_shift = tl.load(weight + feature)[None, :], tl.load(weight + WIDTH + feature)[None, :]
    zeros = tl.zeros((ROWS, WIDTH), tl.float32)
    scale_sums, shift_sums, hidden_sums = zeros, zeros, zeros
    scale_bias_sums, shift_bias_sums = tl.zeros((ROWS,), tl.float32), tl.zeros((ROWS,), tl.float32)
    for turn in tl.range(TURNS, num_stages=STAGES):
        row = rows_of(turn, ROWS, TURNS)
        at, exists = row[:, None] * WIDTH + feature[None, :], row < points
        activation = tl.load(hidden + at, exists[:, None], other=0.0)
        grad = tl.load(grad_moved + row, exists, other=0.0)
        grad_scale = grad * tl.load(derivatives + row, exists, other=0.0)
        grad_shift = grad * tl.load(derivatives + points + row, exists, other=0.0)
        tl.store(grad_value + row, grad * tl.load(derivatives + 2 * points + row, exists), exists)
        passed = gated(grad_scale[:, None] * to_scale + grad_shift[:, None] * to_shift, activation, SLOPE)
        tl.store(grad_hidden + at, passed, exists[:, None])
        scale_sums += grad_scale[:, None] * activation
        shift_sums += grad_shift[:, None] * activation
        hidden_sums += passed
        scale_bias_sums += grad_scale
        shift_bias_sums += grad_shift
    tl.atomic_add(grad_weight + feature, tl.sum(scale_sums, 0), sem="relaxed")
    tl.atomic_add(grad_weight + WIDTH + feature, tl.sum(shift_sums, 0), sem="relaxed")
    tl.atomic_add(grad_hidden_bias + feature, tl.sum(hidden_sums, 0), sem="relaxed")
    tl.atomic_add(grad_bias, tl.sum(scale_bias_sums), sem="relaxed")
    tl.atomic_add(grad_bias + 1, tl.sum(shift_bias_sums), sem="relaxed")
