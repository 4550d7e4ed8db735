"""The look-up in CaDeX++'s table and its gradient, for tiles of N points.

The table has a row of ``WIDTH`` features for each node of the planes with ``SIZES``, and then one for each frame.
A point lies at ``a`` down and ``b`` across every plane, both from -1 to 1.
"""

from collections.abc import Sequence

import triton
import triton.language as tl
from torch import Tensor

from everypoint.motion.backends.kernels.chain import Tiles, launch, rows_of
from everypoint.motion.backends.kernels.functions import tanh
from everypoint.motion.backends.kernels.perceptron import tile_side

MOST_COARSE_NODES = 256  # of a first plane whose gradient a program can sum in its registers
BACKWARD = Tiles(8, 1, 4, 1)
COARSE = Tiles(64, 12, 8, 2)


def backward(
    grad: Tensor,
    table: Tensor,
    kept: Sequence[Tensor],
    frames: Tensor,
    sizes: tuple[int, ...],
    grad_table: Tensor,
    grad_kept: Sequence[Tensor],
) -> None:
    """Add the gradients of the table and of the two ``kept`` coordinates, from ``grad`` of :func:`looked_up`.

    All points add to the few rows of a coarse first plane. A matrix product sums these faster than atomic additions.
    """
    is_coarse, width = sizes[0] ** 2 <= MOST_COARSE_NODES, table.shape[1]
    if is_coarse:
        launch(_coarse_kernel, COARSE, grad, *kept, grad_table, sizes[0], tile_side(sizes[0] ** 2), width)
    first_plane = 1 if is_coarse else 0  # of those whose gradient is still to add
    launch(_table_kernel, BACKWARD, grad, table, *kept, frames, grad_table, *grad_kept, sizes, first_plane, width)


@triton.jit
def on_plane(coordinate: tl.tensor, exists: tl.tensor) -> tl.tensor:
    """Load coordinates [N], and map them to their places on a plane."""
    return tanh(tl.load(coordinate, exists, other=0.0).to(tl.float32))


@triton.jit
def _plane(number: tl.tensor, SIZES: tl.constexpr) -> tuple[tl.tensor, tl.tensor]:
    """The first row of a plane, and its size. After the last plane, the rows of the frames begin."""
    first, size = 0, 0
    for other in tl.static_range(len(SIZES)):
        first += tl.where(other < number, SIZES[other] * SIZES[other], 0)
        size += tl.where(other == number, SIZES[other], 0)
    return first, size


@triton.jit
def _cell(place: tl.tensor, size: tl.tensor) -> tuple[tl.tensor, tl.tensor]:
    """The node [N, 1] before each place along one axis, and the share of the way to the next one. NaN gets node 0."""
    position = (place + 1) * (0.5 * (size - 1))
    node = tl.minimum(tl.where(position > 0, position, 0.0).to(tl.int32), size - 2)
    return node[:, None], (position - node)[:, None]


@triton.jit
def _edge(left: tl.tensor, exists: tl.tensor, across: tl.tensor, WIDTH: tl.constexpr) -> tuple[tl.tensor, tl.tensor]:
    """The features between a ``left`` node and its right neighbour, and their difference."""
    start = tl.load(left, exists, other=0.0)
    slope = tl.load(left + WIDTH, exists, other=0.0) - start
    return start + across * slope, slope


@triton.jit
def looked_up(
    table: tl.tensor,
    a: tl.tensor,
    b: tl.tensor,
    frame: tl.tensor,
    SIZES: tl.constexpr,
    WIDTH: tl.constexpr,
    TILE_WIDTH: tl.constexpr,
) -> tl.tensor:
    """The sum [N, TILE_WIDTH] of the frame's row and of each plane's bilinear one."""
    feature = tl.arange(0, TILE_WIDTH)[None, :]
    frame_rows, _ = _plane(len(SIZES), SIZES)
    total = tl.load(table + (frame_rows + frame[:, None]) * WIDTH + feature, feature < WIDTH, other=0.0)
    for number in range(len(SIZES)):  # if it were unrolled, Triton would move every corner through shared memory
        first, size = _plane(number, SIZES)
        row, down = _cell(a, size)
        column, across = _cell(b, size)
        upper = table + (first + row * size + column) * WIDTH + feature
        top, _top_slope = _edge(upper, feature < WIDTH, across, WIDTH)
        bottom, _bottom_slope = _edge(upper + size * WIDTH, feature < WIDTH, across, WIDTH)
        total += top + down * (bottom - top)
    return total


@triton.jit
def _table_kernel(
    grad_sums: tl.tensor,
    table: tl.tensor,
    kept_a: tl.tensor,
    kept_b: tl.tensor,
    frames: tl.tensor,
    grad_table: tl.tensor,
    grad_a: tl.tensor,
    grad_b: tl.tensor,
    SIZES: tl.constexpr,
    FIRST_PLANE: tl.constexpr,
    WIDTH: tl.constexpr,
    points: tl.tensor,
    TILE_WIDTH: tl.constexpr,
    ROWS: tl.constexpr,
    TURNS: tl.constexpr,
    STAGES: tl.constexpr,
) -> None:
    """Add the gradients of the coordinates, of the frames' rows, and of the planes from ``FIRST_PLANE`` on."""
    feature = tl.arange(0, TILE_WIDTH)[None, :]
    has_feature = feature < WIDTH
    frame_rows, _ = _plane(len(SIZES), SIZES)
    for turn in tl.range(TURNS, num_stages=STAGES):
        point = rows_of(turn, ROWS, TURNS)
        exists = point < points
        a, b = on_plane(kept_a + point, exists), on_plane(kept_b + point, exists)
        grad = tl.load(grad_sums + point[:, None] * TILE_WIDTH + feature, exists[:, None], other=0.0).to(tl.float32)
        by_a, by_b = tl.zeros_like(grad), tl.zeros_like(grad)
        for number in range(len(SIZES)):
            first, size = _plane(number, SIZES)
            row, down = _cell(a, size)
            column, across = _cell(b, size)
            upper = (first + row * size + column) * WIDTH + feature
            lower = upper + size * WIDTH
            top, top_slope = _edge(table + upper, has_feature, across, WIDTH)
            bottom, bottom_slope = _edge(table + lower, has_feature, across, WIDTH)
            by_a += (bottom - top) * (0.5 * (size - 1))
            by_b += (top_slope + down * (bottom_slope - top_slope)) * (0.5 * (size - 1))
            if number >= FIRST_PLANE:
                tl.atomic_add(grad_table + upper, (1 - down) * (1 - across) * grad, has_feature, sem="relaxed")
                tl.atomic_add(grad_table + upper + WIDTH, (1 - down) * across * grad, has_feature, sem="relaxed")
                tl.atomic_add(grad_table + lower, down * (1 - across) * grad, has_feature, sem="relaxed")
                tl.atomic_add(grad_table + lower + WIDTH, down * across * grad, has_feature, sem="relaxed")
        tl.atomic_add(grad_a + point, tl.sum(grad * by_a, 1) * (1 - a * a), exists, sem="relaxed")
        tl.atomic_add(grad_b + point, tl.sum(grad * by_b, 1) * (1 - b * b), exists, sem="relaxed")
        _add_to_rows(grad_table, frame_rows + tl.load(frames + point, exists, other=0).to(tl.int32), grad, WIDTH)


@triton.jit
def _add_to_rows(table: tl.tensor, row: tl.tensor, values: tl.tensor, WIDTH: tl.constexpr) -> None:
    """Add values [N, TILE_WIDTH] to rows [N] that are mostly all the same, as the frames of a tile are."""
    feature = tl.arange(0, values.shape[1])[None, :]
    if tl.min(row) == tl.max(row):
        sums = tl.sum(values, 0, keep_dims=True)
        tl.atomic_add(table + tl.max(row) * WIDTH + feature, sums, feature < WIDTH, sem="relaxed")
    else:
        tl.atomic_add(table + row[:, None] * WIDTH + feature, values, feature < WIDTH, sem="relaxed")


@triton.jit
def _coarse_kernel(
    grad_sums: tl.tensor,
    kept_a: tl.tensor,
    kept_b: tl.tensor,
    grad_table: tl.tensor,
    SIZE: tl.constexpr,
    NODES: tl.constexpr,
    WIDTH: tl.constexpr,
    points: tl.tensor,
    TILE_WIDTH: tl.constexpr,
    ROWS: tl.constexpr,
    TURNS: tl.constexpr,
    STAGES: tl.constexpr,
) -> None:
    """Add the first plane's gradient: the bilinear weights [NODES, N] of all its nodes, times the points' gradients."""
    node, feature = tl.arange(0, NODES)[:, None], tl.arange(0, TILE_WIDTH)[None, :]
    sums = tl.zeros((NODES, TILE_WIDTH), tl.float32)
    for turn in tl.range(TURNS, num_stages=STAGES):
        point = rows_of(turn, ROWS, TURNS)
        exists = point < points
        down = (on_plane(kept_a + point, exists)[None, :] + 1) * ((SIZE - 1) / 2) - (node // SIZE).to(tl.float32)
        across = (on_plane(kept_b + point, exists)[None, :] + 1) * ((SIZE - 1) / 2) - (node % SIZE).to(tl.float32)
        weights = tl.maximum(1 - tl.abs(down), 0.0) * tl.maximum(1 - tl.abs(across), 0.0)
        grad = tl.load(grad_sums + point[:, None] * TILE_WIDTH + feature, exists[:, None], other=0.0)
        sums = tl.dot(weights.to(grad.dtype), grad, sums)
    tl.atomic_add(grad_table + node * WIDTH + feature, sums, (node < SIZE * SIZE) & (feature < WIDTH), sem="relaxed")
