"""Regions and skipped windows, with a tracker that follows the brightest spot of whatever frames it gets."""

import cv2
import numpy as np
import pytest

import everypoint
from everypoint.host import progress
from everypoint.track_arrays import TrackArrays
from everypoint.tracking.base import TrackInputs
from everypoint.tracking.focus import Focused

SIZE, FRAMES = (400, 600), 6
PATH = np.float32([200, 150]) + np.arange(FRAMES, dtype=np.float32)[:, None] * np.float32([3.25, 1.5])
QUERY = np.float32([[0, *PATH[0]]])


def spots(path: np.ndarray, scale: int = 1) -> np.ndarray:
    y, x = (np.indices(np.multiply(SIZE, scale)) + 0.5) / scale - 0.5
    grey = np.stack([250 * np.exp(-((x - u) ** 2 + (y - v) ** 2) / 30) for u, v in path])
    return grey.round().astype(np.uint8)[..., None].repeat(3, -1)


class Opened(list):
    """The sizes of the frames for which a tracker was opened."""

    def open(self, inputs: TrackInputs, _: float = 1.0):
        self.append(inputs.frames.shape[1:3])

        def follow(queries: np.ndarray) -> TrackArrays:
            sums = [cv2.moments(frame[..., 0].astype(np.float32) + 1e-6) for frame in inputs.frames]
            xy = np.float32([[[one["m10"] / one["m00"], one["m01"] / one["m00"]]] for one in sums])
            xy[[one["m00"] < 99 for one in sums]] = -9  # it has left
            xy = xy - xy[0] + queries[:, 1:]
            return TrackArrays(xy, np.ones(xy.shape[:2], bool), np.full(xy.shape[:2], 0.6, np.float32))

        return follow

    def focused(self, inputs: TrackInputs, skip: bool = False) -> Focused:
        return Focused(inputs, self.open, lambda: self.open(inputs), skip)


@pytest.mark.parametrize("scale", [1, 2, pytest.param(4, marks=pytest.mark.slow)])
def test_one_point_is_tracked_in_a_region_with_the_details_of_the_video(scale):
    large, opened = spots(PATH, scale), Opened()
    originals = (lambda numbers: (large[t] for t in numbers)) if scale > 1 else None
    inputs = TrackInputs(spots(PATH), originals=originals, original_size=large.shape[1:3])
    np.testing.assert_allclose(opened.focused(inputs)(QUERY).tracks[:, 0], PATH, atol=0.05)
    (size,) = opened
    assert 130 * min(scale, 1.9) < min(size)
    assert np.prod(size) < 0.31 * np.prod(SIZE)


@pytest.mark.slow
def test_points_all_over_the_frame_and_repeated_calls_get_the_whole_frames_once():
    opened = Opened()
    opened.focused(TrackInputs(spots(PATH)))(np.float32([[0, 20, 20], [0, 500, 300]]))
    assert opened == [SIZE]
    focused = (opened := Opened()).focused(TrackInputs(spots(PATH)))
    for _ in range(16):
        np.testing.assert_allclose(focused(QUERY).tracks[:, 0], PATH, atol=0.05)
    assert opened.index(SIZE) == len(opened) - 1
    assert sum(map(np.prod, opened[:-1])) < 1.02 * np.prod(SIZE)


@pytest.mark.slow
def test_a_point_that_leaves_its_region_is_tracked_again_in_a_larger_one():
    path, opened = PATH + (np.arange(FRAMES) >= 3)[:, None] * np.float32([110, 0]), Opened()  # too far for a template
    np.testing.assert_allclose(opened.focused(TrackInputs(spots(path)))(QUERY).tracks[:, 0], path, atol=0.05)
    assert len(opened) > 1


def test_no_tracker_is_opened_for_points_of_which_templates_are_certain():
    opened, queries = Opened(), np.vstack([QUERY, [[0, 400, 300]]]).astype(np.float32)  # the second lies on black
    focused = opened.focused(TrackInputs(spots(PATH)), skip=True)
    alone = focused(QUERY)
    assert not opened
    np.testing.assert_allclose(alone.tracks[:, 0], PATH, atol=0.15)
    for one, both in zip(alone, focused(queries), strict=True):
        np.testing.assert_array_equal(one[:, 0], both[:, 0])
    assert opened


def test_a_region_is_cut_from_the_working_frames_if_the_video_is_gone(caplog):
    def gone(numbers):
        raise FileNotFoundError("clip.mp4")
        yield

    inputs = TrackInputs(spots(PATH), originals=gone, original_size=(800, 1200))
    np.testing.assert_allclose(Opened().focused(inputs)(QUERY).tracks[:, 0], PATH, atol=0.05)
    assert "only as exact as the shrunk frames allow" in caplog.text


@pytest.mark.slow
def test_progress_covers_the_preparation(monkeypatch):
    monkeypatch.setattr(progress, "listeners", [(told := []).append])
    everypoint.track(spots(PATH), QUERY, on_cut="ignore")
    assert told[0] < 0.3
    assert told[-1] > 0.8
