"""Models in windows: the same tracks as in one piece, and lost points come back."""

from types import SimpleNamespace

import numpy as np
import pytest

from everypoint.base.host import progress
from everypoint.base.track_arrays import TrackArrays, TracksWithError
from everypoint.motion.inference.across_windows import WindowedTracker
from everypoint.motion.inference.entries import Entries
from everypoint.trackers.windows.ranges import Windows

FRAMES, SIZE = 50, (40, 60)


WINDOWS = Windows(range(first, first + 15) for first in (0, 9, 18, 27, 35))


def numbered() -> np.ndarray:
    """Frames that tell their number."""
    return np.broadcast_to(np.arange(FRAMES, dtype=np.uint8)[:, None, None, None], (FRAMES, *SIZE, 3))


def true_place(t: np.ndarray, start: np.ndarray) -> np.ndarray:
    """Where a point of frame 0 is in frames t, on a curve."""
    return start + np.stack([np.sin(t / 5) * 8, t * 0.25], -1)


def truth(queries: np.ndarray, hidden: range = range(0)) -> TrackArrays:
    """Exact tracks; points are hidden in some frames, where they stand still."""
    t = np.arange(FRAMES, dtype=float)[:, None]
    tracks = true_place(t, queries[:, 1:] - true_place(queries[:, 0], np.zeros(2))).astype(np.float32)
    visible = np.ones(tracks.shape[:2], bool)
    visible[hidden.start : hidden.stop] = False
    return TrackArrays(tracks, visible, visible.astype(np.float32))


def open_exact(hidden: range = range(0), opened: list | None = None):
    """Opens trackers that know the truth of the frames they get, and nothing of others."""

    def open_window(images: np.ndarray, _: int):
        first = int(images[0, 0, 0, 0])
        if opened is not None:
            opened.append(range(first, first + len(images)))

        def follow(queries: np.ndarray) -> TrackArrays:
            assert ((queries[:, 0] >= 0) & (queries[:, 0] < len(images))).all()
            whole = truth(queries + np.float32([first, 0, 0]), hidden)
            return TrackArrays(*(of[first : first + len(images)] for of in whole))

        return follow

    return open_window


def some_queries(frames) -> np.ndarray:
    rng = np.random.default_rng(0)
    return np.column_stack([frames, rng.uniform(15, 30, (len(frames), 2))]).astype(np.float32)


def test_tracks_are_those_of_the_whole_video():
    queries = some_queries([0, 49, 25, 7, 0, 33, 13, 14])
    found = WindowedTracker(numbered(), WINDOWS, open_exact())(queries)
    for mine, theirs in zip(found, TracksWithError.of(truth(queries)), strict=True):
        np.testing.assert_allclose(mine, theirs, atol=1e-4)


def test_every_window_is_opened_once_where_all_queries_are_in_the_first_frame():
    opened = []
    WindowedTracker(numbered(), WINDOWS, open_exact(opened=opened))(some_queries([0, 0]))
    assert opened == WINDOWS


def test_no_track_is_surer_than_where_it_comes_from():
    """A part begins with a point that looks as sure as a query, wherever it was handed over."""
    exact = open_exact()

    def unsure(*part):
        follow, (images, _) = exact(*part), part

        def half(queries: np.ndarray) -> TrackArrays:
            found = follow(queries)
            sure = np.where(np.arange(len(images))[:, None] == queries[:, 0], 1.0, 0.5)
            return found._replace(confidence=sure.astype(np.float32))

        return half

    confidence = WindowedTracker(numbered(), WINDOWS, unsure)(some_queries([0, 25])).confidence
    assert (confidence == 1).sum(0).tolist() == [1, 1]


@pytest.mark.parametrize(("off_px", "faded_px"), [(20, [0, 0, 0, 0]), (5, [4, 3, 2, 1])])
def test_a_point_passes_to_the_next_window_where_it_is_confident_and_fades_from_there(off_px, faded_px):
    exact, queries = open_exact(), some_queries([0])

    def on_an_occluder(images, first):
        def follow(places):
            found = exact(images, first)(places)
            if first == 0:  # the middle of its overlap is frame 12
                found.tracks[11:] += off_px
                found.confidence[11:] = 0.4
            return found

        return follow

    found = WindowedTracker(numbered(), WINDOWS, on_an_occluder)(queries)
    expected = truth(queries).tracks
    expected[11:15] += np.reshape(faded_px, (4, 1, 1))
    np.testing.assert_allclose(found.tracks, expected, atol=1e-4)


def test_a_point_that_is_hidden_between_two_windows_is_searched_for():
    hidden, queries = range(9, 21), some_queries([0, 0, 49])
    lost = WindowedTracker(numbered(), WINDOWS, open_exact(hidden))(queries)
    assert not lost.visible[21:, :2].any()
    assert np.isfinite(lost.tracks).all()

    def open_search(given):
        def search(rows, entries, frames):
            if 30 in frames:
                again = np.column_stack([np.full(len(rows), 30), truth(given[rows]).tracks[30]])
                entries.put(~entries.is_known, Entries.at(again, confidence=0.6).of(~entries.is_known))
            return entries

        return SimpleNamespace(entries=search)

    found = WindowedTracker(numbered(), WINDOWS, open_exact(hidden), open_search)(queries)
    expected = truth(queries, hidden)
    np.testing.assert_allclose(found.tracks[22:], expected.tracks[22:], atol=1e-4)  # the parts meet in frame 21
    assert found.visible[22:].all()
    assert not found.visible[list(hidden)].any()
    np.testing.assert_allclose(found.confidence[22:, :2], 0.6)


def test_a_track_fades_from_one_window_into_the_next():
    """The second window moves points by half a pixel more per frame."""
    exact, queries = open_exact(), some_queries([0])

    def faster(images: np.ndarray, first: int):
        def follow(some: np.ndarray) -> TrackArrays:
            found = exact(images, first)(some)
            found.tracks[..., 0] += 0.5 * (first > 0) * (np.arange(len(images))[:, None] - some[:, 0])
            return found

        return follow

    found = WindowedTracker(numbered(), Windows([range(30), range(20, 50)]), faster)(queries)
    off = (found.tracks - truth(queries).tracks)[24:32, 0, 0]
    np.testing.assert_allclose(off, 0.5 * np.array([0, 0, 1 / 5, 4 / 5, 9 / 5, 16 / 5, 5, 6]), atol=1e-4)


def test_progress_grows_steadily_from_window_to_window(monkeypatch):
    told, exact = [], open_exact()
    monkeypatch.setattr(progress, "listeners", [told.append])

    def open_window(images: np.ndarray, _: int):
        with progress.within(0, 0.5), progress.Progress(2, "flows") as flows:
            flows.advance(), flows.advance()
        return exact(images, 0)

    WindowedTracker(numbered(), WINDOWS, open_window)(some_queries([0, 49]))
    steps = 2 * len(WINDOWS) - 1
    assert told == sorted(told)
    assert told[-1] == 1
    assert max(np.diff(told)) < 1 / steps
