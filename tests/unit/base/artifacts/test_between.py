"""A range of tracks keeps its positions, and its frames' numbers and times in the source."""

import numpy as np
import pandas as pd
import pytest

from everypoint.base.artifacts.stored_tracks import Tracks, save_tracks_csv
from everypoint.errors import InputError

UNEVEN = {"times": [0, 0.1, 0.25, 0.3, 0.7, 0.8, 0.95, 1.0], "start_time": 4.0}


def tracks_with(**meta):
    xy = np.random.default_rng(0).uniform(0, 40, (8, 2, 2)).astype(np.float32)
    visible = np.ones((8, 2), bool)
    visible[2, 0] = False
    queries = np.float32([[0, *xy[0, 0]], [4, *xy[4, 1]]])
    return Tracks(xy, visible, np.ones((8, 2), np.float32), queries, np.array(["a", "b"]), (48, 64), 10.0, meta)


@pytest.mark.parametrize("times", [{}, UNEVEN])
def test_a_range_has_the_rows_of_the_whole_table(tmp_path, times):
    tracks = tracks_with(start=30, stride=3, cuts=[2, 4, 6], **times)
    save_tracks_csv(tmp_path / "whole.csv", tracks)
    save_tracks_csv(tmp_path / "part.csv", tracks.between(2, 5))
    whole, part = (pd.read_csv(tmp_path / name) for name in ("whole.csv", "part.csv"))
    expected = whole[whole.t.between(2, 5)].reset_index(drop=True)
    pd.testing.assert_frame_equal(part.drop(columns=["t", "time_s"]), expected.drop(columns=["t", "time_s"]))
    assert (part.t[0], part.time_s[0]) == (0, 0)
    assert tracks.between(2, 5).meta["cuts"] == [2]


def test_a_query_outside_the_range_becomes_the_nearest_visible_position():
    tracks = tracks_with()
    np.testing.assert_array_equal(tracks.between(2, 5).queries, [[1, *tracks.xy[3, 0]], [2, *tracks.xy[4, 1]]])


@pytest.mark.parametrize(("first", "last"), [(-1, 3), (4, 3), (0, 8)])
def test_frames_that_the_tracks_lack_are_refused(first, last):
    with pytest.raises(InputError, match="its 8 frames in use are 0 to 7|the earlier frame first"):
        tracks_with().between(first, last)
