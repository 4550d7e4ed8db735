"""A multilayer perceptron on tensor cores, which writes each hidden layer once.

Activations are float16, whose 11 bits are those of TF32. Their gradients are bfloat16, whose range is that of float32,
so the loss needs no scaling. Sums, biases, the outputs and the gradients of all parameters are float32.
"""

from collections.abc import Sequence
from typing import Any, NamedTuple

import torch
import triton
import triton.language as tl
from torch import Tensor
from torch.autograd.function import once_differentiable

from everypoint.motion.layers.linear import Layer

ACTIVATION, GRADIENT = torch.float16, torch.bfloat16
LEAST_TILE = 16  # side of a product on tensor cores
PROGRAMS = 264  # that share a weight's gradient; a large GPU runs as many at once


class Tiles(NamedTuple):
    """The largest tile of a kernel. Its stages must fit the 99 KiB of shared memory that every recent GPU has."""

    rows: int
    columns: int
    inner: int
    warps: int
    stages: int


FORWARD = Tiles(128, 128, 64, 8, 3)
BACKWARD = Tiles(128, 128, 64, 8, 3)
WEIGHTS = Tiles(128, 128, 64, 8, 3)


class PackedLayers:
    """The parameters of a network in one tensor, and its 16-bit copies.

    A step packs each network once, so that its calls add up one gradient instead of one per parameter.
    """

    def __init__(self, layers: Sequence[Layer]) -> None:
        self._shapes = [(layer.weight.shape, layer.bias is not None) for layer in layers]
        biases = [layer.bias for layer in layers if layer.bias is not None]
        self.values = torch.cat([*(layer.weight.flatten() for layer in layers), *biases])
        plain = self.values.detach()
        self.exact = self.unpacked(plain)
        self.forward = self.unpacked(plain.to(ACTIVATION))
        self.backward = self.unpacked(plain.to(GRADIENT))

    def unpacked(self, values: Tensor) -> list[Layer]:
        """The layers as views of a tensor that has the layout of ``values``."""
        weight_sizes = [shape.numel() for shape, _ in self._shapes]
        bias_sizes = [shape[0] if has_bias else 0 for shape, has_bias in self._shapes]
        parts = values.split(weight_sizes + bias_sizes)
        weights, biases = parts[: len(self._shapes)], parts[len(self._shapes) :]
        return [
            Layer(weight.view(shape), bias if has_bias else None)
            for weight, bias, (shape, has_bias) in zip(weights, biases, self._shapes, strict=True)
        ]


def perceptron(x: Tensor, layers: PackedLayers, slope: float, part: Tensor | None = None) -> Tensor:
    """See :func:`everypoint.motion.layers.linear.perceptron`."""
    rows = _Perceptron.apply(x.flatten(0, -2), layers.values, part, layers, slope)
    return rows.unflatten(0, x.shape[:-1])


class _Perceptron(torch.autograd.Function):
    """The perceptron of rows [M, inputs]."""

    @staticmethod
    def forward(ctx: Any, x: Tensor, _: Tensor, part: Tensor | None, layers: PackedLayers, slope: float) -> Tensor:
        inputs = []
        for number, (half, exact) in enumerate(zip(layers.forward, layers.exact, strict=True)):
            inputs.append(x)
            is_hidden = number < len(layers.exact) - 1
            out = x.new_empty(len(x), len(half.weight), dtype=ACTIVATION if is_hidden else torch.float32)
            addend = exact.bias[None] if exact.bias is not None else part
            _layer(x, half.weight.T, out, FORWARD, slope if is_hidden else None, addend=addend)
            x = out
        ctx.save_for_backward(*inputs)
        ctx.layers, ctx.slope, ctx.rays = layers, slope, 0 if part is None else len(part)
        return x

    @staticmethod
    @once_differentiable
    def backward(ctx: Any, grad: Tensor) -> tuple[Tensor | None, ...]:
        grad_values, grad_part = torch.zeros_like(ctx.layers.values), None
        steps = enumerate(zip(ctx.saved_tensors, ctx.layers.backward, ctx.layers.unpacked(grad_values), strict=True))
        for number, (x, half, gradients) in reversed(list(steps)):
            if gradients.bias is None:
                grad_part = grad.unflatten(0, (ctx.rays, -1)).sum(1, dtype=torch.float32)
            _add_gradients(x, grad, gradients)
            if number == 0 and not ctx.needs_input_grad[0]:
                return None, grad_values, grad_part, None, None
            grad_x = torch.empty_like(x, dtype=GRADIENT if number else x.dtype)
            _layer(grad, half.weight, grad_x, BACKWARD, ctx.slope if number else None, gate=x if number else None)
            grad = grad_x
        return grad, grad_values, grad_part, None, None


def _side(size: int, largest: int) -> int:
    """The side of a tile for a matrix with a side of ``size``."""
    return min(max(triton.next_power_of_2(size), LEAST_TILE), largest)


def _layer(
    x: Tensor,
    matrix: Tensor,
    out: Tensor,
    tiles: Tiles,
    slope: float | None,
    addend: Tensor | None = None,
    gate: Tensor | None = None,
) -> None:
    """Write ``x`` [M, K] times ``matrix`` [K, N] plus ``addend`` [R, N] to ``out``; M / R rows share an addend.

    With a ``slope``, the result is multiplied by it wherever ``gate`` [M, N], or else the result, is not positive.
    """
    rows, (inner, columns) = len(x), matrix.shape
    tile_columns = _side(columns, tiles.columns)
    _layer_kernel[(triton.cdiv(rows, tiles.rows) * triton.cdiv(columns, tile_columns),)](
        x,
        matrix,
        out,
        addend,
        gate,
        rows,
        *x.stride(),
        *matrix.stride(),
        *out.stride(),
        SHARING=0 if addend is None or len(addend) == 1 else rows // len(addend),
        SLOPE=slope,
        INNER=inner,
        COLUMNS=columns,
        TILE_ROWS=tiles.rows,
        TILE_COLUMNS=tile_columns,
        TILE_INNER=_side(inner, tiles.inner if x.itemsize == 2 else tiles.inner // 2),
        num_warps=tiles.warps,
        num_stages=tiles.stages,
    )


@triton.jit
def _layer_kernel(
    x: tl.tensor,
    matrix: tl.tensor,
    out: tl.tensor,
    addend: tl.tensor,
    gate: tl.tensor,
    rows: tl.tensor,
    x_row_stride: tl.tensor,
    x_inner_stride: tl.tensor,
    matrix_inner_stride: tl.tensor,
    matrix_column_stride: tl.tensor,
    out_row_stride: tl.tensor,
    out_column_stride: tl.tensor,
    SHARING: tl.constexpr,
    SLOPE: tl.constexpr,
    INNER: tl.constexpr,
    COLUMNS: tl.constexpr,
    TILE_ROWS: tl.constexpr,
    TILE_COLUMNS: tl.constexpr,
    TILE_INNER: tl.constexpr,
) -> None:
    # Successive programs share their rows, so that all but one find them in the cache.
    across = tl.cdiv(COLUMNS, TILE_COLUMNS)
    first_row = (tl.program_id(0) // across).to(tl.int64) * TILE_ROWS
    columns = tl.program_id(0) % across * TILE_COLUMNS + tl.arange(0, TILE_COLUMNS)
    row, column = first_row + tl.arange(0, TILE_ROWS)[:, None], columns[None, :]
    total = tl.zeros((TILE_ROWS, TILE_COLUMNS), tl.float32)
    for start in range(0, INNER, TILE_INNER):
        inner = start + tl.arange(0, TILE_INNER)
        left_at = row * x_row_stride + inner[None, :] * x_inner_stride
        right_at = inner[:, None] * matrix_inner_stride + column * matrix_column_stride
        left = tl.load(x + left_at, (row < rows) & (inner[None, :] < INNER), other=0.0)
        right = tl.load(matrix + right_at, (inner[:, None] < INNER) & (column < COLUMNS), other=0.0)
        total = tl.dot(left.to(right.dtype), right, total)
    inside = (row < rows) & (column < COLUMNS)
    if addend is not None:
        if SHARING == 0:
            total += tl.load(addend + columns, columns < COLUMNS)[None, :]
        elif TILE_ROWS % SHARING == 0:  # whole rays, whose rows need only one load
            RAYS: tl.constexpr = TILE_ROWS // SHARING
            ray = (first_row // SHARING + tl.arange(0, RAYS))[:, None]
            shared = tl.load(addend + ray * COLUMNS + column, (ray * SHARING < rows) & (column < COLUMNS))
            total = (total.reshape(RAYS, SHARING, TILE_COLUMNS) + shared[:, None, :]).reshape(TILE_ROWS, TILE_COLUMNS)
        else:
            total += tl.load(addend + row // SHARING * COLUMNS + column, inside)
    if gate is not None:
        total = tl.where(tl.load(gate + row * COLUMNS + column, inside) > 0, total, total * SLOPE)
    elif SLOPE is not None:
        total = tl.where(total > 0, total, total * SLOPE)
    tl.store(out + row * out_row_stride + column * out_column_stride, total, inside)


def _add_gradients(x: Tensor, grad: Tensor, into: Layer) -> None:
    """Add the gradients of a layer's weight and bias, from its inputs ``x`` [M, I] and its outputs' ``grad`` [M, O]."""
    rows, (outputs, inputs) = len(x), into.weight.shape
    tile_inputs, tile_outputs = _side(inputs, WEIGHTS.rows), _side(outputs, WEIGHTS.columns)
    tiles = triton.cdiv(inputs, tile_inputs), triton.cdiv(outputs, tile_outputs)
    steps = triton.cdiv(triton.cdiv(rows, WEIGHTS.inner), max(1, PROGRAMS // (tiles[0] * tiles[1])))
    _gradients_kernel[(*tiles, triton.cdiv(rows, steps * WEIGHTS.inner))](
        x,
        grad,
        into.weight,
        into.bias,
        rows,
        steps * WEIGHTS.inner,
        *x.stride(),
        *grad.stride(),
        TYPE=getattr(tl, str(GRADIENT).removeprefix("torch.")),
        INPUTS=inputs,
        OUTPUTS=outputs,
        TILE_INPUTS=tile_inputs,
        TILE_OUTPUTS=tile_outputs,
        TILE_ROWS=WEIGHTS.inner,
        num_warps=WEIGHTS.warps,
        num_stages=WEIGHTS.stages,
    )


@triton.jit
def _gradients_kernel(
    x: tl.tensor,
    grad: tl.tensor,
    grad_weight: tl.tensor,
    grad_bias: tl.tensor,
    rows: tl.tensor,
    ROWS_PER_PROGRAM: tl.constexpr,
    x_row_stride: tl.tensor,
    x_input_stride: tl.tensor,
    grad_row_stride: tl.tensor,
    grad_output_stride: tl.tensor,
    TYPE: tl.constexpr,
    INPUTS: tl.constexpr,
    OUTPUTS: tl.constexpr,
    TILE_INPUTS: tl.constexpr,
    TILE_OUTPUTS: tl.constexpr,
    TILE_ROWS: tl.constexpr,
) -> None:
    source = tl.program_id(0) * TILE_INPUTS + tl.arange(0, TILE_INPUTS)
    target = tl.program_id(1) * TILE_OUTPUTS + tl.arange(0, TILE_OUTPUTS)
    total = tl.zeros((TILE_INPUTS, TILE_OUTPUTS), tl.float32)
    sums = tl.zeros((TILE_ROWS, TILE_OUTPUTS), tl.float32)
    for start in range(0, ROWS_PER_PROGRAM, TILE_ROWS):
        row = (tl.program_id(2) * ROWS_PER_PROGRAM + start + tl.arange(0, TILE_ROWS)).to(tl.int64)
        left_at = row[None, :] * x_row_stride + source[:, None] * x_input_stride
        right_at = row[:, None] * grad_row_stride + target[None, :] * grad_output_stride
        left = tl.load(x + left_at, (row[None, :] < rows) & (source[:, None] < INPUTS), other=0.0)
        right = tl.load(grad + right_at, (row[:, None] < rows) & (target[None, :] < OUTPUTS), other=0.0)
        total = tl.dot(left.to(TYPE), right.to(TYPE), total)
        if grad_bias is not None:
            sums += right
    inside = (source[:, None] < INPUTS) & (target[None, :] < OUTPUTS)
    tl.atomic_add(grad_weight + target[None, :] * INPUTS + source[:, None], total, inside, sem="relaxed")
    if grad_bias is not None:
        written = tl.where(tl.program_id(0) == 0, OUTPUTS, 0)  # by one of the programs that read the same gradients
        tl.atomic_add(grad_bias + target, tl.sum(sums, 0), target < written, sem="relaxed")
