"""A chain of couplings as one differentiable operation, in which CaDeX++ spends most of its time.

:class:`everypoint.motion.cadex.bijection.Bijection` is the plain reference. This form is faster, for three reasons:

* A look-up commutes with the linear layer after it. The first layer is therefore applied to the planes once per step
  (9,360 rows), and the first hidden layer of a point is one weighted sum of eight rows.
* The batch passes through the whole chain in parts that fit a processor's cache, forward and backward. Gradients of the
  tables are accumulated in place, in one buffer per step.
* The piecewise-linear functions have explicit gradients (:mod:`everypoint.motion.cadex.monotone`).

Training on a CPU runs as compiled loops (:mod:`everypoint.motion.cadex.loops`).

No shape depends on a value, so the host never waits for the device. Coordinates keep their type; the networks run in
the type of their weights.
"""

from __future__ import annotations

from typing import NamedTuple

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor
from torch.autograd.function import once_differentiable

from everypoint.base.numerics.reproducible import linear
from everypoint.motion.cadex import monotone
from everypoint.motion.layers.couplings import has_compiled_loops

SLOPE = 0.01  # of the leaky rectifiers
POINTS_AT_ONCE = 16384  # on a CPU; with fewer, the additional calls cost more than the cache saves


class BlockWeights(NamedTuple):
    """Weights of one coupling's network; computed once per step."""

    table: Tensor  # [rows, width], first layer of the nodes of all planes, then of the times of all frames
    middle: Tensor  # [width / 2, width]
    middle_bias: Tensor
    last: Tensor  # [10, width / 2]
    last_bias: Tensor


class Stop(NamedTuple):
    """One coupling on the route of a point."""

    block: int
    axis: int  # the coordinate that it changes
    inverse: bool
    leg: int  # index of the frame that conditions it


class Route(NamedTuple):
    """The couplings that points pass through, without their weights."""

    stops: tuple[Stop, ...]
    resolutions: tuple[int, ...]  # nodes per side of the planes
    guard: float
    looped: bool = False  # whether compiled loops do the work


def run(route: Route, points: Tensor, frames: Tensor, blocks: tuple[BlockWeights, ...]) -> Tensor:
    """Points [3, N] after all stops of a route.

    Args:
        route: the stops.
        points: coordinates in rows.
        frames: int64 [legs, N], the points' frames.
        blocks: the weights.
    """
    looped = torch.is_grad_enabled() and has_compiled_loops(points.device) and blocks[0].table.dtype == torch.float32
    if looped:
        blocks = tuple(map(_padded, blocks))
    flat = (tensor for block in blocks for tensor in block)
    return _Chain.apply(route._replace(looped=looped), points.contiguous(), frames, *flat)


def _padded(block: BlockWeights) -> BlockWeights:
    """The same network with zeros that fill the last vector of both hidden layers."""
    from everypoint.base.numerics.vectors import LANES  # slow import

    second, first = (-width % LANES for width in block.middle.shape)
    return block._replace(
        table=F.pad(block.table, (0, first)) if first else block.table,
        middle=F.pad(block.middle, (0, first, 0, second)),
        middle_bias=F.pad(block.middle_bias, (0, second)),
        last=F.pad(block.last, (0, second)),
    )


class _Cells(NamedTuple):
    """Positions of n points in the planes, and the corners of their cells."""

    tanh: tuple[Tensor, Tensor]  # [n] each
    first: tuple[Tensor, ...]  # int32 [n] per plane: row of corner (0, 0)
    inside: tuple[tuple[Tensor, Tensor], ...]  # [n] each: position in the cell, 0..1, along both axes


class _Saved(NamedTuple):
    """Values of one stop that the backward pass needs."""

    stop: Stop
    frame: Tensor  # int64 [n]
    value: Tensor  # [n] the coordinate before the stop
    cells: _Cells
    hidden: Tensor  # [n, width]
    second: Tensor  # [n, width / 2]
    share: Tensor  # [10, n]


class _Looped(NamedTuple):
    """What the compiled loops keep for the backward pass."""

    stop: Stop
    inputs: tuple  # of the network, with its second layer
    by_raw: np.ndarray  # [n, 10] derivatives of the result by the raw parameters
    by_value: Tensor  # [n]


def _cells(kept: tuple[Tensor, Tensor], resolutions: tuple[int, ...], kind: torch.dtype) -> _Cells:
    a, b = (coordinate.to(kind).tanh() for coordinate in kept)
    first, inside, offset = [], [], 0
    for size in resolutions:
        where = ((a + 1) * ((size - 1) / 2), (b + 1) * ((size - 1) / 2))
        low = [at.floor().nan_to_num_(0).clamp_(0, size - 2) for at in where]  # NaN stays a value, never an index
        inside.append((where[0] - low[0], where[1] - low[1]))
        first.append((low[0] * size + (low[1] + offset)).int())
        offset += size * size
    return _Cells((a, b), tuple(first), tuple(inside))


def _corners(cells: _Cells, resolutions: tuple[int, ...]) -> list[Tensor]:
    """Rows [n] of the four corners in each plane."""
    return [
        first + shift for first, size in zip(cells.first, resolutions, strict=True) for shift in (0, 1, size, size + 1)
    ]


def _weights(cells: _Cells) -> list[Tensor]:
    """Weights [n] of the same corners."""
    found = []
    for fa, fb in cells.inside:
        low_right, top_right = fa * fb, (1 - fa) * fb
        found += [1 - fa - top_right, top_right, fa - low_right, low_right]
    return found


def _slopes(cells: _Cells, resolutions: tuple[int, ...]) -> tuple[list[Tensor], list[Tensor]]:
    """Derivatives of the weights by the two coordinates in [-1, 1]."""
    by_a, by_b = [], []
    for (fa, fb), size in zip(cells.inside, resolutions, strict=True):
        half = (size - 1) / 2
        fa, fb = fa * half, fb * half
        rest_a, rest_b = half - fa, half - fb
        by_a += [-rest_b, -fb, rest_b, fb]
        by_b += [-rest_a, rest_a, -fa, fa]
    return by_a, by_b


def _columns(columns: list[Tensor]) -> Tensor:
    """Columns [n] side by side, [n, k]; on a CPU this is five times as fast as :func:`torch.stack`."""
    out = columns[0].new_empty(len(columns[0]), len(columns))
    for k, column in enumerate(columns):
        out[:, k] = column
    return out


def _mixed(table: Tensor, rows: Tensor, weights: list[Tensor]) -> Tensor:
    """Weighted sums [n, width] of rows [n, k]; detached, because gradients are computed explicitly."""
    return F.embedding_bag(rows, table.detach(), mode="sum", per_sample_weights=_columns(weights))


def _add_rows(into: Tensor, values: Tensor, rows: list[Tensor], weights: list[Tensor]) -> None:
    """Add ``values`` [n, width] times each of the weights [n] to the rows int32 [n] of ``into`` [rows, width]."""
    scaled = torch.empty_like(values)
    for row, weight in zip(rows, weights, strict=True):
        into.index_add_(0, row, torch.mul(values, weight[:, None], out=scaled))


def _leaky_back(grad: Tensor, out: Tensor) -> Tensor:
    """Gradient before the rectifier, written into ``grad``. The rectifier keeps the sign, so ``out`` suffices."""
    return torch.ops.aten.leaky_relu_backward.grad_input(grad, out, SLOPE, True, grad_input=grad)


def _pass(stop: Stop, coordinates: list[Tensor], block: BlockWeights, frame: Tensor, route: Route) -> _Saved:
    """Apply a coupling to the three coordinates [n] of points of frames [n], in place."""
    value = coordinates[stop.axis]
    kept = tuple(coordinates[axis] for axis in range(3) if axis != stop.axis)
    cells = _cells(kept, route.resolutions, block.table.dtype)
    rows = _columns([*_corners(cells, route.resolutions), (frame + _nodes(route)).int()])
    hidden = F.leaky_relu_(_mixed(block.table, rows, [*_weights(cells), torch.ones_like(cells.tanh[0])]), SLOPE)
    second, share = _network(hidden, block)
    at = monotone.pieces(value, share.to(value.dtype), route.guard, inverse=stop.inverse)
    coordinates[stop.axis] = monotone.evaluate(at)
    return _Saved(stop, frame, value, cells, hidden, second, share)


def _pass_back(grads: list[Tensor], saved: _Saved, block: BlockWeights, into: BlockWeights, route: Route) -> None:
    """Carry the gradients [n] of the three coordinates back, in place; those of the weights are added to ``into``."""
    stop, grad = saved.stop, grads[saved.stop.axis]
    at = monotone.pieces(saved.value.to(grad.dtype), saved.share, route.guard, inverse=stop.inverse)
    grads[stop.axis], raw = monotone.gradients(at, grad, saved.share, route.guard, inverse=stop.inverse)  # [n], [10, n]
    kept = [axis for axis in range(3) if axis != stop.axis]
    of_kept = _planes_back(_network_back(raw, saved, block, into), saved, block.table, into.table, route)
    for axis, more in zip(kept, of_kept, strict=True):
        grads[axis] = grads[axis] + more


def _network(hidden: Tensor, block: BlockWeights) -> tuple[Tensor, Tensor]:
    """The second hidden layer [n, width / 2] and the sigmoids [10, n] from the first [n, width]."""
    second = F.leaky_relu_(linear(hidden, block.middle, block.middle_bias), SLOPE)
    return second, torch.addmm(block.last_bias[:, None], block.last, second.t()).sigmoid_()


def _network_back(raw: Tensor, saved: _Saved, block: BlockWeights, into: BlockWeights) -> Tensor:
    """The gradient [n, width] of the first layer from that of the raw parameters [10, n]."""
    into.last.addmm_(raw, saved.second)
    into.last_bias.add_(raw.sum(1))
    of_second = _leaky_back(torch.mm(raw.t(), block.last), saved.second)
    into.middle.addmm_(of_second.t(), saved.hidden)
    into.middle_bias.add_(of_second.sum(0))
    return _leaky_back(linear(of_second, block.middle.t()), saved.hidden)


def _planes_back(of_hidden: Tensor, saved: _Saved, table: Tensor, into: Tensor, route: Route) -> list[Tensor]:
    """The gradients [n] of the two kept coordinates from that of the first layer."""
    corners, cells = _corners(saved.cells, route.resolutions), saved.cells
    times, once = (saved.frame + _nodes(route)).int(), torch.ones_like(cells.tanh[0])
    _add_rows(into, of_hidden, [*corners, times], [*_weights(cells), once])
    rows, axes = _columns(corners), zip(cells.tanh, _slopes(cells, route.resolutions), strict=True)
    return [_mixed(table, rows, slopes).mul_(of_hidden).sum(1).mul_(1 - tanh * tanh) for tanh, slopes in axes]


def _looped(stop: Stop, coordinates: list[Tensor], block: BlockWeights, frame: Tensor, route: Route) -> _Looped:
    """:func:`_pass` with compiled loops."""
    from everypoint.motion.cadex import loops  # slow import

    kept = _columns([of.float().tanh() for axis, of in enumerate(coordinates) if axis != stop.axis])
    second, by_value = kept.new_empty(len(kept), len(block.middle)), kept.new_empty(len(kept))
    times = frame.numpy() + _nodes(route)
    layout = loops.Layout(route.resolutions, tuple(range(block.table.shape[1] // loops.LANES)))
    inputs = _arrays(block), layout, kept.numpy(), times, np.float32(SLOPE), second.numpy()
    loops.network(*inputs)
    share = F.linear(second, block.last, block.last_bias).sigmoid_().numpy()
    coordinates[stop.axis] = value = coordinates[stop.axis].clone()
    loops.monotone(value.numpy(), share, route.guard, stop.inverse, by_value.numpy())
    return _Looped(stop, inputs, share, by_value)


def _looped_back(grads: list[Tensor], saved: _Looped, block: BlockWeights, into: BlockWeights, route: Route) -> None:
    """:func:`_pass_back` with compiled loops."""
    from everypoint.motion.cadex import loops

    grad = grads.pop(saved.stop.axis)
    of_kept = torch.from_numpy(loops.network_back(*saved.inputs, saved.by_raw, grad.numpy(), _arrays(into)))
    grads[:] = [other + more for other, more in zip(grads, of_kept.unbind(1), strict=True)]
    grads.insert(saved.stop.axis, grad * saved.by_value)


def _arrays(block: BlockWeights) -> tuple[np.ndarray, ...]:
    return tuple(tensor.detach().numpy() for tensor in block)


class _Chain(torch.autograd.Function):
    """:func:`run`."""

    @staticmethod
    def forward(
        ctx: torch.autograd.function.FunctionCtx, route: Route, points: Tensor, frames: Tensor, *flat: Tensor
    ) -> Tensor:
        blocks = grouped(flat)
        out, ctx.saved = torch.empty_like(points), []
        keep = any(ctx.needs_input_grad)
        apply, ctx.back = (_looped, _looped_back) if route.looped else (_pass, _pass_back)
        for columns in _parts(points):
            coordinates, kept_of_part = list(points[:, columns].unbind(0)), []
            for stop in route.stops:
                saved = apply(stop, coordinates, blocks[stop.block], frames[stop.leg, columns], route)
                if keep:
                    kept_of_part.append(saved)
            torch.stack(coordinates, out=out[:, columns])
            ctx.saved.append(kept_of_part)
        ctx.route = route
        ctx.save_for_backward(points, *flat)
        return out

    @staticmethod
    @once_differentiable
    def backward(ctx: torch.autograd.function.FunctionCtx, grad: Tensor) -> tuple[Tensor | None, ...]:
        points, *flat = ctx.saved_tensors
        route, blocks = ctx.route, grouped(flat)
        into = grouped([torch.zeros_like(tensor) for tensor in flat])
        of_points = torch.empty_like(points)
        grad = grad.to(blocks[0].table.dtype).contiguous()  # the networks' gradients need no higher precision
        for columns, saved in zip(_parts(points), ctx.saved, strict=True):
            grads = list(grad[:, columns].unbind(0))
            for kept in reversed(saved):
                ctx.back(grads, kept, blocks[kept.stop.block], into[kept.stop.block], route)
            of_points[:, columns] = torch.stack(grads)
        return None, of_points, None, *(tensor for block in into for tensor in block)


def grouped(flat: list[Tensor] | tuple[Tensor, ...]) -> tuple[BlockWeights, ...]:
    """The weights of all blocks, from a flat list of their tensors."""
    size = len(BlockWeights._fields)
    return tuple(BlockWeights(*flat[k : k + size]) for k in range(0, len(flat), size))


def _nodes(route: Route) -> int:
    """Number of nodes of all planes, which is the table's first row of times."""
    return sum(size * size for size in route.resolutions)


def _parts(points: Tensor) -> list[slice]:
    """Parts of the points that fit a processor's cache; on other devices, one part."""
    count = points.shape[1]
    at_once = POINTS_AT_ONCE if points.device.type == "cpu" else max(count, 1)
    return [slice(start, min(start + at_once, count)) for start in range(0, count, at_once)]
