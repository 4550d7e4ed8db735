"""Patches of the frames, their differences and their contrast."""

import numpy as np
import pytest
from scipy.ndimage import map_coordinates

from everypoint.trackers.chaining.boundary import HALF_PX, contrast, difference, patches

SIZE = (48, 64)
BAR = (slice(10, 34), slice(30, 33))  # rows and columns of a thin bar in frame 0


@pytest.fixture(scope="module")
def images() -> np.ndarray:
    """A still, textured background and a bar that moves before it."""
    background = np.random.default_rng(0).integers(60, 200, (*SIZE, 3)).astype(np.uint8)
    frames = np.stack([background, background])
    frames[0][BAR] = (250, 10, 10)
    frames[1][11:35, 36:39] = (250, 10, 10)
    return frames


def test_patches_and_their_difference_against_loops(images):
    xy = np.float32([[20.25, 17.5], [0.0, 0.0], [63.0, 47.0]])
    found = patches(images, 0, xy)
    assert found.shape == (3, (2 * HALF_PX + 1) ** 2, 3)
    for n, (x, y) in enumerate(xy):
        place = 0
        for dy in range(-HALF_PX, HALF_PX + 1):
            for dx in range(-HALF_PX, HALF_PX + 1):
                at = [[np.clip(y + dy, 0, SIZE[0] - 1)], [np.clip(x + dx, 0, SIZE[1] - 1)]]
                for channel in range(3):
                    true = map_coordinates(images[0][..., channel].astype(float), at, order=1)[0]
                    assert abs(float(found[n, place, channel]) - true) <= 4  # cv2 rounds places to 1/32 px
                place += 1
    weights = [
        np.exp(-(dx**2 + dy**2) / 8) for dy in range(-HALF_PX, HALF_PX + 1) for dx in range(-HALF_PX, HALF_PX + 1)
    ]
    other = found[::-1]
    apart = [
        sum(w * np.abs(a.astype(float) - b.astype(float)).sum() for w, a, b in zip(weights, p, q, strict=True))
        for p, q in zip(found, other, strict=True)
    ]
    np.testing.assert_allclose(difference(found, other), np.array(apart) / sum(weights), rtol=1e-5)


def test_many_points_are_read_in_parts(images):
    xy = np.random.default_rng(1).uniform(0, 40, (33000, 2)).astype(np.float32)
    found = patches(images, 0, xy)
    np.testing.assert_array_equal(found[[0, 16384, 32999]], patches(images, 0, xy[[0, 16384, 32999]]))


def test_the_contrast_of_a_patch_is_its_weighted_deviation_in_the_units_of_differences():
    flat = np.full((2, (2 * HALF_PX + 1) ** 2, 3), 77, np.uint8)
    np.testing.assert_allclose(contrast(flat), 0, atol=0.1)
    halves = flat.copy()
    halves[0, ::2] = 97  # a chessboard: every value is 10 from their mean ...
    assert contrast(halves)[0] == pytest.approx(30, rel=0.01)
    assert difference(halves, halves[::-1])[0] == pytest.approx(30, rel=0.01)  # ... and half of them differ by 20
