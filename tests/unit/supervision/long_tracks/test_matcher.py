"""Matches by correlation, in features that are a shifted piece of one smooth random picture."""

import cv2
import numpy as np

from everypoint.supervision.long_tracks.matcher import REACH_PX, FeatureMatcher
from everypoint.trackers.alignment.appearance import FeatureVolume

PICTURE = cv2.GaussianBlur(np.random.default_rng(0).normal(size=(240, 320, 32)), (0, 0), 5)
SHIFT = np.float32([21, -10])


def matcher() -> FeatureMatcher:
    maps = np.stack([PICTURE[40 - y :: 8, 40 - x :: 8][:20, :30] for x, y in ((0, 0), SHIFT.astype(int))])
    return FeatureMatcher(
        FeatureVolume((maps / np.linalg.norm(maps, axis=-1, keepdims=True)).astype(np.float16), (160, 240))
    )


def test_points_are_found_between_the_cells():
    xy = np.random.default_rng(1).uniform(40, 120, (100, 2)).astype(np.float32)
    found = matcher().match(np.zeros(100, int), np.ones(100, int), xy, xy)
    assert np.linalg.norm(found - xy - SHIFT, axis=-1).max() < FeatureMatcher.error
    assert np.median(np.linalg.norm(found - xy - SHIFT, axis=-1)) < 1.5
    np.testing.assert_array_equal(
        matcher().match(np.zeros(1, int), np.ones(1, int), xy[70:71], xy[70:71]), found[70:71]
    )


def test_nothing_is_found_beyond_the_reach():
    xy, expected = np.float32([[50, 80]]), np.float32([[180, 80]])
    assert np.abs(matcher().match(np.zeros(1, int), np.ones(1, int), xy, expected) - expected).max() < REACH_PX + 8
