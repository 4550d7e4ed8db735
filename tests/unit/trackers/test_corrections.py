"""Corrected tracks against the exact ones of rendered scenes."""

import numpy as np
import pytest

from everypoint.base.artifacts.points import Corrections
from everypoint.base.track_arrays import TrackArrays, TracksWithError, cut
from everypoint.trackers.anchored import AnchoredTracks, EditCache, Sources, anchored_labels
from everypoint.trackers.corrections import occlude
from everypoint.trackers.preview import Rank
from tests.unit.trackers.worlds import queries_of, scene, truth_of

SCENE, FRAMES, SIZE = "two_planes", 12, (96, 96)
SLIP = 5  # frames after its query a track leaves its point


def anchored(queries, corrections, within, frames, peaks=None, cache=None) -> AnchoredTracks:
    """The anchored points of a tracker that follows queries ``within`` some frames of 256x256."""
    learn = None if peaks is None else lambda _: peaks
    sources = Sources((frames, 256, 256), lambda *given: TracksWithError.of(within(*given)), True, learn)
    return AnchoredTracks(*anchored_labels(queries, corrections), sources, cache or EditCache())


def correct(queries, corrections, follow, frames=FRAMES) -> TracksWithError:
    """The corrected tracks of a tracker that follows queries through all frames."""
    found = TracksWithError.of(follow(queries))
    occlude(found, queries, corrections)
    if corrections.visible.any():

        def within(some, window):
            return cut(TracksWithError.of(follow(some)), window, np.arange(len(some)))

        found.put(anchored_labels(queries, corrections)[0], anchored(queries, corrections, within, frames).finish())
    return found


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
    corrected = correct(queries, shown(queries, truth, FRAMES - 2), slipping)
    error = np.linalg.norm(corrected.tracks - truth, axis=-1)
    assert len(queries) > 5
    assert (before[-1] > 20).all()
    assert error.max() < 0.5  # the frames around the correction, and all between it and the query
    assert corrected.visible.all()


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
    corrected = correct(queries, hidden, lambda _: found, 6)
    assert corrected.visible[:, 0].astype(int).tolist() == expected
    assert (corrected.tracks == 4).all()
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
    corrected = correct(given[:1], corrections, standing, 8)
    assert corrected.visible[:, 0].astype(int).tolist() == expected


def test_a_mark_before_the_query_hides_all_frames_up_to_it_whatever_the_tracker_sees_there():
    visible = np.array([1, 1, 0, 1, 1, 1], bool)[:, None]
    found = TrackArrays(np.full((6, 1, 2), 4, np.float32), visible, np.ones((6, 1), np.float32))
    mark = Corrections(np.array([0]), np.float32([[3, np.nan, np.nan]]), np.array([False]))
    corrected = correct(np.float32([[5, 4, 4]]), mark, lambda _: found, 6)
    assert np.flatnonzero(corrected.visible).tolist() == [4, 5]


def two_places(t: int, sure: tuple[float, float]) -> list[float]:
    """x of a point that was tracked at x = 10 from frame 0 and at x = 60 from frame t, with these confidences."""

    def still(queries: np.ndarray) -> TrackArrays:
        confidence = np.tile(np.float32(sure)[(queries[:, 0] == t).astype(int)], (FRAMES, 1))
        return TrackArrays(np.tile(queries[:, 1:], (FRAMES, 1, 1)), confidence > 0, confidence)

    query, given = np.float32([[0, 10, 10]]), Corrections(np.array([0]), np.float32([[t, 60, 10]]), np.array([True]))
    return correct(query, given, still).tracks[:, 0, 0].tolist()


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


def labels_at(*times_of_points, hidden=()):
    """The queries and corrections of such points, 50 px below each other. The first is ``hidden`` in some frames."""
    rows = [[n, t, t, 4 + 50 * n] for n, times in enumerate(times_of_points) for t in times]
    given = np.float32(rows + [[0, t, np.nan, np.nan] for t in hidden])
    first = np.unique(given[:, 0], return_index=True)[1]
    others = np.delete(given, first, 0)
    return given[first, 1:], Corrections(others[:, 0].astype(int), others[:, 1:], np.isfinite(others[:, 2]))


class Walking(list):
    """The tracker :func:`walking`, which lists the number of queries and the frames of each call."""

    def __call__(self, queries, frames):
        self.append((len(queries), frames))
        return walking(queries, frames)


def labelled(frames: int, times, hidden=()):
    """The track of such a point through its true places at some times, and how many positions were tracked for it."""
    found = anchored(*labels_at(times, hidden=hidden), calls := Walking(), frames).finish()
    return found, sum(count * len(window) for count, window in calls)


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


def test_twelve_labelled_frames_cost_no_more_than_two():
    def work(count):
        times = np.linspace(0, 299, count).astype(int)
        anchored(*labels_at(*[times] * 26), calls := Walking(), 300).finish()
        return np.sum([[len(window), queries * len(window)] for queries, window in calls], axis=0)

    assert (work(12) <= 1.05 * work(2)).all()  # neighbouring windows share a labelled frame


def grown(growing, frames, look=0):
    """The ranks [T, N] after each step, until these frames are final."""
    ranks = [np.zeros(growing.tracks.visible.shape, int)]
    while growing.distance(look, frames) is not None:
        ranks.append(ranks[-1].copy())
        for piece in growing.extend(look, frames):
            ranks[-1][piece.first : piece.first + len(piece.rank), piece.columns] = piece.rank
    return ranks[1:]


def test_an_edit_repeats_only_its_own_stretch():
    times, cache, calls = [0, 200, 400, 600, 799], EditCache(), Walking()
    anchored(*labels_at(times, times), calls, 800, cache=cache).finish()
    calls.clear()
    assert anchored(*labels_at(times, times, hidden=[450]), calls, 800, cache=cache).finish().visible[450].sum() == 1
    assert not calls
    edited = anchored(*labels_at([*times, 300], times), calls, 800, cache=cache)
    at_once, finished = grown(edited, range(800))
    assert calls == [(1, range(200, 401))]
    assert (np.delete(at_once, range(201, 400), 0) == Rank.FINAL).all()
    assert (finished == Rank.FINAL).all()
    for mine, fresh in zip(
        edited.tracks, anchored(*labels_at([*times, 300], times), walking, 800).finish(), strict=True
    ):
        np.testing.assert_array_equal(mine, fresh)


def test_only_the_stretches_between_the_in_and_out_points_are_tracked_the_nearest_first():
    growing = anchored(*labels_at(*[range(0, 801, 200)] * 2), calls := Walking(), 801)
    assert (grown(growing, range(250, 550), look=500)[-1][250:550] == Rank.FINAL).all()
    assert [window for _, window in calls] == [range(400, 601), range(200, 401)]


# ------------------------------------------------------------------------------------------ learned appearance


def peaks_at(*rows):
    """Peaks [40, 1, P, 3] that walk along, each with its y and its log odds."""
    return np.float32([[[[t, y, odds] for y, odds in rows]] for t in range(40)])


def stuck(queries, frames):
    """A confident tracker that follows its points for five frames, and then stays behind."""
    away = np.clip(np.array(frames)[:, None] - queries[:, 0], -5, 5)
    return walking(queries, frames)._replace(tracks=np.float32(queries[:, 1:] + away[..., None] * [1, 0]))


def test_peaks_find_a_point_that_the_tracker_has_lost_and_are_final_only_after_learning():
    growing = anchored(*labels_at([0, 39]), stuck, 40, peaks_at((5, 6), (100, -3)))
    ranks = grown(growing, range(40))
    assert [rank[20, 0] for rank in ranks] == [Rank.UNKNOWN, Rank.BETTER, Rank.FINAL]
    xy, _, confidence, _ = (of[:, 0] for of in growing.tracks)
    assert np.abs(xy - [[t, 4] for t in range(40)]).max() < 5
    assert xy[:5, 1].tolist() == [4] * 5  # the tracker keeps its precision where both agree
    assert confidence[20] < confidence[3]


def test_a_point_keeps_its_identity_beside_a_twin_that_looks_more_like_it():
    found = anchored(*labels_at([0, 39]), stuck, 40, peaks_at((30, 6), (4, 5))).finish()
    assert np.abs(found.tracks[:, 0, 1] - 4).max() < 1


def test_peaks_that_miss_a_point_on_which_both_paths_agree_neither_move_nor_hide_it():
    without_peaks = anchored(*labels_at([0, 39]), walking, 40).finish()
    for odds in (8, -8):
        found = anchored(*labels_at([0, 39]), walking, 40, peaks_at((16, odds), (100, -9))).finish()
        assert found.visible.all()
        np.testing.assert_array_equal(found.tracks, without_peaks.tracks)


def test_a_peak_on_a_path_does_not_show_what_that_path_calls_occluded():
    def passing_behind(queries, frames):
        found = walking(queries, frames)
        found.visible[15:20] = False
        return found

    found = anchored(*labels_at([0, 39]), passing_behind, 40, peaks_at((4, 8), (100, -3))).finish()
    assert np.flatnonzero(~found.visible).tolist() == list(range(15, 20))


def test_a_tracker_that_the_peaks_contradict_has_low_confidence():
    found = anchored(*labels_at([0, 39]), walking, 40, peaks_at((100, 1), (150, -3))).finish()
    assert found.confidence[5:35].max() < 0.7
