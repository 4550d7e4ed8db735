"""Tracks that grow step by step, in any order, are those of the whole video."""

import weakref
from types import SimpleNamespace

import numpy as np
import pytest

from everypoint.base.artifacts.points import NO_CORRECTIONS, Corrections
from everypoint.base.host.background import ReadAhead
from everypoint.base.track_arrays import TracksWithError
from everypoint.trackers.growing import GrowingPoints, NearestFirst, groups_of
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
    )
    return QuickTracker(preparation, keep=8)


def points(tracker, queries, corrections=NO_CORRECTIONS, known=None) -> NearestFirst:
    """The growing tracks of all queries."""
    groups = groups_of(tracker, queries, {} if known is None else known)
    own = {group: np.flatnonzero([of is group for of in groups]) for group in groups}
    return NearestFirst([GrowingPoints(*item, queries, corrections, lambda found: found) for item in own.items()])


def grown(growing: NearestFirst, looks, within: range = WHOLE) -> tuple[TracksWithError, np.ndarray]:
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
    found, final = grown(points(tracker, queries), rng.integers(0, FRAMES, 100))
    assert final.all()
    for mine, theirs in zip(found, tracker(queries), strict=True):
        np.testing.assert_allclose(mine, theirs, atol=1e-4)


@pytest.mark.parametrize("frames", [15, FRAMES], ids=["sweep", "at once"])
def test_queries_in_the_first_and_the_last_frame_become_final(monkeypatch, frames):
    shorten_steps(monkeypatch, frames, lag=6)
    queries = some_queries([0, 0, FRAMES - 1, FRAMES - 1])
    found, final = grown(points(tracker_of(open_exact()), queries), [0] * 100)
    assert final.all()
    np.testing.assert_allclose(found.tracks, truth(queries).tracks, atol=1e-4)


def test_parts_beyond_the_out_point_are_not_tracked():
    opened: list[range] = []
    tracker = tracker_of(open_exact(opened=opened))
    growing = points(tracker, some_queries([0, 1, 2, 3]))
    _, final = grown(growing, [0] * 100, range(12))
    assert final[:12].all()
    assert max(part.stop for part in opened) < FRAMES
    _, final = grown(growing, [0] * 100)  # the out point has moved
    assert final[30:].all()


def test_the_part_on_screen_comes_first():
    growing = points(tracker_of(open_exact()), some_queries([25] * 4))
    after, before = growing.extend(49, WHOLE), growing.extend(0, WHOLE)
    assert before[0].first < 25 == after[0].first


def test_hiding_a_point_tracks_nothing_again():
    tracker, queries, known = tracker_of(open_exact()), some_queries([2, 20, 30, 48]), weakref.WeakValueDictionary()
    before, _ = grown(first := points(tracker, queries, known=known), [0] * 100)
    tracker.start = None  # which would fail
    mark = Corrections(np.array([1]), np.float32([[40, np.nan, np.nan]]), np.array([False]))
    after, final = grown(points(tracker, queries, mark, known), [0] * 100)
    assert final.all()
    np.testing.assert_array_equal(after.tracks, before.tracks)
    assert np.argwhere(after.visible != before.visible).tolist() == [[t, 1] for t in range(40, FRAMES)]
    del first
    assert not known
