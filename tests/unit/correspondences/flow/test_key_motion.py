"""Key frames follow the motion of a video."""

import cv2
import numpy as np
import pytest

from everypoint.correspondences.flow.key_motion import KeyMotion
from everypoint.data.video.views import picked

SIZE = 128, 160


def panned(shifts, size=SIZE, seed=0):
    """Frames of a smooth texture that has moved to the right by ``shifts`` px. The waves give exact fractions."""
    random = np.random.default_rng(seed)
    y, x = np.indices(size)
    across, down = random.normal(0, 0.2, (2, 30, 1, 1))
    waves = np.exp(1j * (across * x + down * y + random.uniform(0, 7, (30, 1, 1))))
    greys = 128 + 11 * np.tensordot(np.exp(-1j * np.outer(shifts, across)), waves, 1).real
    return np.uint8(greys.clip(0, 255).round())[..., None].repeat(3, -1)


def keys_of(frames):
    return KeyMotion(frames).times(range(len(frames))).tolist()


@pytest.mark.slow
def test_a_pause_has_few_key_frames_and_fast_motion_has_all():
    assert keys_of(panned(6 * np.clip(np.arange(30) - 24, 0, None))) == [0, 8, 16, *range(24, 30)]


@pytest.mark.slow
def test_a_short_pause_is_not_worth_skipping():
    assert keys_of(panned(6 * np.clip(np.arange(30) - 5, 0, None))) == list(range(30))


@pytest.mark.slow
def test_repeated_frames_add_no_key_frames():
    assert keys_of(panned(6 * np.arange(14)).repeat(4, 0)) == [*range(0, 56, 4), 55]


def test_a_small_fast_thing_counts():
    frames = panned(np.zeros(26))
    for t, frame in enumerate(frames):
        cv2.circle(frame, (10 + 23 * t % 140, 60), 4, (255, 255, 255), -1)
    assert len(keys_of(frames)) > 22  # the flow follows it now and then; without it there are 5


@pytest.mark.slow
def test_noise_is_no_motion():
    frames = panned(np.zeros(33)) + np.random.default_rng(0).normal(0, 8, (33, *SIZE, 3))
    assert keys_of(np.uint8(frames.clip(0, 255))) == [0, 8, 16, 24, 32]


@pytest.mark.slow
def test_a_part_is_scanned_alone_with_the_same_result():
    frames = panned(0.9 * np.arange(110))
    readable = picked(frames, [t if 48 <= t <= 96 else 999 for t in range(110)])
    assert KeyMotion(readable).times(range(50, 90)).tolist() == [t for t in keys_of(frames) if 50 <= t < 90]


@pytest.mark.slow
@pytest.mark.parametrize(("source", "target"), [(0, 3), (5, 2), (2, 0)])
def test_flows_carry_points_between_chosen_key_frames(source, target):
    chosen = np.array([0, 5, 6, 14, 22, 25])
    motion = KeyMotion(panned(1.5 * np.arange(26)), chosen=chosen)
    np.testing.assert_array_equal(motion.times(range(26)), chosen)
    xy = np.random.default_rng(0).uniform(30, 100, (50, 2)).astype(np.float32)
    moved = motion.intervals(range(26))[0].carry(xy, source, target) - xy
    np.testing.assert_allclose(np.median(moved, 0), (1.5 * (target - source), 0), atol=0.1)
