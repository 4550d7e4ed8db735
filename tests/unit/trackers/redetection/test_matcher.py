"""Matches by correlation, in features that are a shifted piece of one smooth random picture."""

import cv2
import numpy as np

from everypoint.trackers.alignment.appearance import FeatureVolume
from everypoint.trackers.redetection.by_template import recognised
from everypoint.trackers.redetection.matcher import REACH_PX, FeatureMatcher
from tests.unit.trackers.draft.test_patches import IMAGE, POINTS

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


def test_a_template_recognises_its_point_upside_down_and_nothing_else():
    turn = cv2.getRotationMatrix2D((80, 60), 170, 1.0)
    images = np.stack([IMAGE, cv2.warpAffine(IMAGE, turn, (160, 120), flags=cv2.INTER_CUBIC), np.full_like(IMAGE, 99)])
    truth, queries = POINTS @ turn[:, :2].T + turn[:, 2], np.insert(POINTS, 0, 0, axis=1)
    tracked = np.column_stack([[1, 1, 2], truth + 1.5]).astype(np.float32)
    xy, known = recognised(images, queries, tracked)
    assert known.tolist() == [True, True, False]
    np.testing.assert_allclose(xy, [*truth[:2], tracked[2, 1:]], atol=0.2)


def test_a_point_that_has_slid_off_is_recognised_by_its_surroundings():
    smooth = cv2.normalize(cv2.GaussianBlur(np.float32(IMAGE), (0, 0), 2), None, 0, 255, cv2.NORM_MINMAX, cv2.CV_8U)
    turn, point = cv2.getRotationMatrix2D((80, 60), 95, 1.0), np.float32([76, 63])
    images = np.stack([smooth, cv2.warpAffine(smooth, turn, (160, 120), flags=cv2.INTER_CUBIC), smooth[::-1]])
    truth = turn[:, :2] @ point + turn[:, 2]
    tracked = np.float32(np.add([0, *truth], [[1, 13, -9], [1, -45, 0], [2, 0, 0]]))  # near; too far; mirrored
    xy, known = recognised(images, np.float32([[0, *point]] * 3), tracked)
    assert known.tolist() == [True, False, False]
    np.testing.assert_allclose(xy, [truth, *tracked[1:, 1:]], atol=0.2)
