"""The compiled look-ups against numpy and scipy, at points in the frame, on its border, far outside and NaN."""

import numpy as np
import pytest
from scipy.ndimage import map_coordinates

from everypoint.base.numerics import lookups

RANDOM = np.random.default_rng(0)
XY = np.vstack([RANDOM.uniform(-5, 45, (200, 2)), [[39, 23], [0, 0], [np.nan, 3], [1e9, -1e9], [np.inf, np.inf]]])
XY = XY.astype(np.float32)


def plain(grid: np.ndarray, xy: np.ndarray) -> np.ndarray:
    """Values [N, C] of [h, w, C] at index points."""
    x, y = np.nan_to_num(xy).clip(0, np.subtract(grid.shape[1::-1], 1)).T
    return np.stack([map_coordinates(of, [y, x], order=1) for of in np.moveaxis(grid.astype(float), -1, 0)], -1)


def test_flows_of_several_sizes():
    flows = [RANDOM.integers(-999, 999, (h, w, 2), np.int16) for h, w in ((24, 40), (12, 20))]
    layout = np.array([0, 960]), np.array([[40, 24], [20, 12]]), np.float32([[1, 1], [0.5, 0.5]]), np.float32([1, 0.25])
    found, number = np.empty_like(XY), np.arange(len(XY)) % 2
    lookups.flows_at(np.vstack([flow.reshape(-1, 2) for flow in flows]), layout, number, XY, found)
    expected = np.where(number[:, None], plain(flows[1], (XY + 0.5) / 2 - 0.5) / 4, plain(flows[0], XY))
    np.testing.assert_allclose(found, expected, atol=0.01)


def test_features_in_half_precision():
    maps = RANDOM.normal(0, 0.2, (2, 6, 10, 19)).astype(np.float16)
    maps[1, :, :, 0] = 0
    found = np.empty((len(XY), 19), np.float32)
    lookups.features_at(lookups.readable(maps.view(np.uint16)), np.full(2, 0.25), *lookups.per_point(1, XY), found)
    expected = plain(maps[1], (XY + 0.5) / 4 - 0.5)
    np.testing.assert_allclose(found, expected / np.linalg.norm(expected, axis=1, keepdims=True), atol=2e-4)


@pytest.mark.parametrize("size", [(24, 40), (1, 1), (1, 2), (3, 1)])
def test_colours_up_to_the_last_pixel(size):
    image, mix = RANDOM.integers(0, 256, (*size, 3), np.uint8), np.eye(3, dtype=np.float32)[::-1].copy()
    xy = XY[np.isfinite(XY).all(1)]
    offsets, found = np.vstack([xy.T, np.ones(len(xy))]).astype(np.float32, "C"), np.empty((3, len(xy)), np.float32)
    lookups.colours_at(lookups.packed(image), np.eye(2, 3, dtype=np.float32), offsets, mix, found)
    np.testing.assert_allclose(found.T, plain(image, xy)[:, ::-1], atol=0.501)  # rounded to whole levels
