"""The tracker ``draft`` on rendered scenes, whose truth is exact, and what a page that shows its tracks relies on."""

import subprocess
import sys

import cv2
import numpy as np
import pytest

from everypoint.config.presets import load_preset
from everypoint.data.scenes.render import render
from everypoint.trackers.base import TrackInputs, track
from everypoint.trackers.draft import Draft
from tests.unit.trackers.draft.test_patches import IMAGE, POINTS
from tests.unit.trackers.worlds import queries_of, scene, truth_of

PRESET = load_preset("draft")


class Watched:
    """Frames that note which of them are read."""

    def __init__(self, frames: np.ndarray) -> None:
        self.frames = frames
        self.read: set[int] = set()

    def __len__(self) -> int:
        return len(self.frames)

    def __getitem__(self, t: int) -> np.ndarray:
        self.read.add(t)
        return self.frames[t]


@pytest.fixture(scope="module")
def world() -> tuple[np.ndarray, np.ndarray, np.ndarray, np.ndarray]:
    """Frames of a textured scene, queries in several frames, their true tracks and visibility."""
    made = scene("two_planes", 8, (96, 128))
    queries = queries_of(made)
    return render(made), queries, *truth_of(made, queries)


@pytest.mark.slow
def test_points_are_found_where_they_are(world):
    frames, queries, truth, visible = world
    found = track(PRESET, queries, TrackInputs(frames))
    error = np.linalg.norm(found.tracks - truth, axis=-1)[visible & found.visible]
    assert np.median(error) < 0.1  # px
    assert np.quantile(error, 0.95) < 1.5
    assert (found.visible == visible).mean() > 0.9


@pytest.mark.slow
def test_the_tracks_are_those_that_grow_outward(world):
    frames, queries, *_ = world
    found = track(PRESET, queries, TrackInputs(frames))
    draft = Draft(frames, PRESET, compiled=True)
    for t in np.unique(queries[:, 0]):
        rows = np.flatnonzero(queries[:, 0] == t)
        for direction, expected in ((1, range(int(t) + 1, len(frames))), (-1, range(int(t) - 1, -1, -1))):
            steps = list(draft.outward(queries[rows], direction))
            assert [step.t for step in steps] == list(expected)
            for step in steps:
                np.testing.assert_array_equal(step.xy, found.tracks[step.t, rows])
                np.testing.assert_array_equal(step.visible, found.visible[step.t, rows])
                np.testing.assert_array_equal(step.confidence, found.confidence[step.t, rows])


def test_only_frames_on_the_way_are_read(world):
    frames, queries, *_ = world
    watched = Watched(frames)
    growing = Draft(watched, PRESET).outward(queries[queries[:, 0] == 0][:1], 1)
    assert not watched.read
    next(growing), next(growing)
    assert watched.read == {0, 1, 2}


def test_no_points():
    draft = Draft(np.zeros((3, 24, 32, 3), np.uint8), PRESET)
    assert not list(draft.outward(np.empty((0, 3), np.float32), 1))


def test_it_loads_without_heavy_libraries():
    """A page that answers the first click waits for this import."""
    code = "import sys, everypoint.trackers.draft; print(*{'torch', 'scipy', 'pydantic', 'numba'} & set(sys.modules))"
    found = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert found.stdout.strip() == ""


@pytest.mark.slow
def test_a_page_gets_the_same_tracks_without_the_compiler(world):
    frames, queries, *_ = world
    asked = queries[queries[:, 0] == 0][:8]
    plain, compiled = ([step.xy for step in Draft(frames, PRESET, how).outward(asked, 1)] for how in (False, True))
    assert np.quantile(np.abs(np.subtract(plain, compiled)), 0.9) < 0.01


@pytest.mark.slow
def test_points_stay_on_a_thing_that_turns_all_the_way_round():
    turns = [cv2.getRotationMatrix2D((80, 60), degrees, 1.0) for degrees in range(0, 361, 9)]
    frames = np.stack([cv2.warpAffine(IMAGE, turn, (160, 120), flags=cv2.INTER_CUBIC) for turn in turns])
    found = track(PRESET, np.insert(POINTS, 0, 0, axis=1), TrackInputs(frames))
    off = np.abs(found.tracks - [POINTS @ turn[:, :2].T + turn[:, 2] for turn in turns])
    assert np.mean(off < 0.5) > 0.98  # the first step has no turn to start from, and some textures place it worse
    assert off.max() < 1
    assert found.visible.all()
    assert found.confidence.min() > 0.7
