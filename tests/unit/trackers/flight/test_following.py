"""Rendered balls with exact paths: which queries start a search, and what the path survives."""

import tracemalloc

import cv2
import numpy as np
import pytest

import everypoint
from everypoint.data.video.views import picked
from everypoint.errors import InputError
from everypoint.geometry import length
from everypoint.trackers.alignment.patches import grid
from everypoint.trackers.flight.background import GAPS, Footage, Foreground, difference
from everypoint.trackers.flight.following import Flights
from everypoint.trackers.live.departure import LASTING_FRAMES, frames_departed
from everypoint.trackers.live.templates import RADIUS
from everypoint.trackers.track_inputs import TrackInputs
from tests.unit.trackers.live.scenes import SIZE, panning, texture
from training.live.augment import Video
from training.small_things import FRAMES, Thing, still, with_things

T = np.arange(FRAMES)
THROWN = np.column_stack([20 + 8 * T, 30 + 0.7 * (T - 13) ** 2])
HIT = np.column_stack([235 - 15 * np.abs(T - 14), 30 + 5 * T])
LEVEL = np.column_stack([20 + 8 * T, 90 + 0 * T])


def filmed(*paths, wall=None, radius=4, shutter=0.4):
    """Blurred white balls on raster paths [T, 2]."""
    random = np.random.default_rng(0)
    video = still(texture(SIZE, 1) // 2, 0, random)
    skin = np.full((2 * radius + 6, 2 * radius + 6, 3), 240, np.float32)
    balls = [Thing(skin, np.full(2, radius), 1.0 * path, 0 * T, 1 + 0 * T, shutter) for path in paths]
    return with_things(video if wall is None else Video(wall, *video[1:]), balls, random).frames


def followed(frames, *queries, **inputs):
    """The raster paths [T, N, 2], and where they have a blob."""
    flights, asked = Flights(TrackInputs(frames, **inputs)), np.float32(queries) - [0, 0.5, 0.5]
    things = flights.things_at(asked)
    paths = flights.follow(asked, [things[row] for row in range(len(asked))])
    return paths.xy + 0.5, paths.missed == 0


@pytest.mark.parametrize(
    ("path", "times", "start"),
    [(THROWN, T, 0), (THROWN, T, 17), (HIT, T, 0), (THROWN, T * 4 // 5, 0), (THROWN, (T - 15).clip(0), 0)],
    ids=["thrown", "both ways", "hit", "repeated frames", "rests at first"],
)
def test_a_blurred_ball_is_followed(path, times, start):
    xy, _ = followed(filmed(path)[times], (start, *path[times][start]))
    assert length(xy[:, 0] - path[times]).max() < 3


def test_the_camera_may_pan():
    xy, seen = followed(filmed(THROWN, wall=panning(FRAMES) // 2), (0, *THROWN[0]))
    assert seen.all()
    assert length(xy[:, 0] - THROWN).max() < 3


def test_a_ball_is_missed_behind_a_pillar_and_found_again():
    frames = filmed(LEVEL)
    frames[:, :, 100:132] = 30
    xy, seen = followed(frames, (0, *LEVEL[0]))
    assert not seen[11:14].any()
    assert seen[15:].all()
    assert length(xy[15:, 0] - LEVEL[15:]).max() < 3


def test_crossing_balls_keep_apart_and_each_path_depends_on_its_own_query():
    other = LEVEL + np.outer(T - 14, [0, 5])
    xy, _ = followed(frames := filmed(LEVEL, other), (0, *LEVEL[0]), (3, *other[3]))
    np.testing.assert_allclose(xy[18:], np.stack([LEVEL, other], 1)[18:], atol=3)
    np.testing.assert_array_equal(followed(frames, (3, *other[3]))[0], xy[:, 1:])


def test_no_search_starts_on_the_floor_or_on_a_large_thing():
    lands = LEVEL[T.clip(max=12)]
    on_the_floor = np.float32([[0, *lands[6]], [0, *lands[-1]], [0, *lands[0] + [0, 14]], [0, 200, 20]])
    assert Flights(TrackInputs(filmed(lands))).things_at(on_the_floor) == {}
    assert Flights(TrackInputs(filmed(LEVEL, radius=30))).things_at(np.float32([[8, *LEVEL[8]]])) == {}


@pytest.mark.parametrize(
    ("contrast", "speed", "is_searched"),
    [(0.11, 1, False), (0.11, 0, True), (1, 1, True)],
    ids=["faint and tracked", "faint and lost", "clear and tracked"],
)
def test_only_a_faint_thing_is_left_to_a_track_that_follows_it(contrast, speed, is_searched):
    frames = np.uint8(contrast * filmed(LEVEL, shutter=0))
    track = np.float32(LEVEL[speed * T, None] - 0.5)
    assert bool(Flights(TrackInputs(frames)).things_at(np.float32([[0, *track[0, 0]]]), track)) == is_searched


@pytest.mark.parametrize("count", [7, 12], ids=["two views", "three views"])
def test_the_compiled_subtraction_agrees_with_opencv(count):
    frames, corner = panning(count)[:, :101, :203], np.zeros(2)
    camera = np.eye(3) + np.random.default_rng(0).normal(size=(count, 3, 3)) * [[0.02, 0.02, 3]] * [[1], [1], [0.01]]
    footage = Footage(lambda numbers: frames[list(numbers)], (101, 203), camera)
    foreground = Foreground(footage, 0, [np.array([corner, (203, 101)], int)])
    views = [footage.view(t, 0, corner, (203, 101)) for t in GAPS if 0 < t < count]
    np.testing.assert_allclose(
        1.0 * foreground._change, difference(frames[0], views), atol=2
    )  # OpenCV may round places


@pytest.mark.parametrize("is_moved", [False, True])
def test_the_path_is_searched_in_the_originals_while_they_can_be_read(is_moved):
    large = filmed(THROWN)
    small = np.array([cv2.resize(frame, (128, 96), interpolation=cv2.INTER_AREA) for frame in large])
    small[20:] = cv2.resize(filmed()[0], (128, 96), interpolation=cv2.INTER_AREA)

    def read(numbers):
        if is_moved:
            raise InputError("the video has been moved")
        yield from large[list(numbers)]

    xy, seen = followed(small, (0, *THROWN[0] / 2), originals=read, original_size=SIZE)
    assert seen.sum() == (20 if is_moved else FRAMES)
    assert length(2 * xy - THROWN[:, None])[seen].max() < 3


@pytest.mark.slow
def test_ten_times_the_frames_are_not_held_in_memory():
    frames, times = filmed(LEVEL), np.abs((np.arange(540) + 27) % 54 - 27)
    tracemalloc.start()
    xy, _ = followed(picked(frames, times), (0, *LEVEL[0]))
    peak = tracemalloc.get_traced_memory()[1]
    tracemalloc.stop()
    assert np.mean(length(xy[:, 0] - LEVEL[times]) < 3) > 0.95
    assert peak < 0.4 * len(times) * frames[0].nbytes


def test_live_does_not_show_a_point_whose_ball_has_flown_away():
    frames = filmed(LEVEL, radius=2, shutter=0)[:6]
    frames[1:] = filmed()[0]
    found = everypoint.track(frames, [(0, *LEVEL[0]), (0, 100, 50)], preset="live")
    assert found.visible[1:].tolist() == [[False, True]] * 5
    assert found.confidence[1:, 0].max() < 0.3


def test_a_lasting_departure_outlives_a_change_of_the_surroundings_until_the_thing_returns():
    floor = np.zeros((2, 3, grid(RADIUS).shape[1]))
    ball = floor + 100 * (np.hypot(*grid(RADIUS)[:2]) <= 2)
    counts = frames_departed(ball, floor, np.array([0, LASTING_FRAMES - 1]))
    counts = frames_departed(ball, floor + 50, counts)
    assert counts.tolist() == [0, LASTING_FRAMES + 1]
    assert frames_departed(ball, ball, counts).tolist() == [0, 0]
