"""The camera's motion from frames."""

import numpy as np

from everypoint.applications.report.camera import Background, dominant_motion
from tests.unit.applications.report.made import panned


def test_the_dominant_motion_is_found() -> None:
    steps = np.random.default_rng(1).normal((4, 2), 0.05, (200, 2))
    steps[:80] += 6, -3
    assert np.abs(dominant_motion(steps) - (4, 2)).max() < 0.02
    assert np.abs(np.median(steps, axis=0) - (4, 2)).max() > 0.04  # what a plain median gives


def _followed(frames: np.ndarray, points: np.ndarray) -> np.ndarray:
    background = Background(np.tile(points, (len(frames), 1, 1)), frames.shape[1:3])
    for t, frame in enumerate(frames):
        background.see(t, frame)
    return background.path


def test_a_subject_with_more_texture_than_the_background_is_not_taken_for_it() -> None:
    frames = panned(4, (300, 720), (-6, 2))
    frames[:, :, :280] = frames[0, :, :280]  # the camera follows it
    frames[:, :, 280:540] = 200
    on_subject = np.mgrid[10:280:30, 10:300:30].reshape(2, -1).T
    assert np.abs(_followed(frames, on_subject)[-1] - (-18, 6)).max() < 0.3  # 0.1 px per frame


def test_blank_frames_count_as_still() -> None:
    assert not _followed(np.zeros((3, 2, 2, 3), np.uint8), np.full((1, 2), np.nan)).any()
    assert not _followed(np.zeros((3, 90, 120, 3), np.uint8), np.zeros((0, 2))).any()
