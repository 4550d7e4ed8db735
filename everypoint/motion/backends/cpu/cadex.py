"""CaDeX++'s chain of couplings and its gradient as compiled loops.

:meth:`everypoint.motion.cadex.method.CadexBijection.couple` is the plain form. ``block`` is the :func:`padded` arrays
of one coupling. Threads share out the points, and then the couplings, whose tables are too large for one gradient per
part of the batch.
"""

from collections.abc import Sequence
from typing import Any, NamedTuple, override

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor
from torch.autograd.function import once_differentiable

from everypoint.base.host.threads import for_each
from everypoint.base.numerics.compiled import compiled, inlined, subroutine
from everypoint.base.numerics.reproducible import subnormals_flushed
from everypoint.base.numerics.vectors import LANES, larger, load, store, total, zeros
from everypoint.motion.backends.cpu.parts import PART, TILE, in_parts, part_count, stops_of
from everypoint.motion.cadex.method import SLOPE, CadexBijection, Parts
from everypoint.motion.layers.couplings import Pass

ONE, HALF, ZERO = np.float32(1), np.float32(0.5), np.float32(0)
SATURATED = np.float32(9)  # from which tanh is 1 in single precision
Arrays = tuple[np.ndarray, ...]


class Layout(NamedTuple):
    """Of the first layer's table."""

    sizes: tuple[int, ...]  # nodes per side of the planes
    vectors: tuple[int, ...]  # of a row. The compiler knows the length of a tuple, and unrolls loops over a row


@inlined
def _cell(coordinate: np.float32, size: int) -> tuple[int, np.float32]:
    """The lower node of a coordinate in [-1, 1] and the position after it. NaN stays a value and is never an index."""
    where = (coordinate + ONE) * np.float32((size - 1) / 2)
    low = min(int(where), size - 2) if where > 0 else 0
    return low, where - np.float32(low)


@subroutine
def _look_up(
    table: np.ndarray, layout: Layout, kept: np.ndarray, times: np.ndarray, slope: np.float32, out: np.ndarray
) -> None:
    """Write the first hidden layer [n, width] at ``kept`` [n, 2], from the planes and the rows ``times``."""
    width = LANES * len(layout.vectors)
    for n in range(len(out)):
        for k in range(0, width, LANES):
            store(out, n * width + k, load(table, times[n] * width + k))
    first = 0
    for size in layout.sizes:
        for n in range(len(out)):
            (row, a), (column, b) = _cell(kept[n, 0], size), _cell(kept[n, 1], size)
            upper = (first + row * size + column) * width
            lower = upper + size * width
            w00, w01, w10, w11 = (ONE - a) * (ONE - b), (ONE - a) * b, a * (ONE - b), a * b
            for k in range(0, width, LANES):
                part = load(out, n * width + k) + w00 * load(table, upper + k) + w01 * load(table, upper + width + k)
                store(out, n * width + k, part + w10 * load(table, lower + k) + w11 * load(table, lower + width + k))
        first += size * size
    for k in range(0, out.size, LANES):
        store(out, k, larger(slope * load(out, k), load(out, k)))


@inlined
def _add(array: np.ndarray, index: int, vector: np.ndarray) -> None:
    store(array, index, load(array, index) + vector)


@subroutine
def _look_up_back(table: np.ndarray, layout: Layout, kept: np.ndarray, grad: np.ndarray, of_kept: np.ndarray) -> None:
    """From the gradient [n, width] before the rectifier, add that [n, 2] before the tanh."""
    width, first = LANES * len(layout.vectors), 0
    for size in layout.sizes:
        half = np.float32((size - 1) / 2)
        for n in range(len(grad)):
            (row, a), (column, b) = _cell(kept[n, 0], size), _cell(kept[n, 1], size)
            upper = (first + row * size + column) * width
            lower = upper + size * width
            d00 = d01 = d10 = d11 = zeros()
            for k in range(0, width, LANES):
                given = load(grad, n * width + k)
                d00, d01 = d00 + given * load(table, upper + k), d01 + given * load(table, upper + width + k)
                d10, d11 = d10 + given * load(table, lower + k), d11 + given * load(table, lower + width + k)
            of_kept[n, 0] += half * (ONE - kept[n, 0] ** 2) * total((d10 - d00) * (ONE - b) + (d11 - d01) * b)
            of_kept[n, 1] += half * (ONE - kept[n, 1] ** 2) * total((d01 - d00) * (ONE - a) + (d11 - d10) * a)
        first += size * size


@compiled
def _add_to_table(layout: Layout, kept: np.ndarray, times: np.ndarray, grad: np.ndarray, of_table: np.ndarray) -> None:
    """From the gradient [n, width] before the rectifier, add the table's."""
    width, first = LANES * len(layout.vectors), 0
    for n in range(len(grad)):
        for k in range(0, width, LANES):
            _add(of_table, times[n] * width + k, load(grad, n * width + k))
    for size in layout.sizes:
        for n in range(len(grad)):
            (row, a), (column, b) = _cell(kept[n, 0], size), _cell(kept[n, 1], size)
            upper = (first + row * size + column) * width
            lower = upper + size * width
            for k in range(0, width, LANES):
                given = load(grad, n * width + k)
                _add(of_table, upper + k, (ONE - a) * (ONE - b) * given)
                _add(of_table, upper + width + k, (ONE - a) * b * given)
                _add(of_table, lower + k, a * (ONE - b) * given)
                _add(of_table, lower + width + k, a * b * given)
        first += size * size


@subroutine
def _leaky_back(grad: np.ndarray, out: np.ndarray, slope: np.float32) -> None:
    for k in range(grad.size):
        grad.flat[k] *= ONE if out.flat[k] > 0 else slope


@subroutine
def _add_product(into: np.ndarray, grad: np.ndarray, inputs: np.ndarray) -> None:
    product = np.dot(grad.T, inputs)
    for k in range(0, into.size, LANES):
        _add(into, k, load(product, k))


@subroutine
def _network(
    block: Arrays, layout: Layout, kept: np.ndarray, times: np.ndarray, slope: np.float32, second: np.ndarray
) -> None:
    """Write the second hidden layer [n, width / 2]."""
    table, middle, bias = block[0], np.ascontiguousarray(block[1].T), block[2]
    room = np.empty((TILE, table.shape[1]), np.float32)
    for first in range(0, len(kept), TILE):
        out = second[first : first + TILE]
        hidden = room[: len(out)]
        _look_up(table, layout, kept[first:], times[first:], slope, hidden)
        np.dot(hidden, middle, out)
        for row in range(0, out.size, len(bias)):
            for k in range(0, len(bias), LANES):
                value = load(out, row + k) + load(bias, k)
                store(out, row + k, larger(slope * value, value))


@subroutine
def _network_back(
    block: Arrays,
    layout: Layout,
    kept: np.ndarray,
    times: np.ndarray,
    slope: np.float32,
    second: np.ndarray,
    by_raw: np.ndarray,
    grad: np.ndarray,
    of_first: np.ndarray,
    into: Arrays,
) -> np.ndarray:
    """The gradient [n, 2] before the tanh from that of the result [n].

    ``of_first`` [n, width] gets that of the first layer. Those of the later weights are added to ``into``.
    """
    table, middle, _, last, _ = block
    of_middle, of_bias, of_last, of_last_bias = into
    of_kept = np.zeros_like(kept)
    for first in range(0, len(kept), TILE):
        tile = slice(first, first + TILE)
        of_raw = np.empty_like(by_raw[tile])
        for n in range(len(of_raw)):
            for k in range(10):
                of_raw[n, k] = by_raw[first + n, k] * grad[first + n]
                of_last_bias[k] += of_raw[n, k]
        _add_product(of_last, of_raw, second[tile])
        of_second = np.dot(of_raw, last)
        _leaky_back(of_second, second[tile], slope)
        for row in range(0, of_second.size, len(of_bias)):
            for k in range(0, len(of_bias), LANES):
                _add(of_bias, k, load(of_second, row + k))
        of_hidden = np.dot(of_second, middle, of_first[tile])
        hidden = np.empty_like(of_hidden)
        _look_up(table, layout, kept[tile], times[tile], slope, hidden)  # again, which is faster than storing it
        _add_product(of_middle, of_second, hidden)
        _leaky_back(of_hidden, hidden, slope)
        _look_up_back(table, layout, kept[tile], of_hidden, of_kept[tile])
    return of_kept


@subroutine
def _monotone(value: np.ndarray, share: np.ndarray, guard: float, inverse: bool, slope_at: np.ndarray) -> None:
    """Replace v [n] by f(v), and the sigmoids ``share`` [n, 10] by its derivatives by the raw parameters.

    ``slope_at`` [n] gets those by v.
    """
    a, b = (4, 0) if inverse else (0, 4)  # first columns of the spacings in the argument and in the value
    for n in range(len(value)):
        v, rest = value[n], 1 - guard
        a0, a1 = guard + rest * share[n, a], guard + rest * share[n, a + 1]
        a2, a3 = guard + rest * share[n, a + 2], guard + rest * share[n, a + 3]
        b0, b1 = guard + rest * share[n, b], guard + rest * share[n, b + 1]
        b2, b3 = guard + rest * share[n, b + 2], guard + rest * share[n, b + 3]
        left, right = 2 * guard + (2 - 4 * guard) * share[n, 8], 2 * guard + (2 - 4 * guard) * share[n, 9]
        t0, t1, t2, below, above = 1.0, 1.0, 0.0, 0.0, 0.0
        if v < -a1 - a0:
            t0, t1, below, slope = 0.0, 0.0, v + a1 + a0, 1 / left if inverse else left
        elif v <= -a1:
            t0, t1, slope = (v + a1 + a0) / a0, 0.0, b0 / a0
        elif v <= a2:
            t1, slope = (v + a1) / (a1 + a2), (b1 + b2) / (a1 + a2)
        elif v <= a2 + a3:
            t2, slope = (v - a2) / a3, b3 / a3
        else:
            t2, above, slope = 1.0, v - a2 - a3, 1 / right if inverse else right
        value[n] = (t0 - 1) * b0 + (t1 - 1) * b1 + t1 * b2 + t2 * b3 + slope * (below + above)
        for k, by_b in enumerate((t0 - 1, t1 - 1, t1, t2)):
            share[n, a + k] *= (ONE - share[n, a + k]) * np.float32(-slope * rest * by_b)
            share[n, b + k] *= (ONE - share[n, b + k]) * np.float32(rest * by_b)
        tail = (2 - 4 * guard) * (-slope * slope if inverse else 1.0)
        share[n, 8] *= (ONE - share[n, 8]) * np.float32(tail * below)
        share[n, 9] *= (ONE - share[n, 9]) * np.float32(tail * above)
        slope_at[n] = slope


class Route(NamedTuple):
    """The couplings that N points pass through, without their weights."""

    stops: np.ndarray  # int [S, 4]: the block, the axis that it changes, whether to invert it, its row of ``times``
    times: np.ndarray  # int [passes, N], the rows of the points' frames in the tables
    layout: Layout
    guard: float
    slope: np.float32  # of the leaky rectifiers


class Saved(NamedTuple):
    """What the backward pass needs of S stops."""

    kept: np.ndarray  # [S, N, 2], after the tanh
    second: np.ndarray  # [S, N, width / 2], the second hidden layer
    by_raw: np.ndarray  # [S, N, 10], the derivatives by the raw parameters
    by_value: np.ndarray  # [S, N]


@subroutine
def _tanh(values: np.ndarray, factor: np.float32, offset: np.float32) -> None:
    """Replace each v by factor tanh(factor v) + offset, to within 1e-6. Calls of the library's would not be vectorised.

    Lambert's continued fraction gives p / q = tanh(v / 4), and the angle is then doubled twice.
    """
    for k in range(len(values)):
        x = factor * values[k]
        x = np.float32(0.25) * (SATURATED if x > SATURATED else -SATURATED if x < -SATURATED else x)
        s = x * x
        p = x * (ONE + s * (np.float32(5 / 39) + s * (np.float32(2 / 715) + s * np.float32(1 / 135135))))
        q = ONE + s * (np.float32(6 / 13) + s * (np.float32(10 / 429) + s * np.float32(4 / 19305)))
        p, q = (p + p) * q, p * p + q * q
        values[k] = factor * (p + p) * q / (p * p + q * q) + offset


@subroutine
def _block(weights: Arrays, block: int) -> Arrays:
    return weights[0][block], weights[1][block], weights[2][block], weights[3][block], weights[4][block]


@compiled
def _forward(weights: Arrays, route: Route, points: np.ndarray, saved: Saved, begin: int, end: int) -> None:
    """Move the columns from ``begin`` to ``end`` of points [3, N] in place, and fill their share of ``saved``."""
    for stop in range(len(route.stops)):
        number, axis, inverse, row = route.stops[stop]
        block = _block(weights, number)
        for first in range(begin, end, PART):
            part = slice(first, min(first + PART, end))
            kept, second, shares = saved.kept[stop][part], saved.second[stop][part], saved.by_raw[stop][part]
            for n in range(len(kept)):
                for k in range(2):
                    kept[n, k] = points[k + (k >= axis), first + n]
            _tanh(kept.reshape(-1), ONE, ZERO)
            _network(block, route.layout, kept, route.times[row][part], route.slope, second)
            np.dot(second, block[3].T, shares)
            for n in range(len(shares)):
                for k in range(shares.shape[1]):
                    shares[n, k] += block[4][k]
            _tanh(shares.reshape(-1), HALF, HALF)  # the sigmoid
            _monotone(points[axis][part], shares, route.guard, inverse > 0, saved.by_value[stop][part])


@compiled
def _backward(
    weights: Arrays,
    route: Route,
    saved: Saved,
    of_points: np.ndarray,
    of_first: np.ndarray,
    into: Arrays,
    begin: int,
    end: int,
) -> None:
    """Turn these columns of the gradient [3, N] of the moved points into that of the given ones.

    ``of_first`` [S, N, width] gets the gradients of the first layers, and ``into`` each part's of the later weights.
    """
    for stop in range(len(route.stops) - 1, -1, -1):
        number, axis, _, row = route.stops[stop]
        for first in range(begin, end, PART):
            part, own = slice(first, min(first + PART, end)), (first // PART, number)
            of_kept = _network_back(
                _block(weights, number),
                route.layout,
                saved.kept[stop][part],
                route.times[row][part],
                route.slope,
                saved.second[stop][part],
                saved.by_raw[stop][part],
                of_points[axis][part],
                of_first[stop][part],
                (into[0][own], into[1][own], into[2][own], into[3][own]),
            )
            for n in range(len(of_kept)):
                of_points[axis, first + n] *= saved.by_value[stop, first + n]
                for k in range(2):
                    of_points[k + (k >= axis), first + n] += of_kept[n, k]


def suits(chain: CadexBijection) -> bool:
    """The loops take every size of the networks."""
    return True


def through(chain: CadexBijection, points: Tensor, passes: Sequence[Pass], parts: Parts) -> Tensor:
    """Points [N, 3] after some passes through all couplings."""
    each = (padded(table, *middle, *last) for table, (middle, last) in parts)
    weights = [torch.stack(of_blocks) for of_blocks in zip(*each, strict=True)]
    layout = Layout(chain.resolutions, tuple(range(weights[0].shape[2] // LANES)))
    first_time = sum(size * size for size in chain.resolutions)  # in a table, the times follow the planes
    times = np.stack([frame.numpy() for frame, _ in passes]) + first_time
    route = Route(stops_of(chain.axes, passes), times, layout, chain.guard, np.float32(SLOPE))
    return Couplings.apply(points.T, route, *weights).T


def padded(table: Tensor, middle: Tensor, middle_bias: Any, last: Tensor, last_bias: Any) -> list[Tensor]:
    """The same network with zeros that fill the last vector of both hidden layers."""
    second, first = (-width % LANES for width in middle.shape)
    table, middle = F.pad(table, (0, first)) if first else table, F.pad(middle, (0, first, 0, second))
    return [table, middle, F.pad(middle_bias, (0, second)), F.pad(last, (0, second)), last_bias]


class Couplings(torch.autograd.Function):
    """Points [3, N] after all stops of a route. ``weights`` are the :func:`padded` tensors, stacked over the blocks."""

    @staticmethod
    @override
    def forward(ctx: Any, points: Tensor, route: Route, *weights: Tensor) -> Tensor:
        """Move the points."""
        moved, arrays = points.numpy().copy(), tuple(tensor.detach().numpy() for tensor in weights)
        (stops, count), (_, parameters, second) = (len(route.stops), points.shape[1]), arrays[3].shape
        saved = Saved(*(np.empty((stops, count, *own), np.float32) for own in ([2], [second], [parameters], [])))
        in_parts(_forward, count, arrays, route, moved, saved)
        ctx.given = arrays, route, saved
        return torch.from_numpy(moved)

    @staticmethod
    @once_differentiable
    @override
    def backward(ctx: Any, grad: Tensor) -> tuple[Tensor | None, ...]:
        """Gradients of the points and of the weights. They need no more than single precision."""
        weights, route, saved = ctx.given
        count, of_tables = grad.shape[1], np.empty_like(weights[0])
        of_points = grad.numpy().astype(np.float32, "C")
        of_first = np.empty((len(route.stops), count, of_tables.shape[2]), np.float32)
        into = tuple(np.zeros((part_count(count), *array.shape), np.float32) for array in weights[1:])
        in_parts(_backward, count, weights, route, saved, of_points, of_first, into)

        @subnormals_flushed()
        def fill_table(block: int) -> None:
            of_tables[block] = 0
            for stop in np.flatnonzero(route.stops[:, 0] == block):
                times = route.times[route.stops[stop, 3]]
                _add_to_table(route.layout, saved.kept[stop], times, of_first[stop], of_tables[block])

        for_each(fill_table, range(len(of_tables)))
        of_weights = of_tables, *(of.sum(0) for of in into)
        return torch.from_numpy(of_points).to(grad.dtype), None, *map(torch.from_numpy, of_weights)
