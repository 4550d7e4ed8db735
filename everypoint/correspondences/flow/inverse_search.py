"""The patch search and densification of DIS (Kroeger et al., ECCV 2016, sections 2.1 and 2.2), compiled.

As in OpenCV, a patch also tries the motions of its neighbours, in one pass from each corner of the image.
"""

from typing import Any

import numpy as np

from everypoint.base.numerics.compiled import compiled, inlined
from everypoint.base.numerics.vectors import LANES, larger, load, magnitude, store, total, zeros

PATCH = LANES  # px along a side
BORDER = PATCH + 1  # px by which images are extended
MEAN = np.float32(1 / PATCH**2)
STEPS, GAIN = 2, np.float32(0.6)  # Gauss-Newton steps per pass, and the share of each that is taken
FLAT, APERTURE = np.float32(16), np.float32(0.01)  # damping of the steps: constant, and per squared gradient
SAME_PX, SETTLED_PX = 0.2, 0.1  # below which a neighbour's motion is not tried, and a step is the last


@inlined
def _place(image: np.ndarray, x: int, y: int, u: Any, v: Any) -> tuple[int, Any, Any]:
    """The index of the patch at (x + u, y + v), kept within the extended image, and its fractions of a pixel."""
    across, down, zero = np.float32(x + BORDER) + u, np.float32(y + BORDER) + v, np.float32(0)
    across = min(across if across > zero else zero, np.float32(image.shape[1] - BORDER))
    down = min(down if down > zero else zero, np.float32(image.shape[0] - BORDER))
    return int(down) * image.shape[1] + int(across), across - np.floor(across), down - np.floor(down)


@inlined
def _row(image: np.ndarray, index: int, across: Any) -> Any:
    return load(image, index) + across * (load(image, index + 1) - load(image, index))


@inlined
def _compare(patch: np.ndarray, image: np.ndarray, x: int, y: int, u: Any, v: Any) -> tuple[Any, ...]:
    """At a motion: the squared residuals without their mean, their products with both gradients, and that motion."""
    index, across, down = _place(image, x, y, u, v)
    upper = _row(image, index, across)
    plain = squares = along_x = along_y = zeros()
    for k in range(PATCH):
        lower = _row(image, index + (k + 1) * image.shape[1], across)
        residual, upper = upper + down * (lower - upper) - load(patch, 3 * PATCH * k), lower
        plain, squares = plain + residual, squares + residual * residual
        along_x = along_x + residual * load(patch, (3 * k + 1) * PATCH)
        along_y = along_y + residual * load(patch, (3 * k + 2) * PATCH)
    along_x, along_y = along_x - plain * patch[-2], along_y - plain * patch[-1]
    return total(squares) - MEAN * total(plain) * total(plain), total(along_x), total(along_y), u, v


@inlined
def _template(image: np.ndarray, x: int, y: int, patch: np.ndarray) -> tuple[Any, Any, Any]:
    """Write a patch's rows, each with Sobel's gradients, then their means. Returns its damped Hessian's inverse."""
    sum_x = sum_y = xx = xy = yy = zeros()
    for k in range(PATCH):
        at = (y + k + BORDER) * image.shape[1] + x + BORDER
        up, down = at - image.shape[1], at + image.shape[1]
        falling, rising = load(image, down + 1) - load(image, up - 1), load(image, up + 1) - load(image, down - 1)
        gx = (falling + rising) / 8 + (load(image, at + 1) - load(image, at - 1)) / 4
        gy = (falling - rising) / 8 + (load(image, down) - load(image, up)) / 4
        sum_x, sum_y = sum_x + gx, sum_y + gy
        store(patch, 3 * k * PATCH, load(image, at))
        store(patch, (3 * k + 1) * PATCH, gx)
        store(patch, (3 * k + 2) * PATCH, gy)
        xx, xy, yy = xx + gx * gx, xy + gx * gy, yy + gy * gy
    x0, y0, damping = MEAN * total(sum_x), MEAN * total(sum_y), FLAT + APERTURE * total(xx + yy)
    patch[-2], patch[-1] = x0, y0
    a, b, c = total(xx) - x0 * x0 / MEAN + damping, total(xy) - x0 * y0 / MEAN, total(yy) - y0 * y0 / MEAN + damping
    scale = GAIN / (a * c - b * b)
    return c * scale, -b * scale, a * scale


@compiled
def search(first: np.ndarray, image: np.ndarray, xs: np.ndarray, ys: np.ndarray, motion: np.ndarray) -> None:
    """Improve the motions [len(ys), len(xs), 2] of the patches at xs and ys, from one extended image to another."""
    patch, rows, columns = np.empty(3 * PATCH**2 + 2, np.float32), len(ys), len(xs)
    for way in range(1, -2, -2):
        for row in range(rows):
            for column in range(columns):
                i, j = (row, column) if way > 0 else (rows - 1 - row, columns - 1 - column)
                a, b, c = _template(first, xs[j], ys[i], patch)
                best = _compare(patch, image, xs[j], ys[i], motion[i, j, 0], motion[i, j, 1])
                for k, m in ((i, j - way * (column > 0)), (i - way * (row > 0), j)):
                    if abs(motion[k, m, 0] - best[3]) + abs(motion[k, m, 1] - best[4]) > SAME_PX:
                        other = _compare(patch, image, xs[j], ys[i], motion[k, m, 0], motion[k, m, 1])
                        best = other if other[0] < best[0] else best
                for _ in range(STEPS):
                    du, dv = a * best[1] + b * best[2], b * best[1] + c * best[2]
                    if abs(du) + abs(dv) < SETTLED_PX:
                        best = best[0], best[1], best[2], best[3] - du, best[4] - dv
                        break
                    other = _compare(patch, image, xs[j], ys[i], best[3] - du, best[4] - dv)
                    if other[0] >= best[0]:
                        break
                    best = other
                motion[i, j, 0], motion[i, j, 1] = best[3], best[4]


@compiled
def densify(
    first: np.ndarray, image: np.ndarray, xs: np.ndarray, ys: np.ndarray, motion: np.ndarray, sums: np.ndarray
) -> None:
    """Add each patch's weighted motion and its weights to ``sums`` [3, h, w]. It counts where it matches the pixel."""
    width, plane = image.shape[1], sums.shape[1] * sums.shape[2]
    for i, y in enumerate(ys):
        for j, x in enumerate(xs):
            u, v = motion[i, j, 0], motion[i, j, 1]
            index, across, down = _place(image, x, y, u, v)
            upper = _row(image, index, across)
            for k in range(PATCH):
                lower, at = _row(image, index + (k + 1) * width, across), (y + k) * sums.shape[2] + x
                residual = upper + down * (lower - upper) - load(first, (y + k + BORDER) * width + x + BORDER)
                weight, upper = 1 / larger(magnitude(residual), 1), lower
                store(sums, at, load(sums, at) + u * weight)
                store(sums, plane + at, load(sums, plane + at) + v * weight)
                store(sums, 2 * plane + at, load(sums, 2 * plane + at) + weight)
