"""All of a CaDeX++ coupling but its matrix products as compiled loops, for training on a CPU.

:mod:`everypoint.motion.cadex.fused` has the same in torch, and :mod:`everypoint.motion.cadex.monotone` the
formulas of the piecewise-linear function.
"""

from __future__ import annotations

import numpy as np

from everypoint.numerics.compiled import compiled

ONE, ZERO = np.float32(1), np.float32(0)


@compiled
def _cell(coordinate: np.float32, size: int) -> tuple[int, np.float32]:
    """The lower node of a coordinate in [-1, 1] and the position after it. NaN stays a value and is never an index."""
    where = (coordinate + ONE) * np.float32((size - 1) / 2)
    low = min(int(where), size - 2) if where > 0 else 0
    return low, where - np.float32(low)


@compiled
def look_up(
    table: np.ndarray, sizes: np.ndarray, kept: np.ndarray, frames: np.ndarray, slope: np.float32, out: np.ndarray
) -> None:
    """Write the first hidden layer [n, width] at ``kept`` [2, n], from planes of these sizes and then the times."""
    nodes, width = (sizes * sizes).sum(), table.shape[1]
    for n in range(len(out)):
        hidden, first = out[n], 0
        time = table[nodes + frames[n]]
        for k in range(width):
            hidden[k] = time[k]
        for size in sizes:
            (row, a), (column, b) = _cell(kept[0, n], size), _cell(kept[1, n], size)
            at, first = first + row * size + column, first + size * size
            upper, lower = table[at : at + 2], table[at + size : at + size + 2]
            w00, w01, w10, w11 = (ONE - a) * (ONE - b), (ONE - a) * b, a * (ONE - b), a * b
            for k in range(width):
                hidden[k] += w00 * upper[0, k] + w01 * upper[1, k] + w10 * lower[0, k] + w11 * lower[1, k]
        for k in range(width):
            hidden[k] = hidden[k] * (ONE if hidden[k] > 0 else slope)


@compiled
def look_up_back(
    table: np.ndarray,
    sizes: np.ndarray,
    kept: np.ndarray,
    frames: np.ndarray,
    grad: np.ndarray,
    of_table: np.ndarray,
    of_kept: np.ndarray,
) -> None:
    """From the gradient [n, width] before the rectifier, add the table's and write that [2, n] before the tanh."""
    nodes, width = (sizes * sizes).sum(), table.shape[1]
    for n in range(len(grad)):
        given, first, by_a, by_b = grad[n], 0, ZERO, ZERO
        time = of_table[nodes + frames[n]]
        for k in range(width):
            time[k] += given[k]
        for size in sizes:
            (row, a), (column, b) = _cell(kept[0, n], size), _cell(kept[1, n], size)
            at, first = first + row * size + column, first + size * size
            upper, lower = table[at : at + 2], table[at + size : at + size + 2]
            d00, d01, d10, d11 = ZERO, ZERO, ZERO, ZERO
            for k in range(width):
                d00, d01 = d00 + given[k] * upper[0, k], d01 + given[k] * upper[1, k]
                d10, d11 = d10 + given[k] * lower[0, k], d11 + given[k] * lower[1, k]
            by_a += np.float32((size - 1) / 2) * ((d10 - d00) * (ONE - b) + (d11 - d01) * b)
            by_b += np.float32((size - 1) / 2) * ((d01 - d00) * (ONE - a) + (d11 - d10) * a)
            for corner in range(4):
                into = of_table[at + (corner >> 1) * size + (corner & 1)]
                weight = (a if corner >> 1 else ONE - a) * (b if corner & 1 else ONE - b)
                for k in range(width):
                    into[k] += weight * given[k]
        of_kept[0, n], of_kept[1, n] = by_a * (ONE - kept[0, n] ** 2), by_b * (ONE - kept[1, n] ** 2)


@compiled
def monotone(
    value: np.ndarray, share: np.ndarray, guard: float, inverse: bool, out: np.ndarray, slopes: np.ndarray
) -> None:
    """Write f(v) [n] of the sigmoids ``share`` [10, n], and its derivatives [11, n] by the raw parameters and by v."""
    a, b = (4, 0) if inverse else (0, 4)  # first rows of the spacings in the argument and in the value
    for n in range(len(value)):
        v, rest = value[n], 1 - guard
        a0, a1 = guard + rest * share[a, n], guard + rest * share[a + 1, n]
        a2, a3 = guard + rest * share[a + 2, n], guard + rest * share[a + 3, n]
        b0, b1 = guard + rest * share[b, n], guard + rest * share[b + 1, n]
        b2, b3 = guard + rest * share[b + 2, n], guard + rest * share[b + 3, n]
        left, right = 2 * guard + (2 - 4 * guard) * share[8, n], 2 * guard + (2 - 4 * guard) * share[9, n]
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
        out[n] = (t0 - 1) * b0 + (t1 - 1) * b1 + t1 * b2 + t2 * b3 + slope * (below + above)
        for k, by_b in enumerate((t0 - 1, t1 - 1, t1, t2)):
            slopes[a + k, n], slopes[b + k, n] = -slope * rest * by_b, rest * by_b
        tail = (2 - 4 * guard) * (-slope * slope if inverse else 1.0)
        slopes[8, n], slopes[9, n], slopes[10, n] = tail * below, tail * above, slope
    for k in range(10):
        for n in range(len(value)):
            slopes[k, n] *= share[k, n] * (ONE - share[k, n])
