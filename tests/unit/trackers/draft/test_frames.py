"""Smaller copies of frames, and the memory that they take."""

import cv2
import numpy as np

from everypoint.trackers.draft.frames import Pyramids

FRAMES = np.random.default_rng(0).integers(0, 256, (6, 64, 96, 3), np.uint8)
EACH = 64 * 96 * (3 + 3 / 4 + 1 / 4 + 1 / 16) / 1e6  # MB


def test_levels():
    levels = Pyramids(FRAMES, 1)[2]
    assert [level.shape for level in (*levels.colour, *levels.grey)] == [(64, 96, 3), (32, 48, 3), (32, 48), (16, 24)]
    np.testing.assert_array_equal(levels.colour[0], FRAMES[2])
    np.testing.assert_allclose(levels.grey[0], cv2.pyrDown(cv2.cvtColor(FRAMES[2], cv2.COLOR_RGB2GRAY)), atol=1)


def test_the_frame_used_longest_ago_is_dropped():
    frames = Pyramids(FRAMES, 3.5 * EACH)
    first = frames[0]
    second = frames[1]
    for t in (2, 0, 3):
        frames[t]
    assert frames[0] is first
    assert frames[1] is not second
