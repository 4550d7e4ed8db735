"""Long tracks that an occlusion has ended, on a wall of features that slides by one cell per frame."""

from dataclasses import replace

import numpy as np
import pytest

from everypoint.base.artifacts.long_tracks import LongTracks
from everypoint.correspondences.features.compact import LENGTH
from everypoint.supervision.long_tracks import rejoined as module
from everypoint.supervision.long_tracks.rejoined import rejoined

CELL, SPAN = 8, 32
HIDDEN = range(12, 18)  # frames of a track's span that show an occluder
CELLS = np.mgrid[2:14, 1:7].reshape(2, -1).T  # (x, y) in the first frame of the span
COUNT = len(CELLS)


def broken(first=0, frames=40):
    """Every point has two tracks: one before the occlusion, one after it. Also returns the true positions."""
    random = np.random.default_rng(0)
    wall = random.normal(size=(8, 48 + frames, 64))
    maps = np.array([wall[:, frames - t :][:, :48] for t in range(frames)])
    maps[first + HIDDEN.start : first + HIDDEN.stop] = random.normal(size=(8, 48, 64))
    maps = (LENGTH * maps / np.linalg.norm(maps, axis=-1, keepdims=True)).round().astype(np.int8)
    columns = np.arange(SPAN)
    true = np.tile(np.float32((CELLS[:, None] + columns[:, None] * [1, 0] + 0.5) * CELL - 0.5), (2, 1, 1))
    visible = np.repeat([columns < HIDDEN.start, columns >= HIDDEN.stop], COUNT, 0)
    return LongTracks(true * visible[..., None], visible, np.full(2 * COUNT, first), maps, (64, 384), maps), true


@pytest.mark.slow
@pytest.mark.parametrize("first", [0, 7])
def test_both_pieces_continue_beyond_the_occlusion_and_stay_occluded_in_it(first, monkeypatch):
    monkeypatch.setattr(module, "AT_ONCE", 50)
    tracks, true = broken(first)
    found = rejoined(tracks, 2 * COUNT)
    clear = np.r_[: HIDDEN.start - 2, HIDDEN.stop + 2 : SPAN]  # the mean cosine of their five frames has no occluder
    assert found.visible[:, clear].all()
    assert not found.visible[:, HIDDEN].any()
    np.testing.assert_allclose(found.xy[found.visible], true[found.visible], atol=0.5)
    np.testing.assert_equal(vars(tracks), vars(broken(first)[0]))


def test_tracks_of_other_sources_keep_their_occlusions():
    tracks = broken()[0]
    found = rejoined(tracks, COUNT)
    assert found.visible[:COUNT, -1].all()
    np.testing.assert_equal(found.visible[COUNT:], tracks.visible[COUNT:])


def test_a_match_that_is_seen_beside_the_track_is_a_look_alike():
    tracks = broken()[0]
    tracks.visible[COUNT:, :4], tracks.xy[COUNT:, :4] = True, tracks.xy[:COUNT, :4] + [20 * CELL, 0]
    tracks.taught[:4, :, 20:40] = tracks.taught[:4, :, :20]
    np.testing.assert_equal(rejoined(tracks, COUNT).visible, tracks.visible)


@pytest.mark.slow_repeats
@pytest.mark.parametrize(
    ("tracks", "count", "cuts"),
    [
        (broken()[0], COUNT, [15]),
        (replace(broken()[0], taught=None), COUNT, []),
        (broken(frames=32)[0], COUNT, []),
        (broken()[0], 0, []),
    ],
    ids=["across a cut", "without features", "in a short video", "without chained tracks"],
)
def test_nothing_is_joined(tracks, count, cuts):
    np.testing.assert_equal(vars(rejoined(tracks, count, cuts)), vars(tracks))
