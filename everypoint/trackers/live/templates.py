"""Templates in the detail of a frame: cutting them, aligning them from several starts, and comparing them."""

from typing import NamedTuple

import numpy as np

from everypoint.base.numerics.compiled import compiled
from everypoint.geometry import scale_index
from everypoint.trackers.alignment import patch_loops, patches
from everypoint.trackers.alignment.patches import PLAIN, Patches
from everypoint.trackers.live.scene import Observation

RADIUS = 8  # samples on each side of a point
SPACING_PX = 0.6  # between them, in the working frame
STIFFNESS = 20.0  # against changes of shape
STEPS = 6  # of an alignment, at most
REACH = 4  # samples to each side that `find` searches
SAME_START_PX = 0.8  # starts that are closer share one alignment
SAME_PLACE_PX = 0.1  # and positions that are closer share one comparison
MAX_ZOOM = 2.5  # of a template's shape, either way
COMPARISONS = ("correlation", "misfit", "centre")


class Alignments(NamedTuple):
    """The results of K starts of each of N templates."""

    xy: np.ndarray  # [N, K, 2]
    shape: np.ndarray  # [N, K, 2, 2], how the template is deformed
    relit: np.ndarray  # [N, K], see `patches.Aligned`
    deviation: np.ndarray  # [N, K], likewise


def cut(seen: Observation, xy: np.ndarray, shape: np.ndarray) -> Patches:
    """The templates at points [N, 2] with the shapes [N, 2, 2]."""
    return Patches(*map(np.ascontiguousarray, patches.cut(seen.detail, _warps(seen, xy, shape), RADIUS)))


def colours(seen: Observation, xy: np.ndarray, shape: np.ndarray) -> np.ndarray:
    """The colours [N, 3, P] that templates would have at points [N, 2] with the shapes [N, 2, 2]."""
    return patch_loops.sample(seen.detail, _warps(seen, xy, shape), RADIUS)


def align(templates: Patches, seen: Observation, starts: np.ndarray, shape: np.ndarray) -> Alignments:
    """Align N templates from their ``starts`` [N, K, 2]. Starts that coincide are aligned only once."""
    rows, columns, result = _distinct(starts, SAME_START_PX)
    warps = _warps(seen, starts[rows, columns], shape[rows])
    fit = patch_loops.align(templates, seen.detail, warps, STIFFNESS, rows, STEPS)
    xy = scale_index(fit.xy, seen.detail.shape[:2], seen.size)
    found = xy, fit.warp[..., :2] / _spacing(seen), fit.relit, fit.deviation
    return Alignments(*(np.where(np.isnan(of), 0, of)[result] for of in found))


def find(
    templates: Patches, seen: Observation, xy: np.ndarray, shape: np.ndarray
) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    """The positions, shapes and correlations of N templates that may be a few pixels from ``xy`` [N, 2]."""
    searched = patch_loops.search(templates, seen.detail, _warps(seen, xy, shape), REACH)[..., 2]
    fits = align(templates, seen, np.stack([xy, scale_index(searched, seen.detail.shape[:2], seen.size)], 1), shape)
    correlation = compare([templates], seen, fits.xy, fits.shape)[0][..., 0]
    best = np.arange(len(xy)), correlation.argmax(1)
    return fits.xy[best], fits.shape[best], correlation[best]


def compare(templates: list[Patches], seen: Observation, xy: np.ndarray, shapes: np.ndarray) -> list[np.ndarray]:
    """The ``COMPARISONS`` [N, K, 3] of each set of N templates with the frame at positions [N, K, 2]."""
    rows, columns, result = _distinct(xy, SAME_PLACE_PX)
    there = colours(seen, xy[rows, columns], shapes[rows, columns])
    found = np.empty((len(templates), len(rows), len(COMPARISONS)), np.float32)
    for own, out in zip(templates, found, strict=True):
        _compare(tuple(own), rows, there, out)
    return list(found[:, result])


def without_shear(shape: np.ndarray) -> np.ndarray:
    """The nearest turn and zoom [N, 2, 2], within ``MAX_ZOOM``. Shear would add up over the frames."""
    (a, b), (c, d) = shape.transpose(1, 2, 0)
    zoom = np.hypot(a + d, c - b) / 2 + 1e-6
    similarity = np.array([[a + d, b - c], [c - b, a + d]]) / 2
    return (similarity * zoom.clip(1 / MAX_ZOOM, MAX_ZOOM) / zoom).transpose(2, 0, 1)


def _distinct(xy: np.ndarray, tolerance: float) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    """The rows and columns [M] of the distinct positions among [N, K, 2], and which of them each one is."""
    (rows, columns), result = np.empty((2, xy.size // 2), np.int64), np.empty(xy.shape[:2], np.int64)
    count = _group(np.ascontiguousarray(xy, np.float32), tolerance, rows, columns, result)
    return rows[:count], columns[:count], result


@compiled
def _group(xy: np.ndarray, tolerance: float, rows: np.ndarray, columns: np.ndarray, result: np.ndarray) -> int:
    """Write the results of :func:`_distinct`, and return M. The first position of a group stands for the others."""
    count = 0
    for n in range(len(xy)):
        first_group = count
        for k in range(xy.shape[1]):
            for group in range(first_group, count):
                dx, dy = xy[n, k, 0] - xy[n, columns[group], 0], xy[n, k, 1] - xy[n, columns[group], 1]
                if dx * dx + dy * dy < tolerance * tolerance:
                    result[n, k] = group
                    break
            else:
                rows[count], columns[count], result[n, k] = n, k, count
                count += 1
    return count


def _spacing(seen: Observation) -> np.ndarray:
    """Pixels of the detail per sample, for x and y, [2, 1]."""
    return (SPACING_PX * np.divide(seen.detail.shape[:2], seen.size)[::-1, None]).astype(np.float32)


def _warps(seen: Observation, xy: np.ndarray, shape: np.ndarray) -> np.ndarray:
    return patches.warps(scale_index(xy, seen.size, seen.detail.shape[:2]), _spacing(seen) * shape)


@compiled
def _compare(templates: tuple, rows: np.ndarray, colours: np.ndarray, out: np.ndarray) -> None:
    """Write ``Patches.correlation``, ``Patches.misfit`` and the difference in colour at the centre, for some rows."""
    all_colours, _, weights, cores, contrast = templates
    centre = colours.shape[2] // 2
    for n, row in enumerate(rows):
        own, other, weight, core = all_colours[row], colours[n], weights[row], cores[row]
        total = sum_a = sum_b = aa = ab = bb = typical = np.float32(0)
        for p in range(len(core)):
            a, b, w = own[0, p] - own[0, centre], other[0, p] - other[0, centre], weight[p]
            total, sum_a, sum_b = total + w, sum_a + w * a, sum_b + w * b
            aa, ab, bb = aa + w * a * a, ab + w * a * b, bb + w * b * b
            squared = (own[0, p] - other[0, p]) ** 2 + (own[1, p] - other[1, p]) ** 2 + (own[2, p] - other[2, p]) ** 2
            typical += core[p] * np.sqrt(np.sqrt(squared))
        mean_a, mean_b = sum_a / total, sum_b / total
        variances = (aa / total - mean_a**2) * (bb / total - mean_b**2)
        out[n, 0] = (ab / total - mean_a * mean_b) / np.sqrt(abs(variances) + 1e-6)
        out[n, 1] = typical**2 / (contrast[row] + PLAIN)
        out[n, 2] = 0
        for channel in range(3):
            out[n, 2] += abs(own[channel, centre] - other[channel, centre])
