"""The alignment and the search of :mod:`.alignment.patches` as compiled loops, one point after another."""

import numpy as np

from everypoint.base.numerics.compiled import compiled, inlined
from everypoint.base.numerics.lookups import colours_at, packed, per_point
from everypoint.trackers.alignment.patches import (
    COLOURS,
    HOPE,
    NOISE,
    OUTLIER,
    PLAIN,
    SETTLED,
    STEPS,
    STIFFNESS,
    Aligned,
    Patches,
    damping,
    grid,
    warps,
)

FARTHER = 0.02  # share by which a place must fit better for each px that a search goes
FAINT = 0.05  # share of a core's largest weight below which a pixel is left out of a search


def sample(image: np.ndarray, warp: np.ndarray, radius: int) -> np.ndarray:
    """See :func:`everypoint.trackers.alignment.patches.sample`."""
    found = np.empty((len(warp), 3, (2 * radius + 1) ** 2), np.float32)
    _sample(packed(image), per_point(0, warp)[1], grid(radius), found)
    return found


def align(
    patches: Patches,
    image: np.ndarray,
    warp: np.ndarray,
    stiffness: float = STIFFNESS,
    rows: np.ndarray | None = None,
    steps: int = STEPS,
) -> Aligned:
    """See :func:`everypoint.trackers.alignment.patches.align`. ``rows`` [N] choose each warp's patch without a copy."""
    own, count = tuple(np.ascontiguousarray(of, np.float32) for of in patches), len(warp)
    misfit, relit, deviation = np.empty((3, count), np.float32)
    colours, fits = (np.empty((count, *of.shape[1:]), np.float32) for of in (patches.colours, patches.core))
    found = Aligned(warp.astype(np.float32, "C"), colours, misfit, relit, fits, deviation)
    chosen = np.arange(count) if rows is None else np.ascontiguousarray(rows, np.int64)
    _align(own, chosen, packed(image), grid(patches.radius), damping(stiffness), steps, tuple(found))
    return found


def search(patches: Patches, image: np.ndarray, warp: np.ndarray, reach: int) -> np.ndarray:
    """The warps [N, 2, 3], moved by up to ``reach`` whole pixels to where the cores of the patches differ least."""
    offsets, best = grid(reach), np.empty(len(warp), np.int64)
    price = ((1 + FARTHER * np.hypot(*offsets[:2])) ** 2).reshape(2 * reach + 1, -1)
    _search(patches.colours, patches.core, sample(image, warp, patches.radius + reach), price, best)
    return warps(np.matvec(warp, offsets.T[best]), warp[..., :2])


@compiled
def _sample(image: tuple, warp: np.ndarray, offsets: np.ndarray, out: np.ndarray) -> None:
    for n in range(len(warp)):
        colours_at(image, warp[n], offsets, COLOURS, out[n])


@compiled
def _search(colours: np.ndarray, core: np.ndarray, around: np.ndarray, price: np.ndarray, best: np.ndarray) -> None:
    side, wide, places = int(np.sqrt(core.shape[1])), int(np.sqrt(around.shape[2])), len(price)
    total = np.empty((places - 1) * wide + places, np.float32)  # rows as wide as those of ``around``: one long loop
    for n in range(len(best)):
        total[:], least, counted = 0, 0.0, 0.0
        for weight in core[n]:  # numba compiles an array's own maximum for a second
            least = max(least, FAINT * weight)
        for p in range(0, side * side, 2):  # a chessboard
            if core[n, p] >= least:
                first, weight, own = p // side * wide + p % side, core[n, p], colours[n, :, p]
                a, b, c = around[n, 0, first:], around[n, 1, first:], around[n, 2, first:]
                luma, red, blue = own[0], own[1], own[2]
                counted += weight
                for k in range(len(total)):
                    total[k] += weight * ((a[k] - luma) ** 2 + (b[k] - red) ** 2 + (c[k] - blue) ** 2)
        lowest, best[n] = np.inf, price.size // 2
        for y in range(places):
            for x in range(places):
                value = max(total[y * wide + x], counted) * price[y, x]
                if value < lowest and counted > 0:
                    lowest, best[n] = value, y * places + x


@inlined
def _compared(own: tuple, colours: np.ndarray, light: np.ndarray, luma: np.ndarray, fits: np.ndarray) -> np.float32:
    """Write the differences in luma [P] and how well the pixels fit [P]; return the typical difference."""
    template, changes, core = own
    total, offset, gain = np.float32(0), light[0], light[1]
    for p in range(len(core)):
        luma[p] = colours[0, p] - template[0, p] - offset * changes[6, p] - gain * changes[7, p]
        fits[p] = luma[p] ** 2 + (colours[1, p] - template[1, p]) ** 2 + (colours[2, p] - template[2, p]) ** 2
        total += core[p] * np.sqrt(np.sqrt(fits[p]))
    scale = np.float32((OUTLIER * total * total) ** 2 + NOISE**2)
    for p in range(len(core)):
        fits[p] = (scale / (scale + fits[p])) ** 2
    return total * total


@inlined
def _invert(matrix: np.ndarray) -> None:
    """Invert a positive definite matrix in place (Gauss and Jordan)."""
    for k in range(8):
        pivot, matrix[k, k] = 1 / matrix[k, k], 1
        for j in range(8):
            matrix[k, j] *= pivot
        for i in range(8):
            if i != k:
                factor, matrix[i, k] = matrix[i, k], 0
                for j in range(8):
                    matrix[i, j] -= factor * matrix[k, j]


@inlined
def _dot(first: np.ndarray, second: np.ndarray) -> np.float32:
    total = np.float32(0)
    for p in range(len(first)):
        total += first[p] * second[p]
    return total


@inlined
def _solve(
    changes: np.ndarray, rows: tuple, damped: np.ndarray, inverse: np.ndarray, target: np.ndarray, change: np.ndarray
) -> float:
    """Write the step [8] of weighted least squares and the inverse of its matrix; return the warp's largest change."""
    weight, luma, weighted = rows
    for i in range(8):
        for p in range(len(weight)):
            weighted[p] = changes[i, p] * weight[p]
        target[i] = _dot(weighted, luma)
        for j in range(i + 1):
            inverse[i, j] = inverse[j, i] = _dot(weighted, changes[j])
        inverse[i, i] += damped[i]
    _invert(inverse)
    largest = 0.0
    for i in range(8):
        change[i] = 0
        for j in range(8):
            change[i] += inverse[i, j] * target[j]
        largest = max(largest, abs(change[i]) * (i < 6))
    return largest


@compiled
def _align(
    patches: tuple, chosen: np.ndarray, image: tuple, offsets: np.ndarray, damped: np.ndarray, steps: int, out: tuple
) -> None:
    templates, all_changes, weights, cores, contrast = patches
    all_warps, all_colours, misfit, relit, all_fits, deviation = out
    count, radius, (height, width) = offsets.shape[1], offsets[0, -1], image[1:]
    rows, normal = np.empty((4, count), np.float32), np.empty((8, 8))
    luma, inside, weight, weighted = rows[0], rows[1], rows[2], rows[3]
    target, change, light = np.empty(8), np.empty(8), np.empty(2, np.float32)
    for n, k in enumerate(chosen):
        warp, colours, fits, changes = all_warps[n], all_colours[n], all_fits[n], all_changes[k]
        own, light[:], spread = (templates[k], changes, cores[k]), 0, 0.0
        for p in range(count):
            x = warp[0, 0] * offsets[0, p] + warp[0, 1] * offsets[1, p] + warp[0, 2]
            y = warp[1, 0] * offsets[0, p] + warp[1, 1] * offsets[1, p] + warp[1, 2]
            inside[p] = weights[k, p] * (((x >= 0) & (y >= 0) & (x <= width - 1) & (y <= height - 1)) + 1e-4)
        for step in range(1, steps + 1):
            colours_at(image, warp, offsets, COLOURS, colours)
            typical = _compared(own, colours, light, luma, fits)
            share = np.float32(1) / _dot(inside, fits)
            for p in range(count):
                weight[p] = inside[p] * fits[p] * share
            largest = _solve(changes, (weight, luma, weighted), damped, normal, target, change)
            for i in range(2):
                a, b = warp[i, 0], warp[i, 1]
                light[i] += change[6 + i]
                for j in range(3):
                    warp[i, j] -= (a * change[j] + b * change[3 + j]) / (radius if j < 2 else 1)
            spread = np.sqrt(abs(normal[2, 2] + normal[5, 5]) * _dot(weight, weight))
            if not (largest > SETTLED and step * typical < HOPE * (contrast[k] + PLAIN)):
                break
        colours_at(image, warp, offsets, COLOURS, colours)
        typical = _compared(own, colours, light, luma, fits)
        relit[n], deviation[n], light[:] = typical / (contrast[k] + PLAIN), max(typical, 0.5) * spread, 0
        misfit[n] = _compared(own, colours, light, luma, weight) / (contrast[k] + PLAIN)
