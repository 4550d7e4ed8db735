"""A multilayer perceptron on tensor cores, which writes each hidden layer once.

Activations are float16, whose 11 bits are those of TF32. Their gradients are bfloat16, whose range is that of float32,
so the loss needs no scaling. Sums, biases, the outputs and the gradients of all parameters are float32.
"""

from collections.abc import Callable, Sequence
from typing import Any, NamedTuple, cast, override

import torch
import triton
import triton.language as tl
from torch import Tensor
from torch.autograd.function import once_differentiable

from everypoint.motion.backends.kernels import resident
from everypoint.motion.backends.kernels.functions import gated, narrowed
from everypoint.motion.layers.linear import Layer

ACTIVATION, GRADIENT = torch.float16, torch.bfloat16
ALIGNMENT = 8  # numbers in 16 bits; Triton's wide accesses need addresses that 16 bytes divide
LEAST_TILE = 16  # side of a product on tensor cores
PROGRAMS = 264  # that share a weight's gradient; a large GPU runs as many at once


class Tiles(NamedTuple):
    """The largest tile of a product [rows, inner] x [inner, columns], and how a program works on it.

    Its stages must fit the 99 KiB of shared memory that every recent GPU has.
    """

    rows: int
    columns: int
    inner: int
    warps: int
    stages: int


FORWARD = Tiles(128, 128, 64, 4, 3)
BACKWARD = Tiles(128, 128, 32, 4, 4)
# A weight's gradient is the product [inputs, points] x [points, outputs].
WEIGHTS = Tiles(128, 128, 64, 8, 3)


class PackedLayers:
    """The parameters of some layers in one tensor, and its 16-bit copies.

    A step packs each network once, so that its calls add up one gradient instead of one per parameter.
    """

    def __init__(self, layers: Sequence[Layer]) -> None:
        self._shapes = [(layer.weight.shape, layer.bias is not None) for layer in layers]
        parameters = [tensor.flatten() for layer in layers for tensor in layer if tensor is not None]
        gap = parameters[0].new_zeros(ALIGNMENT)
        pieces = [piece for tensor in parameters for piece in (tensor, gap[: -len(tensor) % ALIGNMENT])]
        self._sizes = [len(piece) for piece in pieces]
        self.values = torch.cat(pieces)
        plain = self.values.detach()
        self.exact = self.unpacked(plain)
        self.for_forward = self.unpacked(plain.to(ACTIVATION))
        self.for_backward = self.unpacked(plain.to(GRADIENT))

    def unpacked(self, values: Tensor) -> list[Layer]:
        """The layers as views of a tensor that has the layout of ``values``."""
        parts = iter(values.split(self._sizes)[::2])
        return [Layer(next(parts).view(shape), next(parts) if has_bias else None) for shape, has_bias in self._shapes]


type Packing = Callable[[Sequence[Layer]], PackedLayers]


def perceptron(x: Tensor, layers: PackedLayers, slope: float, part: Tensor | None = None) -> Tensor:
    """See :func:`everypoint.motion.layers.linear.perceptron`."""
    part = None if part is None else part.contiguous()
    rows = _Perceptron.apply(x.flatten(0, -2), layers.values, part, layers, slope)
    return rows.unflatten(0, x.shape[:-1])


class _Perceptron(torch.autograd.Function):
    """The perceptron of rows [M, inputs]. It also takes the packed values, so that autograd gives them a gradient."""

    @staticmethod
    @override
    def forward(ctx: Any, x: Tensor, _: Tensor, part: Tensor | None, layers: PackedLayers, slope: float) -> Tensor:
        inputs, last = [x], layers.for_forward[-1].weight
        for half, exact in zip(layers.for_forward[:-1], layers.exact[:-1], strict=True):
            inputs.append(forward_layer(inputs[-1], half.weight, addend_of(exact, part), slope))
        out = x.new_empty(len(x), len(last), dtype=torch.float32)
        _layer(inputs[-1], last.T, out, FORWARD, addend=addend_of(layers.exact[-1], part))
        ctx.save_for_backward(*inputs)
        ctx.layers, ctx.slope, ctx.part_shape = layers, slope, None if part is None else part.shape
        return out

    @staticmethod
    @once_differentiable
    @override
    def backward(ctx: Any, grad: Tensor) -> tuple[Tensor | None, ...]:
        inputs, layers = ctx.saved_tensors, ctx.layers
        grad_values = torch.zeros_like(layers.values)
        grad_part = None if ctx.part_shape is None else grad.new_zeros(ctx.part_shape)
        grad_layers = layers.unpacked(grad_values)
        grad_addends = [addend_of(layer, grad_part) for layer in grad_layers]
        torch.sum(grad.unflatten(0, (len(grad_addends[-1]), -1)), 1, out=grad_addends[-1])
        for number in reversed(range(1, len(inputs))):
            sums = grad_layers[number].weight, grad_addends[number - 1]
            grad = backward_layer(inputs[number], grad, layers.for_backward[number].weight, *sums, ctx.slope)
        _add_weight_gradient(inputs[0], grad, grad_layers[0].weight)
        if not ctx.needs_input_grad[0]:
            return None, grad_values, grad_part, None, None
        grad_x = torch.empty_like(inputs[0])
        _layer(grad, layers.for_backward[0].weight, grad_x, BACKWARD)
        return grad_x, grad_values, grad_part, None, None


def addend_of(layer: Layer, part: Tensor | None) -> Tensor:
    """What a layer adds to its products: its bias as one row [1, outputs], or else a row per ray [R, outputs]."""
    return cast(Tensor, part) if layer.bias is None else layer.bias[None]


def forward_layer(x: Tensor, weight: Tensor, addend: Tensor, slope: float) -> Tensor:
    """A hidden layer with its rectifier, of ``x`` [M, I] and ``weight`` [O, I] in float16."""
    out = x.new_empty(len(x), len(weight), dtype=ACTIVATION)
    if resident.suits(x, weight, addend):
        resident.forward(x, weight, addend, out, slope)
    else:
        _layer(x, weight.T, out, FORWARD, slope, addend)
    return out


def backward_layer(
    x: Tensor, grad: Tensor, weight: Tensor, grad_weight: Tensor, grad_addend: Tensor, slope: float
) -> Tensor:
    """The gradient of the hidden layer ``x`` [M, I] before its rectifier, from ``grad`` [M, O] of the next layer.

    It adds the gradient of the next layer's ``weight`` [O, I] to ``grad_weight``. That of the addend in ``x`` goes
    into ``grad_addend``. A bias may get several such sums, but a row per ray only one, which replaces its zeros.
    """
    grad_x = torch.empty_like(x, dtype=GRADIENT)
    if resident.suits(x, weight, grad_addend):
        resident.backward(x, grad, weight, (grad_x, grad_weight, grad_addend), slope)
    else:
        _add_weight_gradient(x, grad, grad_weight)
        _layer(grad, weight, grad_x, BACKWARD, slope, gate=x, grad_addend=grad_addend)
    return grad_x


def tile_side(size: int, largest: int | None = None) -> int:
    """The side of a tile for a matrix with a side of ``size``. Without a limit, one tile covers it."""
    return max(triton.next_power_of_2(min(size, largest or size)), LEAST_TILE)


def _layer(
    x: Tensor,
    matrix: Tensor,
    out: Tensor,
    tiles: Tiles,
    slope: float | None = None,
    addend: Tensor | None = None,
    gate: Tensor | None = None,
    grad_addend: Tensor | None = None,
) -> None:
    """Write ``x`` [M, K] times ``matrix`` [K, N] to ``out``. Each row of ``addend`` [R, N] serves M / R rows.

    In the forward pass, the addend is added, and a rectifier with ``slope`` follows. In the backward pass, ``gate``
    [M, N] is the output of that rectifier. The product passes back through it, and its sums go into ``grad_addend``.
    """
    rows, (inner, columns) = len(x), matrix.shape
    tile_columns = tile_side(columns, tiles.columns)
    by_ray = grad_addend if addend is None else addend
    _layer_kernel[(triton.cdiv(rows, tiles.rows) * triton.cdiv(columns, tile_columns),)](
        x,
        matrix,
        out,
        addend,
        gate,
        grad_addend,
        rows,
        *x.stride(),
        *matrix.stride(),
        *out.stride(),
        PER_RAY=0 if by_ray is None else resident.rows_per_ray(x, by_ray),
        SLOPE=slope,
        INNER=inner,
        COLUMNS=columns,
        TILE_ROWS=tiles.rows,
        TILE_COLUMNS=tile_columns,
        TILE_INNER=tile_side(inner, tiles.inner if x.itemsize == 2 else tiles.inner // 2),
        num_warps=tiles.warps,
        num_stages=tiles.stages,
        enable_fp_fusion=True,
    )


@triton.jit
def _layer_kernel(
    x: tl.tensor,
    matrix: tl.tensor,
    out: tl.tensor,
    addend: tl.tensor,
    gate: tl.tensor,
    grad_addend: tl.tensor,
    rows: tl.tensor,
    x_row_stride: tl.tensor,
    x_inner_stride: tl.tensor,
    matrix_inner_stride: tl.tensor,
    matrix_column_stride: tl.tensor,
    out_row_stride: tl.tensor,
    out_column_stride: tl.tensor,
    PER_RAY: tl.constexpr,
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
        total = tl.dot(narrowed(left, right.dtype), right, total)
    inside = (row < rows) & (column < COLUMNS)
    if gate is not None:
        total = gated(total, tl.load(gate + row * COLUMNS + column, inside), SLOPE)
        _add_sums(grad_addend, total, first_row, columns, rows, PER_RAY, COLUMNS, TILE_ROWS, TILE_COLUMNS)
    elif addend is not None:
        total = _plus(addend, total, first_row, columns, rows, PER_RAY, COLUMNS, TILE_ROWS, TILE_COLUMNS)
        if SLOPE is not None:
            total = gated(total, total, SLOPE)
    tl.store(out + row * out_row_stride + column * out_column_stride, narrowed(total, out.dtype.element_ty), inside)


@triton.jit
def _plus(
    addend: tl.tensor,
    tile: tl.tensor,
    first_row: tl.tensor,
    columns: tl.tensor,
    rows: tl.tensor,
    PER_RAY: tl.constexpr,
    COLUMNS: tl.constexpr,
    TILE_ROWS: tl.constexpr,
    TILE_COLUMNS: tl.constexpr,
) -> tl.tensor:
    """A tile plus its rows of the addend. ``PER_RAY`` rows share one, or all rows if that is 0."""
    if PER_RAY == 0:
        tile += tl.load(addend + columns, columns < COLUMNS)[None, :]
    elif TILE_ROWS % PER_RAY == 0:  # whole rays, whose rows need only one load
        RAYS: tl.constexpr = TILE_ROWS // PER_RAY
        ray = (first_row // PER_RAY + tl.arange(0, RAYS))[:, None]
        shared = tl.load(addend + ray * COLUMNS + columns, (ray * PER_RAY < rows) & (columns < COLUMNS))
        tile = (tile.reshape(RAYS, PER_RAY, TILE_COLUMNS) + shared[:, None, :]).reshape(TILE_ROWS, TILE_COLUMNS)
    else:
        row = first_row + tl.arange(0, TILE_ROWS)[:, None]
        tile += tl.load(addend + row // PER_RAY * COLUMNS + columns, (row < rows) & (columns < COLUMNS))
    return tile


@triton.jit
def _add_sums(
    grad_addend: tl.tensor,
    tile: tl.tensor,
    first_row: tl.tensor,
    columns: tl.tensor,
    rows: tl.tensor,
    PER_RAY: tl.constexpr,
    COLUMNS: tl.constexpr,
    TILE_ROWS: tl.constexpr,
    TILE_COLUMNS: tl.constexpr,
) -> None:
    """The backward pass of :func:`_plus`: sum a tile of gradients into ``grad_addend``, which starts as zeros."""
    if PER_RAY == 0:
        tl.atomic_add(grad_addend + columns, tl.sum(tile, 0), columns < COLUMNS, sem="relaxed")
    elif TILE_ROWS % PER_RAY == 0:  # whole rays, to which no other tile adds
        RAYS: tl.constexpr = TILE_ROWS // PER_RAY
        ray = (first_row // PER_RAY + tl.arange(0, RAYS))[:, None]
        sums = tl.sum(tile.reshape(RAYS, PER_RAY, TILE_COLUMNS), 1)
        tl.store(grad_addend + ray * COLUMNS + columns, sums, (ray * PER_RAY < rows) & (columns < COLUMNS))
    else:
        row = first_row + tl.arange(0, TILE_ROWS)[:, None]
        inside = (row < rows) & (columns < COLUMNS)
        tl.atomic_add(grad_addend + row // PER_RAY * COLUMNS + columns, tile, inside, sem="relaxed")


def _add_weight_gradient(x: Tensor, grad: Tensor, into: Tensor) -> None:
    """Add the gradient [O, I] of a layer's weight, from its inputs ``x`` [M, I] and its outputs' ``grad`` [M, O]."""
    rows, (outputs, inputs) = len(x), into.shape
    tile_inputs, tile_outputs = tile_side(inputs, WEIGHTS.rows), tile_side(outputs, WEIGHTS.columns)
    tiles = triton.cdiv(inputs, tile_inputs), triton.cdiv(outputs, tile_outputs)
    steps = triton.cdiv(triton.cdiv(rows, WEIGHTS.inner), max(1, PROGRAMS // (tiles[0] * tiles[1])))
    _weight_gradient_kernel[(*tiles, triton.cdiv(rows, steps * WEIGHTS.inner))](
        x,
        grad,
        into,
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
        enable_fp_fusion=True,
    )


@triton.jit
def _weight_gradient_kernel(
    x: tl.tensor,
    grad: tl.tensor,
    grad_weight: tl.tensor,
    rows: tl.tensor,
    rows_per_program: tl.tensor,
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
    for start in range(0, rows_per_program, TILE_ROWS):
        row = (tl.program_id(2) * rows_per_program + start + tl.arange(0, TILE_ROWS)).to(tl.int64)
        left_at = row[None, :] * x_row_stride + source[:, None] * x_input_stride
        right_at = row[:, None] * grad_row_stride + target[None, :] * grad_output_stride
        left = tl.load(x + left_at, (row[None, :] < rows) & (source[:, None] < INPUTS), other=0.0)
        right = tl.load(grad + right_at, (row[:, None] < rows) & (target[None, :] < OUTPUTS), other=0.0)
        total = tl.dot(left.to(TYPE), right.to(TYPE), total)
    inside = (source[:, None] < INPUTS) & (target[None, :] < OUTPUTS)
    tl.atomic_add(grad_weight + target[None, :] * INPUTS + source[:, None], total, inside, sem="relaxed")
