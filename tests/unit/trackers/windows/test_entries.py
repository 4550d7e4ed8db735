"""Where points enter a temporal window: near their tracks, or where the sweep from their queries finds them."""

import itertools
import tempfile
from collections import Counter
from types import SimpleNamespace

import cv2
import numpy as np
import pytest

import everypoint
from everypoint.base.track_arrays import TracksWithError
from everypoint.config.presets import load_preset
from everypoint.correspondences import spill
from everypoint.correspondences.features import compact
from everypoint.correspondences.flow.dis import DisSession
from everypoint.trackers.clip import ClipTracker, tracked_windows
from everypoint.trackers.live.tracker import LiveTracker
from everypoint.trackers.sweep import checkpoint
from everypoint.trackers.track_inputs import TrackInputs
from everypoint.trackers.windows.entries import Entries, SweepSearch
from tests.shared import cached
from tests.unit.trackers.live.scenes import PAN, SIZE, panning, returning, texture
from tests.unit.trackers.windows.short import shorten_windows

LOST, TRACKED = (np.nan,) * 3, (9, 105, 80)


def with_confidences(confidence):
    """Tracks whose x is the number of the frame. They are occluded where their confidence [T, N] is negative."""
    confidence = np.float32(confidence)
    xy = np.indices(confidence.shape, np.float32).transpose(1, 2, 0)
    return TracksWithError(xy, confidence > 0, np.abs(confidence), 2 * np.abs(confidence))


def test_a_point_enters_in_the_confident_frame_that_is_nearest_to_the_seam():
    by_point = [[1, 1, 1, 1, 1], [1, 0.95, 0.5, 0.5, 1], [0.2, -1, -1, -1, -1], [-1] * 5]
    found = Entries.most_confident(with_confidences(np.transpose(by_point)), np.arange(4), range(5), seam=2)
    np.testing.assert_array_equal(found.places, [(2, 2, 0), (1, 1, 1), (0, 0, 2), LOST])
    np.testing.assert_allclose([found.confidence, found.error / 2], 2 * [[1, 0.95, 0.2, 0]])


def test_at_a_cut_all_points_are_lost():
    assert not Entries.most_confident(with_confidences([[1, 1]]), np.arange(2), range(0), seam=0).is_known.any()


def searched(images, places, confidence, proposed):
    """The entries after a search whose sweeps see each point once, with the confidences ``proposed``.

    Also returns the rows that each sweep was asked for.
    """
    queries, sweeps, asked = np.float32(len(places) * [(0, 100, 80)]), [], []
    for number, sureness in enumerate(proposed):
        tracks = TracksWithError.empty(len(images), queries)
        tracks.tracks[12], tracks.visible[12], tracks.confidence[12] = (number, 6), True, sureness
        sweeps.append(SimpleNamespace(tracks=tracks, reach=lambda _, rows: asked.append(rows.tolist())))
    entries = Entries(np.float32(places), np.float32(confidence), np.zeros(len(queries), np.float32))
    return SweepSearch(images, queries, sweeps).entries(np.arange(len(queries)), entries, range(10, 16)), asked


@pytest.mark.parametrize(
    ("tracked", "proposed", "place", "confidence", "asked"),
    [
        (1, (0.95, 1), (12, 0, 6), 0.95, [[0], []]),
        (1, (0.85, 0.95), (12, 1, 6), 0.95, [[0], [0]]),
        (1, (0.7, 0.7), TRACKED, 0.8, [[0], [0]]),
        (0.6, (0.7, 0.65), (12, 0, 6), 0.7, [[0], [0]]),
        (0.1, (0.4, 0.4), TRACKED, 0.1, [[0], [0]]),
    ],
    ids=["the first is sure", "the second is", "none confirms", "the track is doubtful", "all are"],
)
def test_the_surest_place_becomes_the_entry(tracked, proposed, place, confidence, asked):
    found, swept = searched(np.array([texture(SIZE, 0)] * 16), [TRACKED], [tracked], proposed)
    assert (found.places.tolist(), swept) == ([list(place)], asked)
    assert found.confidence == pytest.approx(confidence)


def test_a_textureless_point_is_swept_only_if_it_is_lost():
    found, swept = searched(np.full((16, *SIZE, 3), 120, np.uint8), [TRACKED, LOST], [0.1, 0], [0.7])
    assert (found.places.tolist(), swept) == ([list(TRACKED), [12, 0, 6]], [[1]])


def merged_with(sweeps, own, image):
    """A window's track with these confidences after the sweeps, and the rows that each was asked for."""
    found, asked = with_confidences(np.transpose([own])), []
    sweeps = [
        SimpleNamespace(tracks=with_confidences(np.transpose([of])), reach=lambda _, rows: asked.append(rows.tolist()))
        for of in sweeps
    ]
    search = SweepSearch(np.array([image] * len(own)), np.float32([(1, 100, 80)]), sweeps)
    search.merge(found, np.arange(1), range(len(own)), 1)
    return np.where(found.visible, 1, -1)[:, 0] * found.confidence[:, 0], asked


def test_sweeps_are_merged_beyond_the_query_and_only_the_last_fills_in():
    found, asked = merged_with(
        [[1, 1, 0.7, 0.85, 0.85], [1, 1, 0.6, 0.8, 0.4]], [-0.1, 1, 0.3, -0.1, -0.1], texture(SIZE, 0)
    )
    np.testing.assert_allclose(found, [-0.1, 1, 0.7, 0.8, -0.1])
    assert asked == [[0], [0]]


def test_a_sweep_is_not_asked_for_a_point_that_is_sure_by_then():
    assert merged_with([[1, 1, 0.95], [1, 1, 1]], [-0.1, 1, 0.3], texture(SIZE, 0))[1] == [[0], []]


def test_no_sweep_is_merged_into_a_textureless_point():
    found, asked = merged_with([[1, 1, 1]], [1, 1, -0.3], np.full((*SIZE, 3), 120, np.uint8))
    assert (found[2], asked) == (pytest.approx(-0.3), [[]])


@pytest.fixture
def options(monkeypatch):
    """Those of quick in windows of 10 frames, so that the points of :func:`returning` are absent at a seam."""
    shorten_windows(monkeypatch, 10, overlap=3)
    return {"features": {"weights": str(cached("resnet18"))}, "semantic": None, "every_frame": True}


@pytest.mark.slow
@pytest.mark.parametrize("backwards", [False, True])
def test_quick_finds_points_that_return_with_a_turned_view_in_a_later_window(options, backwards):
    (frames, maps), order = returning(), np.s_[:: -1 if backwards else 1]
    points = np.float32([(x, y) for x in (90, 115, 140, 165) for y in (70, 95, 120)])
    queries = np.column_stack([np.full(len(points), 31 * backwards), points + 0.5])
    found = everypoint.track(frames[order].copy(), queries, options=options, on_cut="ignore")
    truth = np.array([cv2.transform(points[None], warp)[0] for warp in maps[20:]]) + 0.5
    assert (found.visible[order][20:] & (np.linalg.norm(found.xy[order][20:] - truth, axis=-1) < 1)).mean() > 0.8
    assert found.visible[order][7:13].mean() < 0.1
    alone = everypoint.track(frames[order].copy(), queries[5:6], options=options, on_cut="ignore")
    np.testing.assert_allclose(alone.xy[:, 0], found.xy[:, 5], atol=0.01)


@pytest.mark.slow
def test_live_is_not_run_while_draft_is_sure(options, monkeypatch):
    monkeypatch.setattr(LiveTracker, "step", None)
    found = everypoint.track(panning(24), [(0, 150, 100)], options=options, on_cut="ignore")
    np.testing.assert_allclose(found.xy[:, 0], (150, 100) + np.arange(24)[:, None] * PAN, atol=0.1)


@pytest.mark.slow
def test_quick_resumes_with_its_sweep(options, monkeypatch, tmp_path):
    monkeypatch.setattr(checkpoint, "monotonic", itertools.count().__next__)
    frames, queries = returning()[0], np.float32([(0, 100, 80), (3, 150, 110), (0, 90, 90)])
    steps, step = [], LiveTracker.step

    def stopping(tracker, frame):
        steps.append(frame)
        if len(steps) == 22:
            raise KeyboardInterrupt
        step(tracker, frame)

    def tracked(folder):
        meta, preset = (
            everypoint.open_clip(frames, "draft", on_cut="ignore").meta,
            load_preset("quick", {"quick": options}),
        )
        found = ClipTracker(TrackInputs(frames), meta, preset, "quick", unfinished=folder).track(queries, list("abc"))
        return [found.xy, found.visible, found.confidence, found.error]

    expected = tracked(None)
    monkeypatch.setattr(LiveTracker, "step", stopping)
    with pytest.raises(KeyboardInterrupt):
        tracked(tmp_path)
    np.testing.assert_equal(tracked(tmp_path), expected)
    assert len(steps) < 22 + 20  # a sweep from the first frame would take 32 more


@pytest.mark.slow
def test_windows_that_are_passed_both_ways_get_their_flows_and_features_once(options, monkeypatch, tmp_path):
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    frames, queries, counts = returning()[0], np.float32([(0, 100, 80), (31, 128, 96)]), Counter()

    def counted(name, function):
        return lambda *given: counts.update([name]) or function(*given)

    monkeypatch.setattr(DisSession, "coarse", counted("flows", DisSession.coarse))
    monkeypatch.setattr(compact, "whitened", counted("features", compact.whitened))

    def tracked():
        counts.clear()
        found = everypoint.track(frames, queries, options=options | {"focus": False}, on_cut="ignore")
        return [found.xy, found.visible, found.confidence], dict(counts)

    found, once = tracked()
    assert not list(tmp_path.glob("everypoint-spill-*"))
    monkeypatch.setattr(spill, "SPILL_BYTES", 0)
    expected, again = tracked()
    np.testing.assert_equal(found, expected)
    assert once["features"] == len(tracked_windows(len(frames))) < again["features"]
    assert once["flows"] < 0.8 * again["flows"]


@pytest.mark.slow
def test_the_tracks_do_not_depend_on_the_size_of_the_blocks_of_points(options, monkeypatch):
    frames, queries = returning()[0], np.float32([(0, 100, 80), (3, 150, 110), (0, 90, 90), (30, 128, 96)])
    expected = everypoint.track(frames, queries, options=options, on_cut="ignore")
    monkeypatch.setattr("everypoint.trackers.quick.quick_and_best.POSITIONS_AT_ONCE", 1)
    monkeypatch.setattr("everypoint.trackers.windows.entries.POINTS_PER_SWEEP", 2)
    found = everypoint.track(frames, queries, options=options, on_cut="ignore")
    np.testing.assert_array_equal(found.visible, expected.visible)
    np.testing.assert_allclose(found.xy[found.visible], expected.xy[found.visible], atol=0.01)
