"""Tracks that grow step by step, in any order, are those of the whole video."""

from __future__ import annotations

from types import SimpleNamespace

import numpy as np
import pytest

from everypoint.base.artifacts.points import NO_CORRECTIONS, Corrections
from everypoint.base.host.background import ReadAhead
from everypoint.base.track_arrays import TracksWithError
from everypoint.trackers.corrections import correct
from everypoint.trackers.growing import GrowingPoints
from everypoint.trackers.quick.tracker import QuickTracker
from everypoint.trackers.quick.video import AllFrames
from everypoint.trackers.track_inputs import TrackInputs
from tests.unit.motion.test_across_windows import FRAMES, numbered, open_exact, some_queries, truth
from tests.unit.trackers.quick.short_steps import shorten_steps

WHOLE = range(FRAMES)


@pytest.fixture(autouse=True)
def short_steps(monkeypatch):
    shorten_steps(monkeypatch, 15, lag=6)


def tracker_of(open_step) -> QuickTracker:
    """The sweep of quick, whose steps know the truth."""
    frames = np.ascontiguousarray(numbered())
    preparation = SimpleNamespace(
        images=frames,
        stored_frames=frames,
        whole_frames=AllFrames.of(TrackInputs(frames)),
        key_times=np.arange(FRAMES),
        open_step=lambda *step: (lambda follow: lambda queries, *_: follow(queries))(open_step(*step)),
        read_ahead=ReadAhead(),
        job_folder=None,
        focuses=False,
        threads=1,
    )
    return QuickTracker(preparation, keep=8)


def grown(growing: GrowingPoints, looks, within: range = WHOLE) -> tuple[TracksWithError, np.ndarray]:
    """All pieces put together, and which frames are final. No piece may change what is final."""
    out, final = None, None
    for look in looks:
        if growing.distance(look, within) is None:
            break
        for piece in growing.extend(look, within):
            if out is None:
                count = 4  # queries of every test
                out = TracksWithError(np.full((FRAMES, count, 2), np.nan), *np.zeros((3, FRAMES, count)))
                final = np.zeros((FRAMES, count), bool)
            at = np.ix_(range(piece.first, piece.first + len(piece.tracks.visible)), piece.columns)
            np.testing.assert_allclose(out.tracks[at][final[at]], piece.tracks.tracks[final[at]], atol=1e-4)
            for mine, theirs in zip(out, piece.tracks, strict=True):
                mine[at] = theirs
            final[at] = True
    assert growing.distance(0, within) is None
    return out, final


@pytest.mark.slow_repeats
@pytest.mark.parametrize("seed", range(3))
def test_the_order_of_parts_changes_nothing(seed):
    """Points are hidden for some frames, so they pass from part to part at different times."""
    rng = np.random.default_rng(seed)
    queries = some_queries(rng.integers(0, FRAMES, 4))
    tracker = tracker_of(open_exact(range(18, 22)))
    found, final = grown(GrowingPoints(tracker, numbered(), queries, NO_CORRECTIONS), rng.integers(0, FRAMES, 100))
    assert final.all()
    for mine, theirs in zip(found, tracker(queries), strict=True):
        np.testing.assert_allclose(mine, theirs, atol=1e-4)


@pytest.mark.parametrize("frames", [15, FRAMES], ids=["sweep", "at once"])
def test_queries_in_the_first_and_the_last_frame_become_final(monkeypatch, frames):
    shorten_steps(monkeypatch, frames, lag=6)
    queries = some_queries([0, 0, FRAMES - 1, FRAMES - 1])
    found, final = grown(GrowingPoints(tracker_of(open_exact()), numbered(), queries, NO_CORRECTIONS), [0] * 100)
    assert final.all()
    np.testing.assert_allclose(found.tracks, truth(queries).tracks, atol=1e-4)


def test_parts_beyond_the_out_point_are_not_tracked():
    opened: list[range] = []
    tracker = tracker_of(open_exact(opened=opened))
    growing = GrowingPoints(tracker, numbered(), some_queries([0, 1, 2, 3]), NO_CORRECTIONS)
    _, final = grown(growing, [0] * 100, range(12))
    assert final[:12].all()
    assert max(part.stop for part in opened) < FRAMES
    _, final = grown(growing, [0] * 100)  # the out point has moved
    assert final[30:].all()


def test_the_part_on_screen_comes_first():
    growing = GrowingPoints(tracker_of(open_exact()), numbered(), some_queries([25] * 4), NO_CORRECTIONS)
    after, before = growing.extend(49, WHOLE), growing.extend(0, WHOLE)
    assert before[0].first < 25 == after[0].first


@pytest.mark.slow
def test_corrected_points_are_joined_when_all_their_places_are_tracked():
    queries = some_queries([2, 20, 30, 48])
    places = some_queries([45, 5])
    corrections = Corrections(np.array([1, 1]), places, np.array([True, True]))
    tracker = tracker_of(open_exact())
    found, final = grown(GrowingPoints(tracker, numbered(), queries, corrections), [25] * 100)
    expected = correct(queries, corrections, tracker, numbered())
    assert final.all()
    np.testing.assert_allclose(found.tracks, expected.tracks, atol=1e-4)
    np.testing.assert_array_equal(found.visible, expected.visible)


@pytest.mark.slow
@pytest.mark.parametrize("within", [WHOLE, range(20, 30)])
def test_many_labels_are_tracked_only_to_their_neighbours(within):
    queries, places = some_queries([2, 20, 30, 48]), some_queries([*range(1, FRAMES, 6), 8, 9])
    corrections = Corrections(np.ones(len(places), int), places, np.ones(len(places), bool))
    tracker = tracker_of(open_exact())
    found, final = grown(GrowingPoints(tracker, numbered(), queries, corrections), [25] * 100, within)
    expected = correct(queries, corrections, tracker, numbered())
    assert final[within].all()
    np.testing.assert_allclose(found.tracks[within], expected.tracks[within], atol=1e-4)
    last = some_queries([FRAMES - 1])
    np.testing.assert_array_equal(tracker(last, range(40, FRAMES)).tracks[40:], tracker(last).tracks[40:])
    assert not tracker(last, range(40, FRAMES)).visible[0]
