"""Look-ups work for more points than one call of OpenCV takes."""

import numpy as np
import pytest

from everypoint.base.numerics import bilinear


@pytest.mark.parametrize("shape", [(32_767, 2), (2, 40_000), (70_000, 1)])
@pytest.mark.parametrize("channels", [(), (3,)])
def test_any_number_of_points_is_read(shape: tuple[int, int], channels: tuple[int, ...]) -> None:
    random = np.random.default_rng(0)
    image, xy = random.random((16, 16, *channels), np.float32), random.integers(0, 16, (*shape, 2))
    expected, places = image[xy[..., 1], xy[..., 0]], xy.astype(np.float32)
    assert np.array_equal(bilinear.read(image, places), expected)
    assert np.array_equal(bilinear.read(image, places[..., 0], places[..., 1]), expected)
