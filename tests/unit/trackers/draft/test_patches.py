"""The search for patches, against OpenCV."""

import cv2
import numpy as np

from everypoint.trackers.draft.search import best, cut, likeness, twice

COARSE = np.random.default_rng(0).integers(0, 256, (12, 16, 3), np.uint8)
IMAGE = cv2.resize(COARSE, (160, 120), interpolation=cv2.INTER_CUBIC)
GREY = cv2.cvtColor(IMAGE, cv2.COLOR_RGB2GRAY)
POINTS = np.array([[60.0, 50.0], [81.5, 63.25], [100.0, 70.0]], np.float32)


def test_likeness_is_the_correlation_of_opencv():
    looks = cut(GREY, POINTS, 4)
    found = likeness(looks, GREY, POINTS + 3, 6)
    for look, place, maps in zip(looks, POINTS + 3, found, strict=True):
        region = cv2.getRectSubPix(GREY, (21, 21), place.tolist())
        np.testing.assert_allclose(maps, cv2.matchTemplate(region, look, cv2.TM_CCOEFF_NORMED), atol=0.02)  # rounding
    np.testing.assert_allclose(best(found, POINTS + 3, 0), POINTS)


def test_maps_of_twice_the_size():
    plane = np.add.outer(2.0 * np.arange(4), np.arange(4))[None]
    np.testing.assert_allclose(twice(plane)[0], np.add.outer(np.arange(7), np.arange(7) / 2))
