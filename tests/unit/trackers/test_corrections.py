"""Corrected tracks against the exact ones of rendered scenes."""

from __future__ import annotations

import functools

import numpy as np
import pytest

from everypoint.base.track_arrays import TrackArrays
from everypoint.data.scenes.render import render
from everypoint.trackers.corrections import Corrections, correct
from tests.unit.trackers.worlds import queries_of, scene, truth_of

SCENE, FRAMES, SIZE = "two_planes", 12, (96, 96)
SLIP = 5  # frames after its query a track leaves its point


@functools.cache
def images() -> np.ndarray:
    return render(scene(SCENE, FRAMES, SIZE))


def slipping(queries: np.ndarray, reach: int = SLIP) -> TrackArrays:
    """The true tracks for ``reach`` frames on both sides of the queries, then 3 px per frame away from them."""
    tracks, visible = truth_of(scene(SCENE, FRAMES, SIZE), queries)
    away = np.abs(np.arange(FRAMES)[:, None] - queries[:, 0])
    slip = 3 * np.maximum(away - reach, 0)
    return TrackArrays(np.float32(tracks + slip[..., None]), visible, visible.astype(np.float32))


def example(count: int = 20) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    """Queries in the first frame that are visible all the time, and their true tracks."""
    made = scene(SCENE, FRAMES, SIZE)
    queries = queries_of(made, 400)
    queries = queries[queries[:, 0] == 0]
    tracks, visible = truth_of(made, queries)
    some = np.flatnonzero(visible.all(0))[:count]
    return queries[some], tracks[:, some], some


def shown(queries: np.ndarray, tracks: np.ndarray, t: int) -> Corrections:
    """Every track's true place in frame t."""
    count = len(queries)
    places = np.column_stack([np.full(count, t), tracks[t]]).astype(np.float32)
    return Corrections(np.arange(count), places, np.ones(count, bool))


@pytest.mark.slow
def test_one_correction_repairs_the_frames_around_it():
    queries, truth, _ = example()
    found = slipping(queries)
    before = np.linalg.norm(found.tracks - truth, axis=-1)
    corrected = correct(queries, shown(queries, truth, FRAMES - 2), slipping, images())
    error = np.linalg.norm(corrected.tracks - truth, axis=-1)
    assert len(queries) > 5
    assert (before[-1] > 20).all()
    assert error.max() < 0.5  # the frames around the correction, and all between it and the query
    assert corrected.visible.all()


@pytest.mark.slow
def test_tracks_without_corrections_stay():
    queries, truth, _ = example()
    found = slipping(queries)
    one = Corrections(*(of[3:4] for of in shown(queries, truth, 9)))
    corrected = correct(queries, one, slipping, images())
    others = np.arange(len(queries)) != 3
    assert all(np.array_equal(a[:, others], b[:, others]) for a, b in zip(found, corrected[:3], strict=True))
    assert not np.array_equal(found.tracks[:, 3], corrected.tracks[:, 3])


@pytest.mark.parametrize(("visible", "expected"), [
    ([1, 1, 1, 1, 1, 1], [1, 1, 1, 0, 0, 0]),
    ([1, 1, 1, 1, 0, 1], [1, 1, 1, 0, 0, 1]),
])  # fmt: skip
def test_a_point_stays_hidden_until_it_is_found_again(visible, expected):
    queries = np.float32([[0, 4, 4]])
    found = TrackArrays(
        np.full((6, 1, 2), 4, np.float32), np.array(visible, bool)[:, None], np.ones((6, 1), np.float32)
    )
    hidden = Corrections(np.array([0]), np.float32([[3, np.nan, np.nan]]), np.array([False]))
    corrected = correct(queries, hidden, lambda _: found, np.zeros((6, 9, 9, 3), np.uint8))
    assert corrected.visible[:, 0].astype(int).tolist() == expected
    assert np.array_equal(corrected.tracks, found.tracks)
    assert corrected.confidence[:4, 0].tolist() == [1, 1, 1, 0]


@pytest.mark.parametrize(("places", "mark", "expected"), [
    ([0, 5], [2, np.nan], [1, 1, 0, 0, 0, 1, 1, 1]),  # until the next place
    ([0, 5], [4, np.nan], [1, 1, 1, 1, 0, 1, 1, 1]),  # the frames before it keep the path from the first place
    ([5, 0], [2, np.nan], [1, 1, 0, 0, 0, 1, 1, 1]),  # the order in which places were given does not matter
    ([4], [2, np.nan], [0, 0, 0, 1, 1, 1, 1, 1]),  # before the first place: up to the mark
    ([0], [2, 4], [1, 1, 0, 1, 1, 1, 1, 1]),  # with a place: in this frame alone
])  # fmt: skip
def test_a_mark_holds_until_the_next_one(places, mark, expected):
    def standing(queries: np.ndarray) -> TrackArrays:
        count = len(queries)
        return TrackArrays(np.full((8, count, 2), 4, np.float32), np.ones((8, count), bool), np.ones((8, count)))

    given = np.float32([[t, 4, 4] for t in places])
    others = np.concatenate([given[1:], np.float32([[*mark, mark[1]]])])
    corrections = Corrections(np.zeros(len(others), int), others, np.arange(len(others)) < len(others) - 1)
    corrected = correct(given[:1], corrections, standing, np.zeros((8, 9, 9, 3), np.uint8))
    assert corrected.visible[:, 0].astype(int).tolist() == expected


def test_a_mark_before_the_query_hides_all_frames_up_to_it_whatever_the_tracker_sees_there():
    visible = np.array([1, 1, 0, 1, 1, 1], bool)[:, None]
    found = TrackArrays(np.full((6, 1, 2), 4, np.float32), visible, np.ones((6, 1), np.float32))
    mark = Corrections(np.array([0]), np.float32([[3, np.nan, np.nan]]), np.array([False]))
    corrected = correct(np.float32([[5, 4, 4]]), mark, lambda _: found, np.zeros((6, 9, 9, 3), np.uint8))
    assert np.flatnonzero(corrected.visible).tolist() == [4, 5]


def two_places(t: int, sure: tuple[float, float]) -> list[float]:
    """x of a point that was tracked at x = 10 from frame 0 and at x = 60 from frame t, with these confidences."""

    def still(queries: np.ndarray) -> TrackArrays:
        confidence = np.tile(np.float32(sure)[(queries[:, 0] == t).astype(int)], (FRAMES, 1))
        return TrackArrays(np.tile(queries[:, 1:], (FRAMES, 1, 1)), confidence > 0, confidence)

    query, given = np.float32([[0, 10, 10]]), Corrections(np.array([0]), np.float32([[t, 60, 10]]), np.array([True]))
    return correct(query, given, still, np.zeros_like(images())).tracks[:, 0, 0].tolist()


def test_between_two_places_the_surer_track_counts_more_than_the_nearer():
    assert two_places(11, (0.9, 0.4)) == [10] * 11 + [60]
    assert two_places(11, (0.9, 0.9)) == [10] * 6 + [60] * 6


def test_a_sure_track_does_not_come_back_after_the_correction_that_refutes_it():
    assert two_places(3, (0.9, 0.4))[3:] == [60] * 9


# ------------------------------------------------------------------------------------------------ many labels


def walking(queries: np.ndarray, frames: range) -> TrackArrays:
    """Points that truly go 1 px per frame to the right. Their tracks also drift down by 0.1 px per frame."""
    away = np.array(frames)[:, None] - queries[:, 0]
    xy = queries[:, 1:] + np.stack([away, 0.1 * np.abs(away)], axis=-1)
    return TrackArrays(xy.astype(np.float32), np.ones(away.shape, bool), np.ones(away.shape, np.float32))


def labelled(frames: int, times, hidden=()):
    """The track of such a point through its true places at some times, and how many positions were tracked for it."""
    places, work = np.float32([[t, t, 4] for t in times] + [[t, np.nan, np.nan] for t in hidden]), []
    corrections = Corrections(np.zeros(len(places) - 1, int), places[1:], np.isfinite(places[1:, 1]))

    def within(queries, some):
        work.append(len(queries) * len(some))
        return walking(queries, some)

    blank = np.zeros((frames, 9, 9, 3), np.uint8)
    return correct(places[:1], corrections, lambda some: walking(some, range(frames)), blank, within), sum(work)


@pytest.mark.slow
def test_many_labels_give_the_frames_between_for_work_that_grows_with_the_frames_alone():
    times = np.random.default_rng(0).permutation(np.arange(7, 3000, 20))
    (_, short), (found, long) = labelled(300, times[times < 300]), labelled(3000, times)
    np.testing.assert_allclose(found.tracks[:, 0, 0], np.arange(3000), atol=0.01)
    assert np.abs(found.tracks[:, 0, 1] - 4).max() < 1.3  # the drift of the 12 frames behind the last label
    assert np.abs(found.tracks[times, 0, 1] - 4).max() < 1e-3
    assert long < 13 * short  # 100 times as much if each label were tracked through all frames


def test_labels_in_all_frames_are_not_tracked():
    found, work = labelled(40, range(40))
    assert (found.tracks[:, 0].tolist(), work) == ([[t, 4] for t in range(40)], 0)


def test_among_many_labels_a_point_is_hidden_until_the_next_one():
    found, _ = labelled(100, range(5, 100, 10), hidden=[2, 41, 97])
    assert np.flatnonzero(~found.visible[:, 0]).tolist() == [0, 1, 2, 41, 42, 43, 44, 97, 98, 99]


def test_queries_and_a_few_corrections_are_tracked_in_one_call():
    """Each call prepares all windows of a long video again."""
    calls, places = [], np.float32([[t, t, 4] for t in (0, 100, 200)])

    def follow(queries, frames=range(300)):
        calls.append(len(queries))
        return walking(queries, frames)

    corrections = Corrections(np.zeros(2, int), places[1:], np.ones(2, bool))
    correct(places[:1], corrections, follow, np.zeros((300, 9, 9, 3), np.uint8), follow)
    assert calls == [3]


@pytest.mark.slow
def test_with_fixed_ranges_the_labels_of_another_point_change_nothing():
    def follow(queries, frames=range(600)):  # like a model's, these tracks depend on the frames that are asked for
        found = walking(queries, frames)
        return found._replace(tracks=found.tracks + np.float32([0, len(frames) / 1000]))

    def tracked(*labelled_times):
        given = np.float32([[n, t, t, 4] for n, times in enumerate(labelled_times) for t in times])
        first = np.unique(given[:, 0], return_index=True)[1]
        others = np.delete(given, first, 0)
        corrections = Corrections(others[:, 0].astype(int), others[:, 1:], np.ones(len(others), bool))
        blank = np.zeros((600, 9, 9, 3), np.uint8)
        return correct(given[first, 1:], corrections, follow, blank, follow, fixed_ranges=True).tracks[:, 0]

    np.testing.assert_array_equal(tracked(range(0, 100, 10)), tracked(range(0, 100, 10), range(5, 600, 25)))
