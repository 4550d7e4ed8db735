"""Lost points that are found again, in features that slide by one cell per frame."""

import numpy as np
import pytest

from everypoint.base.track_arrays import TracksWithError
from everypoint.geometry import inside_index
from everypoint.supervision.long_tracks.by_mutual_match import ByMutualMatch
from everypoint.supervision.long_tracks.redetection import redetect
from everypoint.trackers.alignment.appearance import FeatureVolume

FRAMES, SIZE, CELL = 16, (64, 256), 8
TIMES = np.arange(FRAMES)[:, None]
WALL = np.random.default_rng(0).normal(size=(8, 48, 64))
WALL[1, 22] = WALL[6, 30]  # a look-alike of the point (115.5, 51.5) of frame 0
WALL /= np.linalg.norm(WALL, axis=-1, keepdims=True)
FEATURES = FeatureVolume(np.float16([WALL[:, 16 - t : 48 - t] for t in range(FRAMES)]), SIZE)


def redetected(found, queries, follow):
    lost = ~found.visible & inside_index(found.tracks, *SIZE)
    return redetect(ByMutualMatch(found, queries, lost, FEATURES, 0.8), follow)


def true(queries):
    xy = np.float32(queries[:, 1:] + (TIMES - queries[:, 0])[..., None] * [CELL, 0])
    return TracksWithError(xy, np.ones(xy.shape[:2], bool), *np.ones((2, *xy.shape[:2]), np.float32))


def broken(queries, after, at):
    """Tracks that are lost so many frames from their queries, and stay at one place."""
    found, lost = true(queries), np.abs(TIMES - queries[:, 0]) > after
    found.tracks[lost], found.visible[lost], found.confidence[lost] = at, False, 0
    return found


def test_a_lost_point_goes_on_where_it_is_found_but_is_never_certain():
    queries = np.float32([[0, 35.5, 27.5], [15, 203.5, 43.5]])
    found = redetected(old := broken(queries, 4, (9, 9)), queries, true)
    np.testing.assert_allclose(found.tracks, true(queries).tracks, atol=0.1)
    assert found.visible.all()
    assert found.confidence[~old.visible].max() <= 0.5
    assert found.confidence[old.visible].min() == 1


@pytest.mark.parametrize(
    ("query", "after", "at"),
    [((0, 115.5, 51.5), 4, (9, 9)), ((0, 35.5, 27.5), 4, (-20, 9)), ((0, 35.5, 27.5), 10, (9, 9))],
    ids=["it has a look-alike", "it has left the frame", "it is lost only briefly"],
)
def test_a_point_is_not_searched_if(query, after, at):
    queries = np.float32([query])
    old = broken(queries, after, at)
    np.testing.assert_equal(redetected(old, queries, true), old)


def test_a_match_whose_own_track_leads_elsewhere_is_another_point():
    def elsewhere(matches):
        found = true(matches)
        found.tracks[:4] += [0, 30]
        return found

    queries = np.float32([[0, 35.5, 27.5]])
    old = broken(queries, 4, (9, 9))
    np.testing.assert_equal(redetected(old, queries, elsewhere), old)
