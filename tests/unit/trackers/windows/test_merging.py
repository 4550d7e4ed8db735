"""How a sweep's track changes that of a temporal window."""

import numpy as np
import pytest

from everypoint.base.track_arrays import TracksWithError
from everypoint.trackers.windows.merging import merged


def position(x, visible, confidence, error):
    return TracksWithError(np.float32([[(x, 0)]]), np.array([[visible]]), *np.float32([[[confidence]], [[error]]]))


@pytest.mark.parametrize(
    ("own", "swept", "expected"),
    [
        ((0, True, 0.4, 1), (1, True, 0.9, 2), (0.2, True, 0.9, 1)),
        ((0, True, 0.8, 2), (1, True, 0.6, 1), (0.8, True, 0.8, 1)),
        ((0, True, 0.8, np.nan), (1, True, 0.6, 1), (0.5, True, 0.8, np.nan)),
        ((0, True, 0.1, 9), (5, True, 1, 0), (0, True, 0.1, 9)),
        ((0, False, 0.1, 9), (50, True, 0.6, 2), (50, True, 0.6, 2)),
        ((0, False, 0.1, 9), (50, True, 0.4, 2), (0, False, 0.1, 9)),
        ((0, True, 0.3, 9), (1, False, 0.9, 1), (0, True, 0.3, 9)),
    ],
    ids=["confirms", "corrects", "unknown error", "never overrules", "fills", "is doubtful", "is occluded"],
)
def test_one_position(own, swept, expected):
    for found, right in zip(merged(position(*own), position(*swept), unit=1), position(*expected), strict=True):
        np.testing.assert_allclose(found, right, atol=1e-6)


def test_the_mean_of_two_noisy_tracks_is_as_exact_as_theory_allows():
    random, shape = np.random.default_rng(0), (100, 100)
    own, swept = (
        TracksWithError(random.normal(0, px, (*shape, 2)), np.ones(shape, bool), np.ones(shape), np.full(shape, px))
        for px in (0.3, 0.4)
    )
    assert merged(own, swept, unit=9).tracks.std() == pytest.approx((0.3**-2 + 0.4**-2) ** -0.5, rel=0.02)
