"""A grid that refills, in a pan that leaves nothing of the first frame."""

import numpy as np
import pytest
from scipy.spatial import cKDTree

import everypoint
from everypoint.errors import InputError
from tests.unit.supervision.long_tracks import made

PAN = (-999, -999, 9999, 9999, -6.0, 0.0)
PIXELS, SPACING = np.argwhere(np.ones(made.SIZE))[:, ::-1] + 0.5, 96 / 12


@pytest.fixture(scope="module")
def clip():
    return everypoint.open_clip(made.images((PAN,), 20), "chain")


@pytest.mark.slow
def test_every_pixel_has_a_point_nearby_and_new_surface_gets_points_once(clip):
    plain, found = clip.track(grid=12, query_frame=3), clip.track(grid=12, query_frame=3, refill=True)
    assert plain.visible[-1].sum() < 10
    for xy, visible in zip(found.xy, found.visible, strict=True):
        assert cKDTree(xy[visible]).query(PIXELS)[0].max() < 2 * SPACING
    assert np.array_equal(found.xy[:, :96], plain.xy)
    assert len(set(found.query_ids)) == len(found.queries) < 1.15 * 96 * (96 + 19 * 6) / 96
    assert found.visible[15, found.queries[:, 0] == 19].any()  # backwards too


@pytest.mark.slow
def test_masks_limit_each_frame(clip):
    masks = np.zeros((20, *made.SIZE), bool)
    masks[:10, :24], masks[10:, 40:] = True, True
    t, _, y = clip.track(grid=12, mask=masks, refill=True).queries.T
    assert (t >= 10).any()
    assert np.array_equal(y > 40, t >= 10)
    assert clip.track(grid=12, mask=masks[0], refill=True).queries[:, 2].max() < 24


def test_the_limit_holds_and_is_named(clip, caplog):
    assert len(clip.track(grid=12, refill=120).queries) == 120
    assert "limit of 120 points" in caplog.text
    with pytest.raises(InputError, match="only a grid can refill"):
        clip.track([(0, 5, 5)], refill=True)
