"""Where points enter a temporal window: near their tracks, or where the sweep from their queries finds them."""

from types import SimpleNamespace

import numpy as np
import pytest

from everypoint.base.track_arrays import TracksWithError
from everypoint.motion.inference.entries import Entries, SweepSearch
from tests.unit.trackers.live.scenes import SIZE, texture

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
