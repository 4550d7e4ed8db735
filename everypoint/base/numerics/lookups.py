"""Compiled bilinear look-ups in flows, features and frames, at index points. Edges are extended; NaN counts as 0."""

from typing import Any

import numpy as np

from everypoint.base.numerics.compiled import compiled, inlined
from everypoint.base.numerics.vectors import (
    LANES,
    WIDE_LANES,
    floor,
    gather_colours,
    larger,
    load,
    load_wide,
    rounded,
    smaller,
    store,
)

ONE = np.float32(1)


def per_point(number: int | np.ndarray, xy: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Convert to int64 [N] and contiguous float32 [N, 2], so that a loop is compiled for only one signature."""
    numbers = np.empty(len(xy), np.int64)
    numbers[:] = number
    points = np.ascontiguousarray(xy, np.float32)
    return numbers, points if points.flags.writeable else points.copy()


def readable(array: np.ndarray) -> np.ndarray:
    """A read-only view: arrays in memory and mapped ones then share a compiled loop."""
    view = np.asarray(array).view()
    view.setflags(write=False)
    return view


@inlined
def between(place: float, side: int) -> tuple[int, int, np.float32]:
    """The two cells of an axis that a place lies between, and the share of the second."""
    inside = min(place, side - 1) if place > 0 else 0.0
    first = int(inside)
    return first, min(first + 1, side - 1), np.float32(inside - first)


@inlined
def blend(a: float, b: float, c: float, d: float, across: np.float32, down: np.float32) -> np.float32:
    """The value between two upper and two lower ones."""
    above = np.float32(a) + (np.float32(b) - np.float32(a)) * across
    return above + (np.float32(c) + (np.float32(d) - np.float32(c)) * across - above) * down


@compiled
def flows_at(
    nodes: np.ndarray,
    layout: tuple[np.ndarray, np.ndarray, np.ndarray, np.ndarray],
    number: np.ndarray,
    xy: np.ndarray,
    out: np.ndarray,
) -> None:
    """Write the flows [N, 2] with the numbers [N] at points [N, 2].

    Args:
        nodes: int16 [M, 2], the vectors of all flows, row by row.
        layout: per flow its first node, its sides (w, h), its cells per pixel (x, y), and its pixels per integer.
    """
    firsts, sides, scales, units = layout
    for n, k in enumerate(number):
        left, right, across = between((xy[n, 0] + 0.5) * scales[k, 0] - 0.5, sides[k, 0])
        top, low, down = between((xy[n, 1] + 0.5) * scales[k, 1] - 0.5, sides[k, 1])
        top, low = firsts[k] + top * sides[k, 0], firsts[k] + low * sides[k, 0]
        for c in range(2):
            a, b = nodes[top + left, c], nodes[top + right, c]
            out[n, c] = blend(a, b, nodes[low + left, c], nodes[low + right, c], across, down) * units[k]


@inlined
def _half(bits: np.uint16) -> np.float32:
    """The float16 with these bits, which numba has no type for. Values below 6e-5 become 0."""
    size = np.uint32(bits & 0x7FFF)
    whole = np.uint32(np.uint32(size << 13) + np.uint32(112 << 23)) if size >= 0x400 else np.uint32(0)
    return np.uint32(whole | np.uint32(np.uint32(bits & 0x8000) << 16)).view(np.float32)


@compiled
def features_at(maps: np.ndarray, cells: np.ndarray, t: np.ndarray, xy: np.ndarray, out: np.ndarray) -> None:
    """Write the unit features [N, C] at points [N, 2] of the frames t [N].

    Args:
        maps: float16 [T, h, w, C], viewed as uint16.
        cells: per pixel, (x, y).
    """
    h, w, channels = maps.shape[1:]
    for n in range(len(xy)):
        left, right, across = between((xy[n, 0] + 0.5) * cells[0] - 0.5, w)
        top, low, down = between((xy[n, 1] + 0.5) * cells[1] - 0.5, h)
        a, b, c, d = maps[t[n], top, left], maps[t[n], top, right], maps[t[n], low, left], maps[t[n], low, right]
        row, total = out[n], np.float32(0)
        for k in range(channels):
            value = blend(_half(a[k]), _half(b[k]), _half(c[k]), _half(d[k]), across, down)
            row[k] = value
            total += value * value
        scale = ONE / max(np.sqrt(total), np.float32(1e-6))
        for k in range(channels):
            row[k] *= scale


@compiled
def squares_at(images: np.ndarray, t: np.ndarray, xy: np.ndarray, radius: int, out: np.ndarray) -> None:
    """Write the squares uint8 [N, P, 3] around points [N, 2] of the frames t [N] of images uint8 [T, H, W, 3]."""
    height, width, side = images.shape[1], images.shape[2], 2 * radius + 1
    for n in range(len(xy)):
        image, x, y = images[t[n]], xy[n, 0] - radius, xy[n, 1] - radius
        for row in range(side):
            top, low, down = between(y + row, height)
            for column in range(side):
                left, right, across = between(x + column, width)
                for c in range(3):
                    a, b = image[top, left, c], image[top, right, c]
                    value = blend(a, b, image[low, left, c], image[low, right, c], across, down)
                    out[n, row * side + column, c] = np.uint8(value + np.float32(0.5))


def packed(image: np.ndarray) -> tuple[np.ndarray, int, int]:
    """A frame uint8 [H, W, 3] for :func:`colours_at`, with at least two pixels per side; also its height and width."""
    height, width = image.shape[:2]
    if image.shape != (shape := (max(height, 2), max(width, 2), 3)):
        image = np.broadcast_to(image, shape)
    return readable(np.ascontiguousarray(image, np.uint8)), height, width


@compiled
def colours_at(image: tuple, warp: np.ndarray, offsets: np.ndarray, mix: np.ndarray, out: np.ndarray) -> None:
    """Write the colours [3, P] of a :func:`packed` frame at ``warp`` [2, 3] times ``offsets`` [3, P].

    RGB is rounded to whole levels and multiplied by ``mix`` [3, 3]. Offsets and colours are contiguous float32.
    """
    pixels, count = image[0], offsets.shape[1]
    if count < LANES:
        raise ValueError("the offsets must fill a vector")
    if count < WIDE_LANES:
        for p in (0, count - LANES):
            _write_colours(pixels, warp, load(offsets, p), load(offsets, count + p), mix, out, p)
    else:
        for start in range(0, count, WIDE_LANES):
            p = min(start, count - WIDE_LANES)
            _write_colours(pixels, warp, load_wide(offsets, p), load_wide(offsets, count + p), mix, out, p)


@inlined
def _write_colours(
    pixels: np.ndarray, warp: np.ndarray, u: Any, v: Any, mix: np.ndarray, out: np.ndarray, first: int
) -> None:
    x, y = warp[0, 0] * u + warp[0, 1] * v + warp[0, 2], warp[1, 0] * u + warp[1, 1] * v + warp[1, 2]
    red, green, blue = pixels_at(pixels, x, y)
    red, green, blue = rounded(red), rounded(green), rounded(blue)
    for k in range(3):
        store(out, k * out.shape[1] + first, mix[k, 0] * red + mix[k, 1] * green + mix[k, 2] * blue)


@inlined
def pixels_at(pixels: np.ndarray, x: Any, y: Any) -> tuple[Any, Any, Any]:
    """The red, green and blue of a :func:`packed` frame's pixels at some points. All are vectors."""
    last_y, last_x = pixels.shape[0] - 1, pixels.shape[1] - 1
    x, y = smaller(larger(x, 0), last_x), smaller(larger(y, 0), last_y)
    left, top = smaller(floor(x), last_x - 1), smaller(floor(y), last_y - 1)
    reds, greens, blues = gather_colours(pixels, left, top)
    across, down = x - left, y - top
    return _level(reds, across, down), _level(greens, across, down), _level(blues, across, down)


@inlined
def _level(corners: tuple, across: np.float32, down: np.float32) -> np.float32:
    """:func:`blend` for vectors."""
    a, b, c, d = corners
    above = a + (b - a) * across
    return above + (c + (d - c) * across - above) * down
