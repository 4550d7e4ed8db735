"""Matches rigid templates in one frame, as compiled loops. A *pose* is a position (x, y index) and an angle."""

import math

import numpy as np

from everypoint.base.numerics.compiled import compiled, inlined, subroutine
from everypoint.base.numerics.lookups import packed, pixels_at
from everypoint.base.numerics.vectors import LANES, larger, load, root, smaller, total, zeros
from everypoint.trackers.rigid.templates import SAMPLES, Templates

PEAKS, PEAK_PX = 4, 3  # that a search returns, and the radius of their non-maximum suppression
TURN_STEP_PX = 1.4  # by which a template's rim moves between the angles of a search
FIRST_STEP_PX, LAST_STEP_PX = 0.5, 0.1  # of a refinement
MAX_ROUNDS = 8
SEARCH_SAMPLES, MAX_PEAK_COST = 32, 0.5


class FrameMatcher:
    """Templates in a frame uint8 [H, W, 3]. Each method takes the ``rows`` int [n] of some, with poses [n, 3]."""

    def __init__(self, templates: Templates, image: np.ndarray) -> None:
        self._templates, self._image = tuple(templates), packed(image)[0]

    def cost(self, rows: np.ndarray, poses: np.ndarray) -> np.ndarray:
        """The costs [n], from 0 to 1."""
        return self.refine(rows, poses, rounds=0)[1]

    def refine(self, rows: np.ndarray, poses: np.ndarray, rounds: int = MAX_ROUNDS) -> tuple[np.ndarray, np.ndarray]:
        """The poses at the nearest minimum of the cost, by a pattern search, and the costs there."""
        poses, costs = poses.astype(np.float32, "C"), np.empty(len(rows), np.float32)
        _refine(self._templates, self._image, rows.astype(np.int64), rounds, poses, costs)
        return poses, costs

    def search(self, rows: np.ndarray, poses: np.ndarray, reach: np.ndarray, turns: int) -> np.ndarray:
        """The best poses [n, PEAKS, 3] within ``reach`` [n] px and so many angles to each side. NaN if too few."""
        peaks = np.full((len(rows), PEAKS, 3), np.nan, np.float32)
        for row, pose, px, out in zip(rows.tolist(), poses.astype(np.float32, "C"), reach, peaks, strict=True):
            maps = np.ones((2, 2 * int(px) + 1, 2 * int(px) + 1), np.float32)
            _cost_map(self._templates, self._image, row, pose, turns, maps)
            _peaks(maps, pose, out)
        return peaks


@inlined
def _difference(squared: np.float32, low: np.float32, high: np.float32) -> np.float32:
    share = (np.sqrt(squared) - low) * (np.float32(1) / (high - low))
    share = share if share > 0 else np.float32(0)
    return share if share < 1 else np.float32(1)


@subroutine
def _cost(samples: np.ndarray, ramp: np.ndarray, image: np.ndarray, pose: np.ndarray) -> float:
    """The cost of one template, with bilinear look-ups. The frame's edges are extended.

    The rows of its ``samples`` [6, SAMPLES] are x, y, red, green, blue and the expected difference. The ``ramp``
    (low, high) maps distances of colours to differences from 0 to 1, as :func:`_difference` does for single numbers.
    """
    if not math.isfinite(pose[0] + pose[1] + pose[2]):
        return 1.0
    cos, sin, slope, sums = math.cos(pose[2]), math.sin(pose[2]), 1 / (ramp[1] - ramp[0]), zeros()
    for k in range(0, SAMPLES, LANES):
        x, y = load(samples, k), load(samples, SAMPLES + k)
        squared = zeros()
        for channel, level in enumerate(pixels_at(image, pose[0] + cos * x - sin * y, pose[1] + sin * x + cos * y)):
            apart = level - load(samples, (2 + channel) * SAMPLES + k)
            squared = squared + apart * apart
        miss = smaller(larger((root(squared) - ramp[0]) * slope, 0), 1) - load(samples, 5 * SAMPLES + k)
        sums = sums + miss * miss
    return total(sums) / SAMPLES


@compiled
def _refine(
    templates: tuple, image: np.ndarray, rows: np.ndarray, rounds: int, poses: np.ndarray, costs: np.ndarray
) -> None:
    offsets, colours, expected, ramps, turns = templates
    samples = np.empty((6, SAMPLES), np.float32)
    for n, row in enumerate(rows):
        for k in range(SAMPLES):
            samples[0, k], samples[1, k], samples[5, k] = offsets[row, k, 0], offsets[row, k, 1], expected[row, k]
            for channel in range(3):
                samples[2 + channel, k] = colours[row, k, channel]
        pose, ramp, turn, step = poses[n], ramps[row], turns[row], FIRST_STEP_PX
        best = _cost(samples, ramp, image, pose)
        for _ in range(rounds):
            before = best
            for axis in range(3 if turn else 2):
                start = pose[axis]
                for sign in (1, -1):
                    pose[axis] = start + sign * step * (turn if axis == 2 else 1)
                    cost = _cost(samples, ramp, image, pose)
                    if cost < best:
                        best = cost
                        break
                    pose[axis] = start
            if best > 0.9 * before:
                step /= 2
            if step < LAST_STEP_PX:
                break
        costs[n] = best


@subroutine
def _planes(image: np.ndarray, x: int, y: int, radius: int) -> np.ndarray:
    """The square around a pixel as three flat planes, float32 [3, P]. The frame's edges are extended."""
    side = 2 * radius + 1
    planes = np.empty((3, side * side), np.float32)
    for i in range(side):
        line = image[min(max(y + i - radius, 0), image.shape[0] - 1)]
        for j in range(side):
            column = np.uint32(min(max(x + j - radius, 0), image.shape[1] - 1))
            for c in range(3):
                planes[c, np.uint32(i * side + j)] = line[column, c]
    return planes


@compiled
def _cost_map(templates: tuple, image: np.ndarray, row: int, pose: np.ndarray, turns: int, maps: np.ndarray) -> None:
    """Write the lowest cost and its angle, [2, S, S], at the whole pixels around a pose, with nearest samples."""
    offsets, colours, expected, ramp, turn = templates
    side, border, low, high = maps.shape[1], 0, ramp[row, 0], ramp[row, 1]
    for k in range(SEARCH_SAMPLES):
        border = max(border, int(math.hypot(offsets[row, k, 0], offsets[row, k, 1])) + 1)
    planes, wide = _planes(image, round(pose[0]), round(pose[1]), side // 2 + border), side + 2 * border
    sums = np.empty((side - 1) * wide + side, np.float32)  # rows as wide as those of the planes: one vectorised loop
    turns = turns if turn[row] else 0
    for number in range(-turns, turns + 1):
        angle = pose[2] + number * TURN_STEP_PX * turn[row]
        cos, sin, sums[:] = math.cos(angle), math.sin(angle), 0
        for k in range(SEARCH_SAMPLES):
            x, y = offsets[row, k, 0], offsets[row, k, 1]
            first = (border + round(sin * x + cos * y)) * wide + border + round(cos * x - sin * y)
            reds, greens, blues = planes[0, first:], planes[1, first:], planes[2, first:]
            red, green, blue, wanted = colours[row, k, 0], colours[row, k, 1], colours[row, k, 2], expected[row, k]
            for p in range(len(sums)):
                squared = (reds[p] - red) ** 2 + (greens[p] - green) ** 2 + (blues[p] - blue) ** 2
                sums[p] += (_difference(squared, low, high) - wanted) ** 2
        for i in range(side):
            for j in range(side):
                if sums[i * wide + j] < SEARCH_SAMPLES * maps[0, i, j]:
                    maps[0, i, j], maps[1, i, j] = sums[i * wide + j] / SEARCH_SAMPLES, angle


@compiled
def _peaks(maps: np.ndarray, pose: np.ndarray, out: np.ndarray) -> None:
    """Write the poses of the lowest minima of a :func:`_cost_map`, which is overwritten."""
    side = maps.shape[1]
    for peak in out:
        lowest, y, x = 1.0, 0, 0
        for i in range(side):
            for j in range(side):
                if maps[0, i, j] < lowest:
                    lowest, y, x = maps[0, i, j], i, j
        if lowest > MAX_PEAK_COST:
            return
        peak[0], peak[1], peak[2] = round(pose[0]) + x - side // 2, round(pose[1]) + y - side // 2, maps[1, y, x]
        for i in range(max(0, y - PEAK_PX), min(side, y + PEAK_PX + 1)):
            for j in range(max(0, x - PEAK_PX), min(side, x + PEAK_PX + 1)):
                maps[0, i, j] = 1
