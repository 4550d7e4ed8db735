"""quick in a long video: one sweep, in which a point keeps its query and its state."""

import itertools
import tempfile
from collections import Counter

import cv2
import numpy as np
import pytest

import everypoint
from everypoint.base.host.background import ReadAhead
from everypoint.base.host.threads import thread_limit
from everypoint.config.presets import load_preset
from everypoint.correspondences import spill
from everypoint.correspondences.features import compact
from everypoint.correspondences.flow.dis import DisSession
from everypoint.trackers.clip import ClipTracker
from everypoint.trackers.quick.step_tracker import StepTracker
from everypoint.trackers.sweep import checkpoint
from everypoint.trackers.track_inputs import TrackInputs
from tests.shared import cached
from tests.unit.trackers.live.scenes import PAN, SIZE, panning, returning, texture, with_ball
from tests.unit.trackers.quick.short_steps import shorten_steps

pytestmark = pytest.mark.slow

QUERIES = np.float32([(0, 100, 80), (3, 150, 110), (0, 90, 90), (30, 128, 96)])


@pytest.fixture
def options(monkeypatch):
    """Those of quick in steps of 10 frames, so that the points of :func:`returning` are absent when one starts."""
    shorten_steps(monkeypatch, 10, lag=3)
    return {"features": {"weights": str(cached("resnet18"))}, "semantic": None, "every_frame": True}


@pytest.fixture
def cheap(options, monkeypatch):
    """The same for tests that only compare two runs. Their frames are still enlarged, but by the least factor."""
    monkeypatch.setattr("everypoint.config.trackers.PIXELS", 1.25**2 * SIZE[0] * SIZE[1])
    return options


def tracker_of(frames, options, **settings):
    meta = everypoint.open_clip(frames, "draft", on_cut="ignore").meta
    return ClipTracker(TrackInputs(frames), meta, load_preset("quick", {"quick": options}), "quick", **settings)


def tracked(tracker, queries=QUERIES):
    found = tracker.track(queries, [str(n) for n in range(len(queries))])
    return [found.xy, found.visible, found.confidence, found.error]


@pytest.mark.parametrize(("backwards", "more"), [(False, {}), (True, {}), (False, {"features": None})])
def test_points_that_return_with_a_turned_view_are_found_in_a_later_step(options, backwards, more):
    (frames, maps), order = returning(), np.s_[:: -1 if backwards else 1]
    points = np.float32([(x, y) for x in (90, 115, 140, 165) for y in (70, 95, 120)])
    queries = np.column_stack([np.full(len(points), 31 * backwards), points + 0.5])
    found = everypoint.track(frames[order].copy(), queries, options=options | more, on_cut="ignore")
    truth = np.array([cv2.transform(points[None], warp)[0] for warp in maps[20:]]) + 0.5
    assert (found.visible[order][20:] & (np.linalg.norm(found.xy[order][20:] - truth, axis=-1) < 1)).mean() > 0.8
    assert found.visible[order][7:13].mean() < 0.1


def test_no_flows_are_computed_while_template_alignment_is_certain(options, monkeypatch):
    monkeypatch.setattr(DisSession, "coarse", None)
    found = everypoint.track(panning(24), [(0, 150, 100), (12, 100, 90)], options=options, on_cut="ignore")
    truth = [(150, 100), (100, 90) - 12 * PAN] + np.arange(24)[:, None, None] * PAN
    np.testing.assert_allclose(found.xy, truth, atol=0.1)
    assert found.visible.all()


def test_an_error_at_the_start_of_a_step_is_not_carried_on(options, monkeypatch):
    """The next step would follow the wrong place if it took its templates from there."""
    track = StepTracker.track

    def off_in_the_first_step(tracker, queries, past):
        found = track(tracker, queries, past)
        found.tracks[..., 0] += 3.5 * past.starts.is_new
        return found

    monkeypatch.setattr(StepTracker, "track", off_in_the_first_step)
    found = everypoint.track(panning(24), [(0, 150, 100)], options=options | {"focus": False}, on_cut="ignore")
    error = np.linalg.norm(found.xy[:, 0] - ((150, 100) + np.arange(24)[:, None] * PAN), axis=-1)
    assert error[1:8].min() > 1
    assert error[16:].max() < 0.3


def test_a_resting_point_returns_from_an_occlusion_that_spans_two_steps(options):
    """The camera is still, so each step tracks a region of its own."""
    wall, xs = texture((400, 600), 0), [*range(60, 150, 15), *[150] * 20, *range(150, 300, 15)]
    frames = np.array([with_ball(wall, x, 100, radius=25) for x in xs])
    found = everypoint.track(frames, [(0, 150, 100), (0, 60, 100), (0, 500, 300)], options=options, on_cut="ignore")
    assert not found.visible[7:26, 0].any()
    assert found.visible[30:].all()
    truth = np.broadcast_arrays([(150, 100)], np.column_stack([xs, [100] * len(xs)]), [(500, 300)])
    np.testing.assert_allclose(found.xy[30:], np.stack(truth, 1)[30:], atol=0.5)


def test_the_tracks_do_not_depend_on_how_many_frames_are_prepared_at_once(cheap):
    """Blocks of one step, of two with the one that a second core reads ahead, and of the whole video."""
    frames = returning()[0]
    expected, whole = tracked(tracker_of(frames, cheap)), tracker_of(frames, cheap, keep=len(frames))
    whole.prepare()
    np.testing.assert_equal(tracked(whole), expected)
    with thread_limit(2):
        np.testing.assert_equal(tracked(tracker_of(frames, cheap)), expected)


def test_a_second_core_prepares_the_next_step(cheap, monkeypatch):
    on_demand, take = [], ReadAhead.take
    monkeypatch.setattr(ReadAhead, "take", lambda *of: take(*of[:2], lambda: on_demand.append(of[1]) or of[2]()))
    with thread_limit(2):
        tracked(tracker_of(returning()[0], cheap | {"focus": False}), QUERIES[:1])
    assert on_demand == [0]  # of five steps


def test_the_tracks_do_not_depend_on_the_size_of_the_blocks_of_points(cheap, monkeypatch):
    xy, visible, *_ = tracked(tracker_of(returning()[0], cheap))
    monkeypatch.setattr("everypoint.trackers.quick.step_tracker.POSITIONS_AT_ONCE", 1)
    monkeypatch.setattr("everypoint.trackers.quick.tracker.POINTS_PER_SWEEP", 2)
    found = tracked(tracker_of(returning()[0], cheap))
    np.testing.assert_array_equal(found[1], visible)
    np.testing.assert_allclose(found[0][visible], xy[visible], atol=0.01)


@pytest.mark.parametrize("stop", [3, 7], ids=["forwards", "backwards"])
def test_a_stopped_job_repeats_only_its_last_step(cheap, monkeypatch, tmp_path, stop):
    monkeypatch.setattr(checkpoint, "monotonic", itertools.count().__next__)
    frames, options, calls, track = returning()[0], cheap | {"focus": False}, [], StepTracker.track

    def stopping(*given):
        calls.append(None)
        if len(calls) == stop:
            raise KeyboardInterrupt
        return track(*given)

    expected = tracked(tracker_of(frames, options))
    monkeypatch.setattr(StepTracker, "track", stopping)
    with pytest.raises(KeyboardInterrupt):
        tracked(tracker_of(frames, options, unfinished=tmp_path))
    np.testing.assert_equal(tracked(tracker_of(frames, options, unfinished=tmp_path)), expected)
    assert len(calls) == 1 + 5 + 4  # the steps from frame 0 on, and those from frame 30 back


def test_steps_that_are_passed_both_ways_get_their_flows_and_features_once(cheap, monkeypatch, tmp_path):
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    frames, counts = returning()[0], Counter()

    def counted(name, function):
        return lambda *given: counts.update([name]) or function(*given)

    monkeypatch.setattr(DisSession, "coarse", counted("flows", DisSession.coarse))
    monkeypatch.setattr(compact, "whitened", counted("features", compact.whitened))

    def tracked_and_counted():
        counts.clear()
        return tracked(tracker_of(frames, cheap | {"focus": False})), dict(counts)

    found, once = tracked_and_counted()
    assert not list(tmp_path.glob("everypoint-spill-*"))
    monkeypatch.setattr(spill, "SPILL_BYTES", 0)
    expected, again = tracked_and_counted()
    np.testing.assert_equal(found, expected)
    assert once["features"] == 5 < again["features"]
    assert once["flows"] < 0.8 * again["flows"]


def test_shrunk_frames_are_refined_with_the_patches_of_the_queries(options):
    fine = cv2.resize(texture((2 * SIZE[0] + 30, 2 * SIZE[1] + 90), 0), None, fx=2, fy=2, interpolation=cv2.INTER_CUBIC)
    frames = np.array([fine[t : t + 4 * SIZE[0], 3 * t : 3 * t + 4 * SIZE[1]] for t in range(24)])
    for focus in (True, False):
        found = everypoint.track(frames, [(20, 500, 400)], options=options | {"focus": focus}, on_cut="ignore")
        np.testing.assert_allclose(found.xy[:, 0], (500, 400) + np.arange(-20, 4)[:, None] * PAN, atol=0.05)
