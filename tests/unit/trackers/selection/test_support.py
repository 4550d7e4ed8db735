"""What support points say about a resting point when a sheet slides over it."""

import numpy as np
import pytest

from everypoint.base.track_arrays import TrackArrays
from everypoint.trackers.selection.support import SupportCues

FRAMES, OWN = 12, np.array([0])
SHIFT = np.float32(np.arange(FRAMES)[:, None, None] * [10, 0])
RESTING = np.full((1, FRAMES, 1, 2), (55, 10), np.float32)
COVERED = np.isin(np.arange(FRAMES), (3, 4, 5))


def table_and_sheet():
    """Support points on a table, and on a sheet that is 30 px wide."""
    table = np.float32(np.mgrid[0:160:4, 0:20:4].reshape(2, -1).T)
    sheet = table[table[:, 0] <= 30] + SHIFT
    visible = np.hstack([np.abs(table[:, 0] - SHIFT[..., 0] - 15) > 15, np.ones(sheet.shape[:2], bool)])
    return TrackArrays(np.hstack([table + 0 * SHIFT, sheet]), visible, np.float32(visible))


def test_support_points_object_exactly_while_the_point_is_covered():
    cues = SupportCues([(0, table_and_sheet())]).of(RESTING, OWN)
    np.testing.assert_array_equal((cues["support objects"] > cues["support agrees"]).ravel(), COVERED)
    np.testing.assert_array_equal(cues["support visible"].ravel() < 0, COVERED)


def test_they_agree_with_a_point_on_the_sheet():
    cues = SupportCues([(0, table_and_sheet())]).of(RESTING + SHIFT - (40, 0), OWN)
    assert (cues["support agrees"] > cues["support objects"]).all()


def test_a_block_that_starts_after_the_query_serves_its_own_frames():
    later = TrackArrays(*(of[1:9] for of in table_and_sheet()))
    cues = SupportCues([(1, later)]).of(RESTING, OWN)
    np.testing.assert_array_equal((cues["support objects"] > cues["support agrees"]).ravel(), COVERED)
    assert not np.array(list(cues.values()))[:, :, [0, 9, 10, 11]].any()


@pytest.mark.parametrize("blocks", [0, 1])
def test_without_visible_support_points_no_side_gets_more_votes(blocks):
    support = table_and_sheet()
    support.visible[:] = False
    cues = SupportCues([(0, support)] * blocks).of(RESTING, OWN)
    assert (cues["support agrees"] == cues["support objects"]).all()
