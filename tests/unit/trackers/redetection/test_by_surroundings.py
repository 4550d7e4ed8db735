"""Points that come back, in frames whose features are windows of one large random picture."""

from __future__ import annotations

from types import SimpleNamespace

import cv2
import numpy as np
import pytest

import everypoint
from everypoint.base.track_arrays import TrackArrays
from everypoint.trackers.alignment.appearance import FeatureVolume
from everypoint.trackers.redetection.by_surroundings import (
    MIN_ABSENT_FRAMES,
    BySurroundings,
    Redetector,
    absences,
    to_nearest,
)
from everypoint.trackers.redetection.loop import redetect
from tests.shared import cached

CELLS, CELL, DEPTH = (24, 32), 8, 64  # of a frame
SIZE = (CELLS[0] * CELL, CELLS[1] * CELL)


class Views:
    """Frames that show windows of a picture, as encoded frames and as their matcher.

    Args:
        corners: the upper left cell (x, y) of each window; None shows something else.
        patch: a square of 10 x 10 cells in the middle of the first window, which is so many cells further on in others.
    """

    def __init__(self, corners: list[tuple[int, int] | None], patch: tuple[int, int] = (0, 0)) -> None:
        rng = np.random.default_rng(0)
        picture, own = rng.normal(size=(80, 80, DEPTH)), rng.normal(size=(10, 10, DEPTH))
        self.size, self.cells, self.corners, self.patch = SIZE, CELLS, corners, np.array(patch)
        frames = []
        for t, corner in enumerate(corners):
            x, y = corner or (0, 0)
            window = picture[y : y + CELLS[0], x : x + CELLS[1]].copy()
            if any(patch):
                left, top = np.array([11, 7]) + (self.patch if t else 0)
                window[top : top + 10, left : left + 10] = own
            frames.append(window if corner else rng.normal(size=window.shape))
        features = np.stack(frames)
        self.features = (features / np.linalg.norm(features, axis=-1, keepdims=True)).astype(np.float16)

    error, certain = 1.0, 0.5

    def match(self, i, j, xy, expected):
        """The true place where it is near the expected one, else nothing."""
        true = np.reshape([self.true(*each) for each in zip(i, j, xy, strict=True)], (-1, 2))
        return np.where(np.linalg.norm(true - expected, axis=-1, keepdims=True) < 30, true, -100).astype(np.float32)

    def true(self, i: int, j: int, xy: np.ndarray) -> np.ndarray:
        if self.corners[i] is None or self.corners[j] is None:
            return np.full(2, -100.0)
        if any(self.patch):
            return xy + CELL * self.patch * (int(j > 0) - int(i > 0))
        return xy + CELL * (np.array(self.corners[i]) - self.corners[j])


def find(views: Views, xy: list, asked: list[int]) -> np.ndarray:
    queries = np.column_stack([np.zeros(len(xy)), xy]).astype(np.float32)
    frames = np.isin(np.arange(len(views.corners)), asked)[:, None].repeat(len(xy), 1)
    return Redetector(FeatureVolume(views.features, SIZE), views).find(queries, frames)


def test_points_are_found_wherever_the_camera_shows_them():
    views = Views([(40, 30), None, (30, 36), None])
    xy = [[100, 90], [60, 100], [230, 100]]
    found = find(views, xy, [1, 2, 3])
    np.testing.assert_allclose(found[:2], [[2, 180, 42], [2, 140, 52]], atol=1e-3)
    assert np.isnan(found[2]).all()  # it lies beyond the edge
    assert np.isnan(find(views, xy, [1, 3])).all()


def test_points_go_with_what_is_around_them():
    """A thing lies elsewhere on a background that stays."""
    found = find(Views([(0, 0), (0, 0)], patch=(9, -6)), [[128, 96]], [1])
    np.testing.assert_allclose(found, [[1, 128 + 72, 96 - 48]], atol=1e-3)


def test_what_was_covered_is_not_found():
    """The background is where it was, but something lies on the point."""
    views = Views([(0, 0), (0, 0)])
    views.features[1, 8:17, 11:21] = Views([None]).features[0, 8:17, 11:21]
    assert np.isnan(find(views, [[128, 100]], [1])).all()


@pytest.mark.slow
def test_absences_are_long_runs_of_hidden_frames():
    rng = np.random.default_rng(1)
    visible = rng.random((90, 40)) < rng.choice([0.03, 0.1, 0.5], 40)
    row, absent = absences(visible)
    expected = []
    for n in range(40):
        runs = np.split(np.arange(90), np.flatnonzero(np.diff(visible[:, n].astype(int))) + 1)
        expected += [(n, *run) for run in runs if not visible[run[0], n] and len(run) >= MIN_ABSENT_FRAMES]
    assert [(n, *np.flatnonzero(frames)) for n, frames in zip(row, absent.T, strict=True)] == expected
    for t, n in np.ndindex(visible.shape):
        shown = np.flatnonzero(visible[:, n])
        assert to_nearest(visible)[t, n] == (np.abs(shown - t).min() if len(shown) else np.inf)


def test_a_point_that_is_found_is_followed_in_its_absence_alone():
    frames, queries = 60, np.float32([[0, 5, 5], [0, 9, 9]])
    first, later = np.arange(frames) < 10, (np.arange(frames) >= 30) & (np.arange(frames) < 50)
    asked = []

    def follow(some: np.ndarray) -> TrackArrays:
        """Sees points of frame 0 in the first frames, and those of others also in later ones, elsewhere."""
        asked.append(some)
        visible = np.where(some[:, 0] > 0, (first | later)[:, None], first[:, None])
        return TrackArrays(np.repeat(some[None, :, 1:], frames, 0), visible, visible * np.float32(0.5))

    def find(some: np.ndarray, where: np.ndarray) -> np.ndarray:
        assert not where[:10].any()
        assert where[10:].any(0).all()
        return np.float32([[40, 20, 20], [np.nan] * 3])

    seeker = SimpleNamespace(find=find, sure=lambda found, _: found.visible)
    found = redetect(BySurroundings(follow(queries), queries, seeker), follow)
    np.testing.assert_array_equal(found.visible, np.column_stack([first | later, first]))
    np.testing.assert_array_equal(found.tracks[:10, 0], np.full((10, 2), 5))
    np.testing.assert_array_equal(found.tracks[20:, 0], np.full((40, 2), 20))  # half the way back, and to the end
    np.testing.assert_array_equal(found.tracks[:, 1], np.full((frames, 2), 9))
    assert [len(some) for some in asked] == [2, 1]


def test_tracks_are_joined_in_the_middle_of_a_gap():
    found = TrackArrays(np.zeros((19, 2, 2)), np.zeros((19, 2), bool), np.zeros((19, 2)))
    found.visible[0] = True
    again = TrackArrays(np.ones((19, 1, 2)), np.arange(19)[:, None] >= 6, np.ones((19, 1)))
    second = SimpleNamespace(find=lambda *_: np.float32([[np.nan] * 3, [16, 1, 1]]), sure=lambda of, _: of.visible)
    out = redetect(BySurroundings(found, np.zeros((2, 3)), second), lambda _: again)
    np.testing.assert_array_equal(out.tracks[:, 1, 0], np.arange(19) >= 3)
    assert not out.tracks[:, 0].any()
    assert not found.tracks.any()


@pytest.mark.slow
def test_points_are_tracked_again_when_the_camera_turns_back():
    """With ResNet's published weights: flows alone lose what leaves the frame."""
    cached("resnet18")
    h, w = 128, 192
    away_and_back = np.abs(np.linspace(-1, 1, 49)) ** 0.5
    left = np.round(400 * (1 - away_and_back)).astype(int)
    noise = np.random.default_rng(0).integers(0, 256, (h // 8, 80, 3), np.uint8)
    picture = cv2.resize(noise, (640, h), interpolation=cv2.INTER_CUBIC)
    images = np.stack([picture[:, x : x + w] for x in left])
    queries = np.float32([[0, x, y] for x in (40, 90, 140) for y in (40, 80)])
    found = everypoint.track(images, queries, on_cut="ignore", options={"readout": {"companions": {"every": 0}}})
    assert found.visible[20:29].mean() < 0.05
    np.testing.assert_allclose(found.xy[-1], queries[:, 1:], atol=0.5)
    assert found.visible[-1].all()
