"""Which of a point's neighbouring tracks lie on its own surface, judged by the pixels.

A cell of features beside an occluder shows that occluder's edge, and so resembles the places to which the edge moves.
The few pixels that share the point's brightness do not. They are compared in nearby frames, along each neighbour's
motion.
"""

import numpy as np

from everypoint.base.artifacts.long_tracks import LongTracks
from everypoint.base.numerics.compiled import compiled, subroutine
from everypoint.base.numerics.lookups import between, blend

RADIUS_CELLS = 2  # of a patch in the luma images
SIDE_CELLS = 2 * RADIUS_CELLS + 1
SIGMA_CELLS, SIGMA_LEVELS = 1.2, 20.0  # of its weights: by distance, and by the difference from the point's luma
GAPS_FRAMES = (2, 4, 6)  # from the point's frame to those that are compared
NOISE_LEVELS = 2.0  # added to every difference
UNCOMPARED_LEVELS = 255  # of a track that is too short to compare; it has weight only if no neighbour is longer
EQUAL_RATIO = 2.0  # neighbours whose difference is within this factor of the least one get full weight
POWER = 5  # of the ratio of two neighbours' differences, which gives that of their weights


def surface_weights(tracks: LongTracks, queries: np.ndarray, near: np.ndarray) -> np.ndarray:
    """Weights float32 [N, K], up to 1, of the tracks ``near`` [N, K] of queries float32 [N, 3] (t, x, y index).

    The better direction of time counts, since the point may be occluded in the other. Without luma, all weights are 1.
    """
    differences = np.full(near.shape, UNCOMPARED_LEVELS, np.float32)
    if tracks.luma is not None and len(tracks.xy):
        cells = np.divide(tracks.luma.shape[1:], tracks.size)
        _differences(tracks.xy, tracks.first, tracks.luma, cells, queries, near, differences)
    differences += NOISE_LEVELS
    return np.minimum(EQUAL_RATIO * differences.min(1, keepdims=True) / differences, 1) ** POWER


@subroutine
def _patch(image: np.ndarray, cells: np.ndarray, x: float, y: float, out: np.ndarray) -> None:
    """Write the luma around an index point of the frame, row by row. The image has so many ``cells`` [2] per px."""
    for row in range(SIDE_CELLS):
        top, low, down = between((y + 0.5) * cells[0] - 0.5 + row - RADIUS_CELLS, image.shape[0])
        for column in range(SIDE_CELLS):
            left, right, across = between((x + 0.5) * cells[1] - 0.5 + column - RADIUS_CELLS, image.shape[1])
            a, b = np.float32(image[top, left]), np.float32(image[top, right])
            c, d = np.float32(image[low, left]), np.float32(image[low, right])
            out[row * SIDE_CELLS + column] = blend(a, b, c, d, across, down)


@subroutine
def _pixel_weights(patch: np.ndarray, out: np.ndarray) -> float:
    """Write the weights of a patch's pixels, and return their sum."""
    total = 0.0
    for p in range(len(out)):
        away = (p // SIDE_CELLS - RADIUS_CELLS) ** 2 + (p % SIDE_CELLS - RADIUS_CELLS) ** 2
        unlike = (patch[p] - patch[len(out) // 2]) ** 2
        out[p] = np.exp(-(away / SIGMA_CELLS**2 + unlike / SIGMA_LEVELS**2) / 2)
        total += out[p]
    return total


@compiled
def _differences(
    xy: np.ndarray,
    begins: np.ndarray,
    luma: np.ndarray,
    cells: np.ndarray,
    queries: np.ndarray,
    near: np.ndarray,
    out: np.ndarray,
) -> None:
    """Lower ``out`` [N, K] to the mean change in grey levels of each query's patch if it moves like each neighbour."""
    own, other, weight = np.empty((3, SIDE_CELLS**2), np.float32)
    for n in range(len(queries)):
        t, x, y = int(queries[n, 0]), queries[n, 1], queries[n, 2]
        _patch(luma[t], cells, x, y, own)
        normaliser = len(GAPS_FRAMES) * _pixel_weights(own, weight)
        for k, m in enumerate(near[n]):
            first, stop = max(begins[m], 0), min(begins[m] + xy.shape[1], len(luma))
            for way in (1, -1):
                if not (first <= t < stop and first <= t + way * GAPS_FRAMES[-1] < stop):
                    continue
                total = np.float32(0)
                for gap in GAPS_FRAMES:
                    here, there = xy[m, t - begins[m]], xy[m, t + way * gap - begins[m]]
                    _patch(luma[t + way * gap], cells, x + there[0] - here[0], y + there[1] - here[1], other)
                    for p in range(len(own)):
                        total += weight[p] * abs(other[p] - own[p])
                out[n, k] = min(out[n, k], total / normaliser)
