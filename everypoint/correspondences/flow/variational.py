"""The variational refinement of DIS (Kroeger et al., ECCV 2016, section 2.3), compiled.

The linear systems are solved by red-black over-relaxation. Images are flat, with rows of an odd length, so red pixels
are the even ones. Each colour has its own planes, in which a vector's neighbours are vectors too.
"""

import numpy as np

from everypoint.base.numerics.compiled import compiled, inlined, subroutine
from everypoint.base.numerics.vectors import (
    LANES,
    WIDE_LANES,
    aligned_array,
    floor,
    gather,
    larger,
    load,
    root,
    store,
    store_apart,
)
from everypoint.base.numerics.vectors import load_wide as wide
from everypoint.correspondences.flow.inverse_search import BORDER

BRIGHTNESS, GRADIENT = 5.0, 10.0  # weights of their constancy
FLAT, EPSILON = 1e-2, 1e-4  # added to squared gradients, and under the roots of the robust penalty
SWEEPS, RELAXATION = 5, 1.6
RAMP = np.arange(LANES, dtype=np.float32)
MARGIN = 2  # px around the image, which second derivatives read
# Planes: mean and difference of the images; the first and the current flow; 1 in the image; the weights towards two
# neighbours; and the linear system, whose diagonal is inverted.
MEAN, CHANGE, U0, V0, U, V, INSIDE, RIGHT, DOWN, A11, A22, A12, B1, B2, PLANES = range(15)


def workspace(height: int, width: int) -> np.ndarray:
    """Memory [PLANES, 2, n] for any number of refinements of one size."""
    inside = np.pad(np.ones((height, width), bool), ((MARGIN, MARGIN + 2), (MARGIN, MARGIN + 1 - width % 2))).ravel()
    length = 16 * (len(inside) // 32 + 1 | 1)  # planes start in different cache sets
    work = aligned_array((PLANES, 2, length), np.zeros, first=width + 2 * MARGIN | 1)  # where the passes start
    work[INSIDE].T.flat[: len(inside)] = inside
    return work


@inlined
def _index(work: np.ndarray, pixel: int) -> int:
    return (pixel & 1) * work.shape[2] + (pixel >> 1)


@inlined
def _offsets(work: np.ndarray, colour: int, row: int) -> tuple[int, int, int, int, int]:
    """From a pixel's index to the same in the next plane, and to its left, right, upper and lower neighbours."""
    right = (1 - 2 * colour) * work.shape[2] + colour
    return 2 * work.shape[2], right - 1, right, right - 1 - row // 2, right + row // 2


@subroutine
def _warp(first: np.ndarray, second: np.ndarray, sums: np.ndarray, work: np.ndarray, y: int, row: int) -> None:
    """Fill one row of the workspace, whose margins repeat the image's edges."""
    height, width, plane = sums.shape[1], sums.shape[2], 2 * work.shape[2]
    i = min(max(y - MARGIN, 0), height - 1)
    for start in range(0, width, LANES):
        j = min(start, width - LANES)
        share, k = 1 / load(sums, (2 * height + i) * width + j), y * row + j + MARGIN
        u, v = share * load(sums, i * width + j), share * load(sums, (height + i) * width + j)
        across = width + BORDER - larger(width - larger(u + j + load(RAMP, 0), 0), 0)
        down = height + BORDER - larger(height - larger(v + i, 0), 0)
        left, top, here = floor(across), floor(down), load(first, (i + BORDER) * first.shape[1] + j + BORDER)
        (a, b), (c, d) = gather(second, left, top), gather(second, left, top + 1)
        a, c = a + (across - left) * (b - a), c + (across - left) * (d - c)
        change, even, odd = a + (down - top) * (c - a) - here, _index(work, k), _index(work, k + 1)
        for number, values in enumerate((here + change / 2, change, u, v, u, v)):
            store_apart(work, number * plane + even, number * plane + odd, values)
    flat = work.reshape(PLANES, plane)
    for x in (0, 1, width + MARGIN, row - 2, row - 1):
        inner = y * row + min(max(x, MARGIN), width + MARGIN - 1)
        for number in range(INSIDE):
            flat[number, _index(work, y * row + x)] = flat[number, _index(work, inner)]


@subroutine
def _smoothness(work: np.ndarray, offsets: tuple, start: int, stop: int, alpha: float) -> None:
    plane, _, right, _, down = offsets
    for k in range(start, stop, WIDE_LANES):
        u, v, inside = U * plane + k, V * plane + k, INSIDE * plane + k
        ux, vx = wide(work, u + right) - wide(work, u), wide(work, v + right) - wide(work, v)
        uy, vy = wide(work, u + down) - wide(work, u), wide(work, v + down) - wide(work, v)
        across, below = wide(work, inside + right), wide(work, inside + down)
        weight = alpha * wide(work, inside) / root(across * (ux * ux + vx * vx) + below * (uy * uy + vy * vy) + EPSILON)
        store(work, RIGHT * plane + k, weight * across)
        store(work, DOWN * plane + k, weight * below)


@subroutine
def _system(work: np.ndarray, offsets: tuple, start: int, stop: int) -> None:
    """Linearise the data terms. Differences span two pixels, so those in time are doubled."""
    plane, left, right, up, down = offsets
    row, half = down - up, down - right
    for k in range(start, stop, WIDE_LANES):
        z, twice = CHANGE * plane + k, 2 * wide(work, k)
        x, y, t = (
            wide(work, k + right) - wide(work, k + left),
            wide(work, k + down) - wide(work, k + up),
            2 * wide(work, z),
        )
        xx, yy = wide(work, k + 1) + wide(work, k - 1) - twice, wide(work, k + row) + wide(work, k - row) - twice
        xy = wide(work, k + half + 1) + wide(work, k - half - 1) - wide(work, k + half) - wide(work, k - half)
        xt, yt = 2 * (wide(work, z + right) - wide(work, z + left)), 2 * (wide(work, z + down) - wide(work, z + up))
        u, v = wide(work, U0 * plane + k), wide(work, V0 * plane + k)
        du, dv = wide(work, U * plane + k) - u, wide(work, V * plane + k) - v
        w, wx, wy = 1 / (x * x + y * y + FLAT), 1 / (xx * xx + xy * xy + FLAT), 1 / (xy * xy + yy * yy + FLAT)
        e, ex, ey = t + x * du + y * dv, xt + xx * du + xy * dv, yt + xy * du + yy * dv
        robust = GRADIENT / root(wx * ex * ex + wy * ey * ey + EPSILON)
        w, wx, wy = w * BRIGHTNESS / root(w * e * e + EPSILON), wx * robust, wy * robust
        a, c = w * x * x + wx * xx * xx + wy * xy * xy + FLAT, w * y * y + wx * xy * xy + wy * yy * yy + FLAT
        b, across, below = w * x * y + wx * xx * xy + wy * xy * yy, RIGHT * plane + k, DOWN * plane + k
        around = wide(work, across) + wide(work, across + left) + wide(work, below) + wide(work, below + up)
        store(work, A11 * plane + k, RELAXATION / (a + around))
        store(work, A22 * plane + k, RELAXATION / (c + around))
        store(work, A12 * plane + k, b)
        store(work, B1 * plane + k, a * u + b * v - (w * x * t + wx * xx * xt + wy * xy * yt))
        store(work, B2 * plane + k, b * u + c * v - (w * y * t + wx * xy * xt + wy * yy * yt))


@subroutine
def _relax(work: np.ndarray, offsets: tuple, start: int, stop: int) -> None:
    plane, left, right, up, down = offsets
    for k in range(start, stop, WIDE_LANES):
        across, below, other = RIGHT * plane + k, DOWN * plane + k, wide(work, V * plane + k)
        a, b, c, d = wide(work, across + left), wide(work, across), wide(work, below + up), wide(work, below)
        for axis in range(2):
            at = (U + axis) * plane + k
            pull = a * wide(work, at + left) + b * wide(work, at + right) + c * wide(work, at + up)
            pull = pull + d * wide(work, at + down) + wide(work, (B1 + axis) * plane + k)
            pull = pull - other * wide(work, A12 * plane + k)
            other = (1 - RELAXATION) * wide(work, at) + pull * wide(work, (A11 + axis) * plane + k)
            store(work, at, other)


@subroutine
def _read_row(work: np.ndarray, first: int, out: np.ndarray) -> None:
    """Write the pairs (u, v) of the pixels from the number ``first`` on."""
    u, v = work[U, first & 1, first >> 1 :], work[V, first & 1, first >> 1 :]
    next_u, next_v = work[U, ~first & 1, (first + 1) >> 1 :], work[V, ~first & 1, (first + 1) >> 1 :]
    for x in range(len(out) // 4):
        out[4 * x], out[4 * x + 1], out[4 * x + 2], out[4 * x + 3] = u[x], v[x], next_u[x], next_v[x]
    if len(out) % 4:
        out[-2], out[-1] = u[len(out) // 4], v[len(out) // 4]


@compiled
def refine(
    first: np.ndarray, second: np.ndarray, sums: np.ndarray, work: np.ndarray, alpha: float, rounds: int
) -> np.ndarray:
    """The flow [h, w, 2] between two extended images, from the ``sums`` of their patches. ``alpha`` smooths it.

    Each pass follows the one before at the distance of a row, while that is in the processor's cache.
    """
    height, width = sums.shape[1:]
    row, passes = width + 2 * MARGIN | 1, 2 * (2 + SWEEPS)
    for y in range(height + 2 * MARGIN):
        _warp(first, second, sums, work, y, row)
    block, end = WIDE_LANES * (row // (2 * WIDE_LANES) + 1), (height + MARGIN) * row // 2
    for front in range(row, end + rounds * passes * block, block):
        for k in range(rounds * passes):
            start, offsets, base = front - k * block, _offsets(work, k % 2, row), k % 2 * work.shape[2]
            start, stop = base + max(start, row), base + min(start + block, end)
            if k % passes < 2:
                _smoothness(work, offsets, start, stop, alpha)
            elif k % passes < 4:
                _system(work, offsets, start, stop)
            else:
                _relax(work, offsets, start, stop)
    flow = np.empty((height, width, 2), np.float32)
    for y in range(height):
        _read_row(work, (y + MARGIN) * row + MARGIN, flow[y].reshape(-1))
    return flow
