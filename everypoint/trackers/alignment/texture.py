"""How well the pixels around a point can place it: their texture, measured against the camera's noise."""

from typing import NamedTuple

import cv2
import numpy as np
from scipy.ndimage import maximum_filter

from everypoint.base.numerics import bilinear
from everypoint.base.track_arrays import rows_of
from everypoint.geometry import inside_index

POINT_WINDOW = 21  # px, side of the window in which the texture of a point is measured
PLAIN = 3.0  # ratio of texture to noise below which a point is plain
LINE = 20.0  # ... and above which, in its strongest direction, a plain point lies on a line
BESIDE = 6  # px at each side of the window: a line that passes only there is not the point's
JAGS = 0.001  # share of the squared slope across an edge that pixels and compression feign along it, 1 px around
POINTS_AT_ONCE = 512  # more would leave the processor's cache
LEAST_NOISE = 0.5  # levels of 0..255; compression removes noise but leaves errors of this size
SLOPE_NOISE = 12 / 64  # variance of the slopes of noise with variance 1: the sum of the squares of the filter's weights


class Slopes(NamedTuple):
    """The slopes in the windows of n points, turned to the direction in which they are weakest."""

    direction: np.ndarray  # [n, 2], of length 1
    along: np.ndarray  # [n, side, side], squared
    across: np.ndarray

    def plain(self, noise: float) -> np.ndarray:
        """Whether texture is lacking in some direction, as on bare paint, a straight edge or a cable, bool [n]."""
        steep = maximum_filter(self.across, (1, 3, 3))
        return (self.along / (SLOPE_NOISE * noise**2 + JAGS * steep)).mean((1, 2)) - 1 < PLAIN

    def lines(self, noise: float = LEAST_NOISE) -> np.ndarray:
        """Whether an edge or a cable passes through the points, bool [n]."""
        whole, middle = (of.mean((1, 2)) for of in (self.across, self.across[:, BESIDE:-BESIDE, BESIDE:-BESIDE]))
        return (whole > LINE * SLOPE_NOISE * noise**2) & (middle > whole / 2)


class Surfaces(NamedTuple):
    """What N points lie on."""

    plain: np.ndarray  # bool [N], see Slopes.plain
    along: np.ndarray  # float32 [N, 2], the direction of the line that a plain point lies on; else 0

    @property
    def line(self) -> np.ndarray:
        """Whether a point is plain and lies on a line, bool [N]."""
        return np.any(self.along, axis=-1)


def surfaces_of(images: np.ndarray, queries: np.ndarray) -> Surfaces:
    """What queries [N, 3] (t, x, y index) lie on in frames uint8 [T, H, W, 3]."""
    plain, along = np.zeros(len(queries), bool), np.zeros((len(queries), 2), np.float32)
    for t in np.unique(queries[:, 0]):
        image = images[int(t)]
        noise = noise_of(grey_of(image))
        for rows in rows_of(queries[:, 0] == t, POINTS_AT_ONCE):
            slopes = slopes_at(image, queries[rows, 1:])
            plain[rows] = slopes.plain(noise)
            along[rows] = slopes.direction * (plain[rows] & slopes.lines(noise))[:, None]
    return Surfaces(plain, along)


def slopes_at(image: np.ndarray, xy: np.ndarray) -> Slopes:
    """The slopes around index points [n, 2] of a frame uint8 [H, W, 3]. Its border is no edge and no corner."""
    down, right = np.indices((POINT_WINDOW + 2,) * 2, np.float32) - (POINT_WINDOW + 1) // 2
    places = np.rint(xy).astype(np.float32)[:, None, None] + np.stack([right, down], -1)
    windows = grey_of(bilinear.read(image, places.reshape(len(xy), -1, 2))).reshape(-1, len(down))
    inside = inside_index(places[:, 1:-1, 1:-1] - 1, image.shape[0] - 2, image.shape[1] - 2)
    counts = inside / np.sqrt(inside.mean((1, 2), np.float32, keepdims=True) + 1e-6)
    x, y = (of.reshape(-1, *down.shape)[:, 1:-1, 1:-1] * counts for of in _slopes(windows))
    angle = np.arctan2(*(of.sum((1, 2), keepdims=True) for of in (2 * x * y, x * x - y * y))) / 2
    cos, sin = np.cos(angle), np.sin(angle)
    return Slopes(np.hstack([-sin, cos])[..., 0], (cos * y - sin * x) ** 2, (cos * x + sin * y) ** 2)


def texture(grey: np.ndarray, noise: float, window: int, feigned: float = 0.0) -> np.ndarray:
    """Texture in the weakest direction around every pixel [H, W], as a multiple of what noise alone gives.

    The share ``feigned`` of that in the strongest direction counts as noise.
    """
    x, y = _slopes(grey)
    xx, xy, yy = (cv2.blur(product, (window, window)) for product in (x * x, x * y, y * y))
    mean, apart = (xx + yy) / 2, np.sqrt(((xx - yy) / 2) ** 2 + xy**2)
    return np.maximum((mean - apart) / (SLOPE_NOISE * noise**2 + feigned * (mean + apart)) - 1, 0)


def noise_of(grey: np.ndarray) -> float:
    """Standard deviation of the noise of a frame [H, W], measured where the frame is smoothest."""
    kernel = np.array([[1, -2, 1], [-2, 4, -2], [1, -2, 1]], np.float32) / 6  # keeps the variance of noise, not slopes
    rough = cv2.blur(cv2.filter2D(grey, cv2.CV_32F, kernel) ** 2, (POINT_WINDOW, POINT_WINDOW))
    return max(LEAST_NOISE, float(np.sqrt(max(0.0, np.quantile(rough[::4, ::4], 0.1)))))


def grey_of(image: np.ndarray) -> np.ndarray:
    """The mean of the channels, float32 [H, W]."""
    return cv2.transform(image.astype(np.float32), np.full((1, 3), 1 / 3, np.float32))


def _slopes(grey: np.ndarray) -> list[np.ndarray]:
    return [cv2.Sobel(grey, cv2.CV_32F, *order, ksize=3) / 8 for order in ((1, 0), (0, 1))]
