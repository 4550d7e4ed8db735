"""Long tracks that have gone through the selection."""

import numpy as np
import pytest

from everypoint.config.flow import Dis
from everypoint.config.tracking.long_tracks import LongTrackOptions
from everypoint.supervision.long_tracks.chained import chained_tracks
from tests.unit.correspondences.flow.scenes import shifted_texture
from tests.unit.trackers.selection.test_bundled import ARM_PX, arm_over_a_table


def long_tracks(frames, selected):
    options, no_features = LongTrackOptions(per_frame=60, selected=selected), np.zeros((len(frames), 1, 1, 0), np.int8)
    return chained_tracks(frames, Dis(quality="lean"), no_features, options, 0, 1)


def right_shares(tracks):
    """Of the tracks on the table beside the arm, and of those on the arm, from frame 5 to frame 9."""
    _, here, there = tracks.shown(5, 9)
    apart, in_rows = np.abs(here[:, 0] - ARM_PX[5]), np.abs(here[:, 1] - 130) < 65
    table, arm = (there - here)[in_rows & (apart > 24)], (there - here)[in_rows & (apart < 16)]
    return [np.mean(np.abs(errors).max(1) < 2) for errors in (table, arm - (ARM_PX[9] - ARM_PX[5], 0))]


@pytest.mark.slow
def test_most_of_a_plain_table_rests_and_the_arm_still_moves():
    chained, selected = (long_tracks(arm_over_a_table(), count) for count in (0, 600))
    table, arm = right_shares(selected)
    assert right_shares(chained)[0] < 0.1
    assert table > 0.7  # a quarter of the dragged tracks is not mended
    assert arm > 0.8


def test_tracks_under_a_moving_camera_stay_as_they_are():
    frames = shifted_texture(4, (64, 96))
    np.testing.assert_array_equal(long_tracks(frames, 50).xy, long_tracks(frames, 0).xy)
