"""A track depends on the video, the options and its own query and corrections, and not on the other points."""

from unittest import mock

import numpy as np
import pytest

import everypoint
from everypoint.base.artifacts.points import Corrections
from everypoint.correspondences.features import key_frames
from everypoint.trackers.redetection.semantic.search import SemanticSearch
from tests.unit.correspondences.features.test_resnet import random_resnet
from tests.unit.supervision.long_tracks.made import small
from tests.unit.trackers.quick.short_steps import shorten_steps
from tests.unit.trackers.walker import FOOT, HEAD, HIP, SIZE, colour_network, walker

pytestmark = pytest.mark.slow

FRAMES, POINTS = 10, 24
TOLERANCE_PX = 0.05  # matrix products round differently for different numbers of points
CHEAP = {"flow": {"gaps": [1, 2, 4]}}


@pytest.fixture
def searched(monkeypatch):
    """How many points each semantic search has had."""
    counts, matches = [], SemanticSearch.matches
    monkeypatch.setattr(key_frames, "open_network", lambda *_: colour_network)
    monkeypatch.setattr(SemanticSearch, "matches", lambda *given: counts.append(len(given[2])) or matches(*given))
    return counts


def assert_independent(open_tracker):
    """Draw subsets and orders of queries on and around the figure. The second one has a correction."""
    random = np.random.default_rng(0)
    xy = np.vstack([random.normal(FOOT, 30, (POINTS // 2, 2)), random.uniform(0, SIZE[::-1], (POINTS // 2, 2))])
    queries = np.column_stack([random.integers(0, FRAMES, POINTS), xy])
    queries[:3] = [(0, *FOOT), (0, *HEAD), (0, *HIP)]

    def track(tracker, rows):
        column = np.flatnonzero(rows == 1)
        places = np.float32([[FRAMES - 2, *HEAD]]).repeat(len(column), 0)
        return tracker.track(queries[rows], corrections=Corrections(column, places, np.ones(len(column), bool)))

    expected = track(open_tracker(), np.arange(POINTS))
    tracker = open_tracker()  # whose first call has the foot alone, as after a click
    for rows in [np.array([0]), *(random.permutation(POINTS)[:count] for count in (2, 9))]:
        found = track(tracker, rows)
        np.testing.assert_allclose(found.xy, expected.xy[:, rows], rtol=0, atol=TOLERANCE_PX)
        np.testing.assert_array_equal(found.visible, expected.visible[:, rows])


@pytest.mark.parametrize(("pan", "window"), [(3, FRAMES), (0, FRAMES), (0, 6)], ids=["pan", "region", "windows"])
def test_quick(searched, tmp_path, monkeypatch, pan, window):
    shorten_steps(monkeypatch, window, lag=2)
    options = CHEAP | {"features": {"weights": random_resnet(tmp_path)[1]}, "semantic_everywhere": True}
    assert_independent(lambda: everypoint.open_clip(walker(FRAMES, pan), options=options, on_cut="ignore"))
    assert searched


@pytest.mark.parametrize("windows", [{}, {"frames": 8}], ids=["whole", "windows"])
def test_motion_model(searched, tmp_path, windows):
    frames = walker(FRAMES, 3)
    options = small("motion-model", 20, windows=windows) | {"features": {"weights": random_resnet(tmp_path)[1]}}
    everypoint.fit(frames, "motion-model", options=options, on_cut="ignore").save(tmp_path / "model.pt")
    searched.clear()
    assert_independent(lambda: everypoint.load_model(tmp_path / "model.pt", frames))
    assert searched


def test_a_window_that_is_opened_again_encodes_no_key_frame_again(tmp_path, monkeypatch):
    """Corrections are tracked backwards through all windows, and DINOv2 takes most of a window's time."""
    network = mock.Mock(side_effect=colour_network)
    monkeypatch.setattr(key_frames, "open_network", lambda *_: network)
    shorten_steps(monkeypatch, 6, lag=2)
    options = CHEAP | {"features": {"weights": random_resnet(tmp_path)[1]}, "semantic_everywhere": True}
    clip = everypoint.open_clip(walker(14, pan=0), options=options, on_cut="ignore", reuse=False)
    queries = np.column_stack([np.arange(14), np.random.default_rng(0).normal(FOOT, 10, (14, 2))])
    first = clip.track(queries)
    assert network.called
    network.reset_mock()
    np.testing.assert_array_equal(clip.track(queries).xy, first.xy)
    assert not network.called
