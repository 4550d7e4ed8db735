"""Lost points found by their looks, in frames whose features are made by hand."""

from __future__ import annotations

import itertools
from types import SimpleNamespace

import numpy as np
import pytest

from everypoint.base.track_arrays import TrackArrays
from everypoint.trackers.alignment.appearance import FeatureVolume
from everypoint.trackers.redetection import by_features

FRAMES, SIZE = 12, (80, 160)
TRUE = np.float32([[[8 * t + 11.5, 19.5]] for t in range(FRAMES)])  # one cell to the right per frame
QUERY = np.float32([[0, *TRUE[0, 0]]])


def tracks(xy, visible):
    return TrackArrays(xy, np.broadcast_to(visible, FRAMES)[:, None].copy(), np.ones((FRAMES, 1), np.float32))


def search(found, shown, flows=True, plain=None):
    """The point shows in some frames, and something just like it elsewhere in frame 6."""
    features = np.random.default_rng(0).normal(size=(FRAMES, 10, 20, 128))
    features[shown, 2, np.add(shown, 1)] = features[6, 9, 19] = 1
    features /= np.linalg.norm(features, axis=-1, keepdims=True)

    def follow(queries):
        t = int(queries[0, 0])
        return tracks(TRUE - TRUE[t] + queries[:, 1:], np.isin(range(FRAMES), shown if flows else t))

    matcher = SimpleNamespace(size=SIZE, match=lambda i, j, xy, expected: expected)
    return by_features.redetect_by_features(
        found, QUERY, FeatureVolume(features.astype(np.float16), SIZE), matcher, follow, plain
    )


@pytest.mark.parametrize("visible", [True, np.arange(FRAMES) < 4], ids=["slid off", "hidden"])
def test_a_point_that_stayed_behind_is_found_and_followed(visible):
    shown = [0, 1, 2, 3, 7, 8, 9, 10, 11]
    found = search(tracks(np.minimum(TRUE, TRUE[3]), visible), shown)
    assert np.flatnonzero(found.visible).tolist() == shown
    np.testing.assert_allclose(found.tracks[shown], TRUE[shown])


def test_a_plain_point_is_not_looked_for():
    behind = np.minimum(TRUE, TRUE[3])
    found = search(tracks(behind, True), list(range(FRAMES)), plain=np.array([True]))
    np.testing.assert_array_equal(found.tracks, behind)


def test_a_double_in_one_frame_does_not_bring_back_a_covered_point():
    assert not search(tracks(TRUE, np.arange(FRAMES) < 4), [0, 1, 2, 3], flows=False).visible[4:].any()


def test_the_best_path_is_the_best_of_all():
    rng, t = np.random.default_rng(0), np.arange(5)
    places, likeness = rng.uniform(0, 80, (5, 4, 3, 2)), rng.uniform(size=(5, 4, 3))

    def worth(n, path):
        jumps = np.minimum(np.linalg.norm(np.diff(places[t, n, path], axis=0), axis=1) / by_features.JUMP_PX, 1)
        return (
            likeness[t, n, path].sum() + by_features.KEEP_COSINE * path.count(0) - by_features.JUMP_COSINE * jumps.sum()
        )

    best = [max((worth(n, path), path) for path in itertools.product(range(3), repeat=5))[1] for n in range(4)]
    np.testing.assert_array_equal(by_features.best_path(places, likeness, likeness > 0).T, best)
