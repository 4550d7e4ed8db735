"""Compiled bilinear look-ups in flows, features and frames, at index points. Edges are extended; NaN counts as 0."""

from __future__ import annotations

import numpy as np

from everypoint.base.numerics.compiled import compiled, inlined

ONE = np.float32(1)


def per_point(number: int | np.ndarray, xy: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Convert to int64 [N] and contiguous float32 [N, 2], so that a loop is compiled for only one signature."""
    numbers = np.empty(len(xy), np.int64)
    numbers[:] = number
    return numbers, np.require(xy, np.float32, ["C", "W", "E"])


def readable(array: np.ndarray) -> np.ndarray:
    """A read-only view: arrays in memory and mapped ones then share a compiled loop."""
    view = np.asarray(array).view()
    view.flags.writeable = False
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
    """View a frame uint8 [H, W, 3] as overlapping 32-bit words for :func:`colours_at`; also its height and width."""
    flat = np.ascontiguousarray(image, np.uint8).ravel()
    flat = flat if len(flat) > 3 else np.tile(flat, 2)
    return readable(np.ndarray(len(flat) - 3, "<u4", flat, strides=(1,))), image.shape[0], image.shape[1]


@compiled
def colours_at(
    image: tuple, warp: np.ndarray, offsets: np.ndarray, mix: np.ndarray, scratch: np.ndarray, out: np.ndarray
) -> None:
    """Write the colours [3, P] of a :func:`packed` frame at ``warp`` [2, 3] times ``offsets`` [3, P].

    RGB is rounded to whole levels and multiplied by ``mix`` [3, 3]. ``scratch`` is uint32 [8, P]. Of the three loops
    only the second reads the frame, so that the others are vectorised.
    """
    words, height, width = image
    across, down, cell, beside = scratch[4].view(np.float32), scratch[5].view(np.float32), scratch[6], scratch[7]
    (xx, xy, x0), (yx, yy, y0), zero = warp[0], warp[1], np.float32(0)
    right, low, row = np.float32(width - 1), np.float32(height - 1), np.int32(width)
    for p in range(offsets.shape[1]):
        x, y = xx * offsets[0, p] + xy * offsets[1, p] + x0, yx * offsets[0, p] + yy * offsets[1, p] + y0
        x, y = x if x > zero else zero, y if y > zero else zero
        x, y = x if x < right else right, y if y < low else low
        left, top = np.int32(x), np.int32(y)
        across[p], down[p] = x - np.float32(left), y - np.float32(top)
        cell[p], beside[p] = np.int32(top * row) + left, np.int32(x < right) + np.int32(y < low) * np.int32(2)
    last = np.uint64(len(words) - 1)
    for p in range(offsets.shape[1]):
        first, step = np.uint64(3 * cell[p]), np.uint64(3 * (beside[p] & 1))
        below = first + np.uint64(3 * width * (beside[p] >> 1))
        if below + step <= last:
            scratch[0, p], scratch[1, p] = words[first], words[first + step]
            scratch[2, p], scratch[3, p] = words[below], words[below + step]
        else:  # the last pixel has no byte after it
            for k, at in enumerate((first, first + step, below, below + step)):
                scratch[k, p] = words[at] if at <= last else words[last] >> 8
    (rr, rg, rb), (gr, gg, gb), (br, bg, bb) = mix[0], mix[1], mix[2]
    for p in range(offsets.shape[1]):
        four = scratch[0, p], scratch[1, p], scratch[2, p], scratch[3, p]
        red, green = _level(four, 0, across[p], down[p]), _level(four, 8, across[p], down[p])
        blue = _level(four, 16, across[p], down[p])
        out[0, p] = rr * red + rg * green + rb * blue
        out[1, p] = gr * red + gg * green + gb * blue
        out[2, p] = br * red + bg * green + bb * blue


@inlined
def _level(words: tuple, shift: int, across: np.float32, down: np.float32) -> np.float32:
    """One channel between four pixels, rounded."""
    a, b = np.int32(words[0] >> shift & 255), np.int32(words[1] >> shift & 255)
    c, d = np.int32(words[2] >> shift & 255), np.int32(words[3] >> shift & 255)
    return np.rint(blend(a, b, c, d, across, down))
