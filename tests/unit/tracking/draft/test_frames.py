"""Grey copies of frames, and the memory that they take."""

from __future__ import annotations

import cv2
import numpy as np

from everypoint.tracking.draft.frames import LEVELS, GreyFrames

FRAMES = np.random.default_rng(0).integers(0, 256, (6, 64, 96, 3), np.uint8)
EACH = sum((64 >> level) * (96 >> level) for level in range(LEVELS)) / 1e6  # MB


def test_levels():
    levels = GreyFrames(FRAMES, 1)[2]
    assert [level.shape for level in levels] == [(64 >> n, 96 >> n) for n in range(LEVELS)]
    np.testing.assert_array_equal(levels[0], cv2.cvtColor(FRAMES[2], cv2.COLOR_RGB2GRAY))


def test_the_frame_used_longest_ago_is_dropped():
    frames = GreyFrames(FRAMES, 3.5 * EACH)
    first = frames[0]
    second = frames[1]
    for t in (2, 0, 3):
        frames[t]
    assert frames[0] is first
    assert frames[1] is not second
