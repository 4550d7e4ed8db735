"""A rider passes behind a tree. Most companions stay on the tree; the truth is the rider's affine motion."""

import numpy as np
import pytest

from everypoint.base.track_arrays import TrackArrays
from everypoint.trackers.quick.neighbours import affine_tracks
from everypoint.trackers.quick.support_points import Block

FRAMES, LOST = 30, 12  # the first frame in which the point is on the tree
TIME = np.arange(FRAMES)[:, None, None]
POINT = np.array([[200.0, 200.0]])


def ridden(xy):
    """Places [T, N, 2] on the rider, who moves by 9 px per frame and recedes."""
    return np.float32([150, 150] + (xy - [150, 150]) * (1 - 0.01 * TIME) + [9, 1] * TIME)


def stuck(xy):
    return ridden(xy)[np.minimum(np.arange(FRAMES), LOST - 1)]


def companions(through=6):
    """The nearest are stuck and look unlike themselves, those on the wall never moved, and a few came through."""
    rng = np.random.default_rng(0)
    wall = np.tile(ridden(POINT)[LOST - 1] + rng.uniform(-40, 40, (40, 2)), (FRAMES, 1, 1))
    parts = stuck(POINT + rng.uniform(-15, 15, (40, 2))), wall, ridden(POINT + rng.uniform(-50, 50, (through, 2)))
    tracks = np.float32(np.hstack(parts))
    alike = np.full(tracks.shape[:2], 0.8, np.float32)
    alike[LOST:, :40] = 0.1
    return Block(0, TrackArrays(tracks, alike > 0, alike))


CERTAIN = TIME[..., 0] < LOST


def predicted(xy, visible, support, t=LOST - 1):
    """The positions and shapes that support points give tracks whose queries lie in the frame ``t``."""
    return affine_tracks(TrackArrays(xy, visible, visible), np.insert(xy[t], 0, t, axis=1), support, 100)


@pytest.mark.parametrize("backwards", [False, True])
def test_a_lost_point_is_expected_on_its_rider(backwards):
    order, t = slice(None, None, -1 if backwards else 1), FRAMES - LOST if backwards else LOST - 1
    block = Block(0, TrackArrays(*(of[order] for of in companions(through=20).tracks)))
    expected = predicted(stuck(POINT)[order], CERTAIN[order], [block], t)[0][order]
    assert np.linalg.norm(expected - ridden(POINT), axis=-1)[LOST + 3 :].max() < 2


def test_blocks_predict_only_their_own_frames():
    block = Block(4, TrackArrays(*(of[4:20] for of in companions().tracks)))
    expected = predicted(stuck(POINT), CERTAIN, [block])[0]
    assert np.flatnonzero(np.isfinite(expected[:, 0, 0])).tolist() == list(range(4, 20))


def test_far_support_points_and_none_predict_nothing():
    for some, xy in (([], POINT), ([companions()], POINT + 300)):
        assert np.isnan(predicted(stuck(xy), CERTAIN, some)[0]).all()


def test_a_point_is_expected_alike_alone_and_among_others():
    points = POINT + np.random.default_rng(1).uniform(-20, 20, (70, 2))
    certain = TIME[..., 0] < LOST + np.arange(70) % 2
    together = predicted(stuck(points), certain, [companions()])[0]
    alone = predicted(stuck(points[69:]), certain[:, 69:], [companions()])[0]
    np.testing.assert_allclose(alone, together[:, 69:], atol=1e-3)


def test_the_motion_tells_how_the_surroundings_are_deformed():
    xy, shape = predicted(ridden(POINT), TIME[..., 0] != 20, [companions(through=30)], t=0)
    np.testing.assert_allclose(xy[20], ridden(POINT)[20], atol=1)
    np.testing.assert_allclose(shape[20, 0], 0.8 * np.eye(2), atol=0.06)  # the fit resists changes of shape
