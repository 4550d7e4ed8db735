"""Dense descriptors from a network of six convolutions, and the search for a descriptor in a frame."""

import functools
from collections.abc import Mapping

import cv2
import numpy as np

from everypoint.base.numerics.compiled import compiled, inlined, subroutine
from everypoint.base.numerics.convolution import Convolution
from everypoint.base.numerics.lookups import between, blend
from everypoint.base.numerics.vectors import LANES, larger, load, total, zeros
from everypoint.geometry import scale_index

# Inputs, outputs and stride of each convolution. The branch "fine" sees 18 px around a point, and "context" 54 px.
LAYERS = {
    "half": (3, 16, 2),
    "quarter": (16, 32, 2),
    "fine": (32, 16, 1),
    "eighth": (32, 48, 2),
    "deep": (48, 48, 1),
    "context": (48, 32, 1),
}
OUTPUTS = ("fine", "context")
FINE, FEATURES = slice(16), slice(48, None)  # among the channels of a descriptor; ResNet's features are optional
GREY, CONTRAST = 115.0, 58.0  # levels by which the input is normalised
SHARPNESS = 20.0  # of the softmax over cosines, in training too
NEAR_PX = 24.0  # from the expected position, at which a match pays half of the penalty
DESCENT_STEPS, DAMPING = 3, 0.01  # of the alignment; the damping holds a point along an edge or on a plain surface
RIVAL_CELLS = 3  # from the best match, beyond which another one is its rival


class Encoder:
    """The network of the descriptors, with the weights that the training stores."""

    def __init__(self, weights: Mapping[str, np.ndarray]) -> None:
        self._layers = {
            name: Convolution(weights[f"{name}.weight"], weights[f"{name}.bias"], relu=name not in OUTPUTS)
            for name in LAYERS
        }

    def __call__(self, frame: np.ndarray) -> np.ndarray:
        """Descriptors [H / 4, W / 4, 48] of a frame uint8 [H, W, 3], not yet of unit length."""
        normalised = cv2.addWeighted(frame, 1 / CONTRAST, frame, 0, -GREY / CONTRAST, dtype=cv2.CV_32F)
        shared = self._through(normalised, "half", "quarter")
        context = self._through(shared, "eighth", "deep", "context")
        return np.concatenate([self._through(shared, "fine"), cv2.resize(context, None, fx=2, fy=2)], -1)

    def _through(self, image: np.ndarray, *names: str) -> np.ndarray:
        for name in names:
            image = self._layers[name].of_image(image, stride=LAYERS[name][2])
        return image


def unit(vectors: np.ndarray) -> np.ndarray:
    """Vectors [..., C] scaled to length 1."""
    scaled = np.array(vectors, np.float32, order="C")
    if scaled.size:
        _normalise(scaled.reshape(-1, scaled.shape[-1]))
    return scaled


@compiled
def _normalise(vectors: np.ndarray) -> None:
    for n in range(len(vectors)):
        squared = np.float32(1e-12)
        for k in range(vectors.shape[1]):
            squared += vectors[n, k] * vectors[n, k]
        scale = np.float32(1) / np.sqrt(squared)
        for k in range(vectors.shape[1]):
            vectors[n, k] *= scale


class DescriptorMap:
    """Descriptors [h, w, C] whose cells tile a frame of ``size`` (H, W). Positions are its index points."""

    def __init__(self, cells: np.ndarray, size: tuple[int, int]) -> None:
        if cells.shape[1] < LANES:
            raise ValueError(f"a row of descriptors needs {LANES} cells")
        self._cells, self._size, self._grid = unit(cells), size, (cells.shape[0], cells.shape[1])

    def at(self, xy: np.ndarray) -> np.ndarray:
        """The unit descriptors [..., C] at points [..., 2]."""
        found = np.empty((xy.size // 2, self._cells.shape[2]), np.float32)
        _interpolate(self._cells, scale_index(xy, self._size, self._grid).reshape(-1, 2), found)
        return found.reshape(*xy.shape[:-1], -1)

    def search(self, descriptors: np.ndarray, expected: np.ndarray, penalty: float) -> tuple[np.ndarray, np.ndarray]:
        """The best matches [N, 2] of descriptors [N, C], and the highest cosine [N] elsewhere in the frame.

        The cosine of a match that is far from the ``expected`` position counts less, by up to ``penalty``.
        """
        cosines = self._correlation(descriptors).reshape(-1, *self._grid)
        xy, rival = scale_index(expected, self._size, self._grid), np.empty(len(expected), np.float32)
        _best_matches(cosines, np.float32(NEAR_PX * self._grid[0] / self._size[0]), np.float32(penalty), xy, rival)
        _descend(self._cells, descriptors, xy)
        return scale_index(xy, self._grid, self._size), rival

    def align(self, descriptors: np.ndarray, starts: np.ndarray) -> np.ndarray:
        """The positions [N, 2] near the starts at which the map is most like the descriptors [N, C]."""
        xy = scale_index(starts, self._size, self._grid)
        _descend(self._cells, descriptors, xy)
        return scale_index(xy, self._grid, self._size)

    @functools.cached_property
    def _correlation(self) -> Convolution:
        cells = self._cells.reshape(-1, self._cells.shape[2])
        return Convolution(cells, np.zeros(len(cells)))


@compiled
def _interpolate(cells: np.ndarray, xy: np.ndarray, out: np.ndarray) -> None:
    """Write the unit descriptors [N, C] at positions [N, 2], in cells."""
    for n in range(len(xy)):
        left, right, across = between(xy[n, 0], cells.shape[1])
        top, low, down = between(xy[n, 1], cells.shape[0])
        a, b, c, d = cells[top, left], cells[top, right], cells[low, left], cells[low, right]
        for k in range(out.shape[1]):
            out[n, k] = blend(a[k], b[k], c[k], d[k], across, down)
    _normalise(out)


@compiled
def _descend(cells: np.ndarray, descriptors: np.ndarray, xy: np.ndarray) -> None:
    """Move positions [N, 2], in cells, by Gauss-Newton steps to where the map is most like their descriptors."""
    around, values = np.empty((5, 2), np.float32), np.empty((5, cells.shape[2]), np.float32)
    for n in range(len(xy)):
        for _ in range(DESCENT_STEPS):
            for k, (dx, dy) in enumerate(((0.0, 0.0), (0.5, 0.0), (-0.5, 0.0), (0.0, 0.5), (0.0, -0.5))):
                around[k, 0], around[k, 1] = xy[n, 0] + dx, xy[n, 1] + dy
            _interpolate(cells, around, values)
            a = c = DAMPING  # the normal equations are [[a, b], [b, c]] @ step = [u, v]
            b = u = v = 0.0
            for k in range(cells.shape[2]):
                gx, gy = values[1, k] - values[2, k], values[3, k] - values[4, k]
                residual = descriptors[n, k] - values[0, k]
                a, b, c = a + gx * gx, b + gx * gy, c + gy * gy
                u, v = u + gx * residual, v + gy * residual
            xy[n, 0] += min(max((c * u - b * v) / (a * c - b * b), -0.5), 0.5)
            xy[n, 1] += min(max((a * v - b * u) / (a * c - b * b), -0.5), 0.5)


@compiled
def _best_matches(cosines: np.ndarray, near: float, penalty: float, xy: np.ndarray, rival: np.ndarray) -> None:
    """Replace the expected positions ``xy`` by the best matches in maps [N, h, w], and write their rivals' cosines."""
    for n in range(len(cosines)):
        best = -np.inf
        row, column = cosines.shape[1] // 2, cosines.shape[2] // 2  # for a literal, numba would compile callees twice
        for y in range(cosines.shape[1]):
            if not _exceeds(cosines, n, y, best):
                continue
            for x in range(cosines.shape[2]):
                if cosines[n, y, x] > best:
                    distance = np.sqrt((x - xy[n, 0]) ** 2 + (y - xy[n, 1]) ** 2)
                    score = cosines[n, y, x] - penalty * distance / (distance + near)
                    if score > best:
                        best, column, row = score, x, y
        xy[n, 0], xy[n, 1] = _soft_argmax(cosines[n], column, row)
        rival[n] = _highest_elsewhere(cosines, n, column, row)


@inlined
def _exceeds(cosines: np.ndarray, n: int, y: int, threshold: float) -> bool:
    """Whether row y of map n has a cosine above the threshold. A row must fill a vector."""
    _, height, width = cosines.shape
    excess = zeros()
    for x in range(0, width, LANES):
        excess = larger(load(cosines, (n * height + y) * width + min(x, width - LANES)) - threshold, excess)
    return total(excess) > 0


@subroutine
def _soft_argmax(cosines: np.ndarray, column: int, row: int) -> tuple[float, float]:
    """The position (x, y) of a peak, from a cell and its neighbours."""
    height, width = cosines.shape
    weights = sum_x = sum_y = 0.0
    for y in range(max(row - 1, 0), min(row + 2, height)):
        for x in range(max(column - 1, 0), min(column + 2, width)):
            weight = np.exp(SHARPNESS * cosines[y, x])
            weights, sum_x, sum_y = weights + weight, sum_x + weight * x, sum_y + weight * y
    return sum_x / weights, sum_y / weights


@subroutine
def _highest_elsewhere(cosines: np.ndarray, n: int, column: int, row: int) -> float:
    """The highest cosine of map n that is not near a cell."""
    highest = -1.0
    for y in range(cosines.shape[1]):
        if _exceeds(cosines, n, y, highest):
            for x in range(cosines.shape[2]):
                if cosines[n, y, x] > highest and max(abs(x - column), abs(y - row)) > RIVAL_CELLS:
                    highest = cosines[n, y, x]
    return highest
