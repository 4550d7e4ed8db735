"""Points on plain surfaces follow their region; other points do not change."""

from __future__ import annotations

import cv2
import numpy as np
import pytest

from everypoint.base.track_arrays import TrackArrays
from everypoint.trackers.alignment.texture import noise_of, texture
from everypoint.trackers.quick.refinement.plain import steady
from everypoint.trackers.quick.refinement.support_points import Block

FRAMES, SIZE = 8, 160
DRIFT, OWN = np.array([2, -1]), np.array([-3, 2])  # px per frame
MIDDLE = slice(45, 115)  # rows and columns of the plain surface in frame 0


def frames_of(velocity: np.ndarray) -> np.ndarray:
    """A textured picture that moves by DRIFT, and a plain square in it that moves by ``velocity``."""
    rng = np.random.default_rng(0)
    canvas = np.kron(rng.uniform(40, 220, (60, 60)), np.ones((4, 4)))
    frames = []
    for t in range(FRAMES):
        x, y = 30 - t * DRIFT
        frame = canvas[y : y + SIZE, x : x + SIZE].copy()
        left, top = MIDDLE.start + t * velocity
        frame[top : top + 70, left : left + 70] = 130
        frames.append(frame + rng.normal(0, 1, frame.shape))
    return np.repeat(np.stack(frames).round().clip(0, 255).astype(np.uint8)[..., None], 3, -1)


def tracks_of(
    velocity: np.ndarray, spacing: int, noise: float, slip: float
) -> tuple[TrackArrays, np.ndarray, np.ndarray]:
    """A grid of tracks with noise on the square alone, their truth, and which of them are on the square.

    All tracks on the square also slip by ``slip`` px to the right from the second frame on.
    """
    x, y = np.meshgrid(*[np.arange(spacing / 2, SIZE, spacing)] * 2)
    start = np.stack([x.ravel(), y.ravel()], -1)
    square = ((start >= MIDDLE.start) & (start < MIDDLE.stop)).all(-1)
    time = np.arange(FRAMES)[:, None, None]
    truth = start + time * np.where(square[:, None], velocity, DRIFT)
    moved = truth + np.random.default_rng(spacing).normal(0, noise, truth.shape) * square[:, None] * (time > 0)
    moved[1:, square, 0] += slip
    seen = np.ones(moved.shape[:2], bool)
    return TrackArrays(moved.astype(np.float32), seen, seen.astype(np.float32)), truth, square


def corrected(
    velocity: np.ndarray, noise: float, slip: float = 0
) -> tuple[np.ndarray, np.ndarray, np.ndarray, np.ndarray]:
    """Tracks before and after, their truth, and which of them start well inside the plain square."""
    found, truth, _ = tracks_of(velocity, 10, noise, slip)
    companions, _, _ = tracks_of(velocity, 8, noise, slip)
    start = found.tracks[0]
    inner = ((start > MIDDLE.start + 14) & (start < MIDDLE.stop - 14)).all(-1)
    queries = np.column_stack([np.zeros(len(start)), start]).astype(np.float32)
    after = steady(found, frames_of(velocity), queries, [Block(0, companions)])
    return found.tracks, after.tracks, truth, inner


@pytest.mark.slow
def test_points_on_a_plain_wall_return_to_the_truth():
    before, after, truth, inner = corrected(DRIFT, noise=1.0)
    error = [np.linalg.norm(tracks - truth, axis=-1)[1:, inner] for tracks in (before, after)]
    assert np.median(error[0]) > 0.9
    assert np.median(error[1]) < 0.2  # the wall's edges are exact; the camera's noise remains
    assert error[1].max() < 1.0


@pytest.mark.slow
def test_where_all_flows_on_the_wall_slip_its_edges_hold_it():
    before, after, truth, inner = corrected(DRIFT, noise=1.0, slip=9.0)
    error = [np.linalg.norm(tracks - truth, axis=-1)[1:, inner] for tracks in (before, after)]
    assert np.median(error[0]) > 8
    assert np.median(error[1]) < 0.5


@pytest.mark.slow
def test_textured_points_do_not_change():
    before, after, _, _ = corrected(DRIFT, noise=1.0)
    start = before[0]
    textured = ((start < MIDDLE.start - 5) | (start > MIDDLE.stop + 5)).any(-1)
    np.testing.assert_array_equal(after[:, textured], before[:, textured])


@pytest.mark.slow
def test_a_plain_thing_keeps_its_own_motion():
    _, after, truth, inner = corrected(OWN, noise=0.0)
    # Edges of the moving thing disturb the shading by about 1 px; its surroundings are 6 to 41 px away.
    assert np.linalg.norm(after - truth, axis=-1)[:, inner].max() < 1.5


@pytest.mark.slow
def test_a_point_of_a_wall_that_the_flows_took_along_with_a_passing_thing_goes_back():
    rng, t = np.random.default_rng(0), np.arange(FRAMES)[:, None, None]
    wall = 150 + cv2.resize(rng.normal(0, 6, (8, 12)), (360, 240), interpolation=cv2.INTER_CUBIC)
    frames, board = np.tile(wall, (FRAMES, 1, 1)), np.kron(rng.uniform(0, 255, (15, 15)), np.ones((4, 4)))
    for n, frame in enumerate(frames):
        frame[40:100, 100 + 9 * n : 160 + 9 * n] = board
    images = np.repeat(rng.normal(frames, 1).round().clip(0, 255).astype(np.uint8)[..., None], 3, -1)
    grid = np.mgrid[4:360:8, 4:240:8].reshape(2, -1).T
    taken = (np.abs(grid - [130, 70]) < 56).all(-1)  # the board, and the paint within 26 px of it
    shown = np.ones((FRAMES, len(grid)), bool)
    flows = TrackArrays(np.float32(grid + t * [9, 0] * taken[:, None]), shown, shown.astype(np.float32))
    (row,) = np.flatnonzero((grid == [132, 116]).all(-1))
    found = TrackArrays(*(of[:, [row]] for of in flows))
    after = steady(found, images, np.float32([[0, 132, 116]]), [Block(0, flows)])
    assert np.linalg.norm(after.tracks[-4:] - [132, 116], axis=-1).max() < 2  # the flows are 36 to 63 px off there


def test_texture_is_measured_against_the_noise():
    grey = np.random.default_rng(1).normal(128, 3, (SIZE, SIZE)).astype(np.float32)
    grey[:, 80:] += 60 * (np.indices((SIZE, 80)) // 4 % 2).sum(0) % 120
    noise = noise_of(grey)
    assert 2.4 < noise < 3.3
    assert texture(grey, noise, 21)[:, :65].max() < 1
    assert texture(grey, noise, 21)[:, 95:].min() > 10
