"""The tracks of quick have equal bits for any number of threads."""

import threading

import numpy as np
import pytest

import everypoint
from everypoint.base.host.threads import thread_limit
from everypoint.correspondences.features import key_frames
from everypoint.trackers.flight.path import PathSearch
from everypoint.trackers.redetection.semantic.search import SemanticSearch
from tests.unit.correspondences.features.test_resnet import random_resnet
from tests.unit.correspondences.flow.test_key_motion import panned
from tests.unit.trackers.flight.test_following import HIT, THROWN, filmed
from tests.unit.trackers.quick.short_steps import shorten_steps
from tests.unit.trackers.test_independence import CHEAP
from tests.unit.trackers.walker import FOOT, colour_network, walker

pytestmark = pytest.mark.slow

SMALL_BLOCKS = {  # so that each step has several
    "alignment.templates.POINTS_AT_ONCE": 3,
    "live.tracker.POINTS_PER_STEP": 2,
    "quick.neighbours.POINTS_AT_ONCE": 3,
    "quick.rating.POSITIONS_AT_ONCE": 40,
    "quick.selection.POSITIONS_AT_ONCE": 40,
    "quick.support_points.POINTS_AT_ONCE": 300,
    "rigid.following.TEMPLATES_AT_ONCE": 4,
    "selection.network.POSITIONS_AT_ONCE": 20,
}


@pytest.fixture
def assert_equal_for_all_threads(tmp_path, monkeypatch):
    for name, size in SMALL_BLOCKS.items():
        monkeypatch.setattr(f"everypoint.trackers.{name}", size)
    monkeypatch.setattr("everypoint.trackers.quick.step_tracker.MAX_UNSURE_SHARE", -1)  # all points get all sources
    monkeypatch.setattr(key_frames, "open_network", lambda *_: colour_network)
    options = CHEAP | {"features": {"weights": random_resnet(tmp_path)[1]}, "semantic_everywhere": True}

    def check(frames, queries):
        found = []
        for threads in (1, 5):
            with thread_limit(threads):
                tracks = everypoint.open_clip(frames, options=options, on_cut="ignore", reuse=False).track(queries)
            found.append([tracks.xy, tracks.visible, tracks.confidence, tracks.error])
        np.testing.assert_equal(*found)

    return check


def threads_of(monkeypatch, owner, name):
    """Records the threads that call a method."""
    used, method = set(), getattr(owner, name)
    monkeypatch.setattr(owner, name, lambda *a, **k: used.add(threading.get_ident()) or method(*a, **k))
    return used


@pytest.mark.parametrize("step", [10, 6], ids=["whole", "steps"])
def test_lost_points(assert_equal_for_all_threads, monkeypatch, step):
    shorten_steps(monkeypatch, step, lag=2)
    searching, random = threads_of(monkeypatch, SemanticSearch, "_expected"), np.random.default_rng(0)
    queries = np.column_stack([random.integers(0, 10, 12), random.normal(FOOT, 20, (12, 2))])
    queries[0] = 0, *FOOT
    assert_equal_for_all_threads(walker(10, pan=3), queries)
    assert searching


def test_frames_between_key_frames(assert_equal_for_all_threads):
    shifts = np.cumsum([6.0] * 8 + [0.3] * 22)
    assert_equal_for_all_threads(panned(shifts), np.float32([(0, 40, 40), (9, 80, 64), (16, 110, 90), (23, 60, 95)]))


def test_balls(assert_equal_for_all_threads, monkeypatch):
    following = threads_of(monkeypatch, PathSearch, "step")
    assert_equal_for_all_threads(filmed(THROWN, HIT)[:14], np.float32([(0, *THROWN[0]), (0, *HIT[0])]))
    assert len(following) > 1
