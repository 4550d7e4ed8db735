"""The camera's motion from tracks and from frames."""

from __future__ import annotations

import numpy as np

from everypoint.report.camera import Background, camera_path
from tests.unit.report.made import panned


def _scene(share_moving: float, rng: np.random.Generator) -> tuple[np.ndarray, np.ndarray]:
    """Positions [T, N, 2] and the camera's path [T, 2]."""
    frames, points = 12, 200
    path = np.cumsum(rng.normal(0, 4, (frames, 2)), axis=0)
    path -= path[0]
    start = rng.uniform(0, 400, (points, 2))
    background = np.arange(points) >= share_moving * points
    own = np.where(background[None, :, None], 0, np.arange(frames)[:, None, None] * np.array([6.0, -3.0]))
    return start + path[:, None] + own + rng.normal(0, 0.05, (frames, points, 2)), path


def test_the_dominant_motion_is_found() -> None:
    positions, path = _scene(0.4, np.random.default_rng(1))
    visible = np.random.default_rng(2).random(positions.shape[:2]) > 0.3
    found = camera_path(positions, visible)
    assert np.abs(found - path).max() < 0.15
    plain = np.cumsum(np.median(np.diff(positions, axis=0), axis=1), axis=0)
    assert np.abs(plain - path[1:]).max() > 0.3  # what a plain median gives


def test_nothing_visible_counts_as_still() -> None:
    positions = np.random.default_rng(0).uniform(0, 9, (5, 3, 2))
    assert (camera_path(positions, np.zeros((5, 3), bool)) == 0).all()
    assert (camera_path(np.zeros((5, 0, 2)), np.zeros((5, 0), bool)) == 0).all()
    assert (camera_path(np.full((5, 3, 2), np.nan), np.ones((5, 3), bool)) == 0).all()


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
