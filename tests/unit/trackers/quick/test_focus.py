"""Regions and skipped steps, with a tracker that follows the brightest spot of whatever frames it gets."""

import cv2
import numpy as np
import pytest

import everypoint
from everypoint.base.host import progress
from everypoint.base.track_arrays import TrackArrays, TracksWithError
from everypoint.trackers.base import TrackInputs
from everypoint.trackers.flight.launch import keeps_colours
from everypoint.trackers.quick.focus import Focused
from everypoint.trackers.quick.step_tracker import in_one_step
from everypoint.trackers.quick.steps import Steps
from everypoint.trackers.quick.sweeper import QuickSweeper
from everypoint.trackers.quick.video import AllFrames, Placement
from everypoint.trackers.sweep.driver import Sweep

SIZE, FRAMES = (400, 600), 6
PATH = np.float32([200, 150]) + np.arange(FRAMES, dtype=np.float32)[:, None] * np.float32([3.25, 1.5])
QUERY, WHOLE = np.float32([[0, *PATH[0]]]), Placement()


def spots(path: np.ndarray, scale: int = 1, landmark: int = 200) -> np.ndarray:
    """A spot that moves, and a blue square that shows that the camera does not."""
    y, x = (np.indices(np.multiply(SIZE, scale)) + 0.5) / scale - 0.5
    grey = np.stack([250 * np.exp(-((x - u) ** 2 + (y - v) ** 2) / 30) for u, v in path])
    frames = grey.round().astype(np.uint8)[..., None].repeat(3, -1)
    frames[:, 300 * scale : 340 * scale, 500 * scale : 540 * scale, 2] = landmark
    return frames


class Opened(list):
    """The sizes of the frames for which a tracker was opened."""

    def open(self, inputs: TrackInputs, _: float = 1.0, placement: Placement = WHOLE):
        self.append(inputs.frames.shape[1:3])

        def follow(queries: np.ndarray, _=None) -> TrackArrays:
            sums = [cv2.moments(frame[..., 0].astype(np.float32) + 1e-6) for frame in inputs.frames]
            xy = np.float32([[[one["m10"] / one["m00"], one["m01"] / one["m00"]]] for one in sums])
            xy[[one["m00"] < 99 for one in sums]] = -9  # it has left
            xy = placement.in_frames(xy - xy[0] + placement.in_keys(queries[:, 1:]))
            return TrackArrays(xy, np.ones(xy.shape[:2], bool), np.full(xy.shape[:2], 0.6, np.float32))

        return follow

    def focused(self, inputs: TrackInputs):
        return in_one_step(Focused(inputs, self.open, lambda: self.open(inputs)), AllFrames.of(inputs))

    def in_a_step(self, frames: np.ndarray):
        """The tracker of frames that are the first step of a sweep."""
        inputs = TrackInputs(frames)
        focused, video = Focused(inputs, self.open, lambda: self.open(inputs)), AllFrames.of(inputs)

        def follow(queries: np.ndarray) -> TracksWithError:
            sweep, found = Sweep.of(queries, 1, len(frames)), []
            steps = Steps(np.arange(len(frames)), frames.shape[1:3], 1)
            QuickSweeper(video, steps, lambda _, *given: found.append(focused(*given)) or found[0], sweep).step(0)
            return found[0]

        return follow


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
def test_all_calls_and_all_points_share_one_region():
    focused = (opened := Opened()).focused(TrackInputs(spots(PATH)))
    alone = focused(QUERY)
    together = focused(np.vstack([QUERY, np.float32([[0, 20, 20], [0, 230, 170]])]))
    assert len(opened) == 1
    for one, all_of_them in zip(alone, together, strict=True):
        np.testing.assert_array_equal(one[:, 0], all_of_them[:, 0])


def test_points_outside_the_region_rest_and_need_no_tracker():
    opened, queries = Opened(), np.float32([[0, 20, 20], [3, 500, 300]])  # on black, and on the square's corner
    found = opened.focused(TrackInputs(spots(PATH)))(queries)
    assert not opened
    assert found.visible.all()
    np.testing.assert_allclose(found.tracks, np.broadcast_to(queries[:, 1:], (FRAMES, 2, 2)), atol=0.01)


@pytest.mark.slow
def test_the_region_contains_a_jump_that_a_template_would_miss():
    path, opened = PATH + (np.arange(FRAMES) >= 3)[:, None] * np.float32([110, 0]), Opened()
    np.testing.assert_allclose(opened.focused(TrackInputs(spots(path)))(QUERY).tracks[:, 0], path, atol=0.05)
    assert np.prod(opened[0]) < 0.31 * np.prod(SIZE)


@pytest.mark.slow_repeats
@pytest.mark.parametrize(("last", "landmark"), [(PATH[-1], 0), ([560, 380], 200)], ids=["blank wall", "large"])
def test_whole_frames_are_tracked_if_the_camera_may_move_or_the_region_is_large(last, landmark):
    opened = Opened()
    opened.focused(TrackInputs(spots(np.vstack([PATH[:-1], last]), landmark=landmark)))(np.float32([[0, 20, 20]]))
    assert opened == [SIZE]


@pytest.mark.slow
@pytest.mark.parametrize("noise", [0, 2])
def test_a_faint_spot_outside_the_region_is_not_taken_to_rest(noise):
    faint = spots(PATH * [4, 1] - [720, -150], landmark=0) // 32  # 7 levels bright, and 13 px per frame
    grain = np.random.default_rng(0).normal(5, noise, faint.shape[:3])[..., None]
    frames = (np.minimum(spots(PATH), 200) + faint + grain).clip(0).round().astype(np.uint8)
    focused = (opened := Opened()).focused(TrackInputs(frames))
    focused(np.float32([[0, 400, 60]]))
    assert not opened
    found = focused(np.float32([[0, 80, 300]]))
    if noise:
        assert opened == [SIZE]
    else:  # its template is certain
        np.testing.assert_allclose(found.tracks[:, 0, 0], 80 + 13 * np.arange(FRAMES), atol=0.5)


@pytest.mark.slow
def test_a_point_that_reaches_the_edge_of_the_region_is_tracked_again_in_whole_frames():
    path, opened = PATH + (np.arange(FRAMES) >= 3)[:, None] * np.float32([0, 40]), Opened()
    opened.focused(TrackInputs(spots(path)))(QUERY + np.float32([0, 0, 70]))  # the mock moves it with the spot
    assert opened[1:] == [SIZE]


@pytest.mark.slow
def test_a_region_has_its_part_of_the_objects():
    frames, regions = spots(PATH), []
    labels = (frames[:, 1::4, 1::4, 0] > 100).astype(np.uint8)
    inputs = TrackInputs(frames, labels=lambda some: labels[some])
    focused = Focused(inputs, lambda cut, *more: regions.append(cut) or Opened().open(cut, *more), None)
    in_one_step(focused, AllFrames.of(inputs))(QUERY)
    images = regions[0].frames[..., 0] > 100, regions[0].labels(range(FRAMES))
    in_frames, in_labels = (np.argwhere(of[-1]).mean(0) / of.shape[1:] for of in images)
    np.testing.assert_allclose(in_labels, in_frames, atol=0.03)  # a cell of the labels


@pytest.mark.slow
def test_no_tracker_is_opened_for_points_of_which_templates_are_certain():
    opened, queries = Opened(), np.vstack([QUERY, [[0, 200, 185]]]).astype(np.float32)  # the second lies on black
    focused = opened.in_a_step(spots(PATH))
    alone = focused(QUERY)
    assert not opened
    np.testing.assert_allclose(alone.tracks[:, 0], PATH, atol=0.15)
    for one, both in zip(alone, focused(queries), strict=True):
        np.testing.assert_array_equal(one[:, 0], both[:, 0])
    assert opened


@pytest.mark.slow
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


def test_a_certain_template_finishes_a_point_only_if_its_colours_stay(monkeypatch):
    def at_rest(_, queries, *__):
        certain = np.ones((FRAMES, len(queries)), np.float32)
        tracks = TracksWithError(np.tile(queries[:, 1:], (FRAMES, 1, 1)), certain > 0, certain, 0 * certain)
        return tracks, np.tile(np.eye(2, dtype=np.float32), (FRAMES, len(queries), 1, 1))

    monkeypatch.setattr("everypoint.trackers.draft.tracker.Draft.continued", at_rest)
    focused = (opened := Opened()).in_a_step(spots(PATH))
    focused(np.float32([[0, 520, 320]]))  # on the square
    assert not opened
    np.testing.assert_allclose(focused(QUERY).tracks[:, 0], PATH, atol=0.05)


def test_a_turning_corner_is_finished_by_its_template():
    board = np.where((np.indices((160, 160)) // 20).sum(0) % 2, 30, 220).astype(np.uint8)
    turns = [cv2.getRotationMatrix2D((79.5, 79.5), 2 * t, 1) for t in range(FRAMES)]
    frames = np.array([cv2.warpAffine(np.dstack(3 * [board]), turn, (160, 160)) for turn in turns])
    queries = np.float32([[0, 79.5, 79.5]])
    found = (opened := Opened()).in_a_step(frames)(queries)
    assert not keeps_colours(frames, queries, found.tracks).all()
    assert not opened
    np.testing.assert_allclose(found.tracks, 79.5, atol=0.1)
