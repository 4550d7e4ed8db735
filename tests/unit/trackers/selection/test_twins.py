"""The cues against a change of identity."""

import numpy as np

from everypoint.trackers.selection.twins import highest_so_far, on_resting_twin, twin_cues


def test_the_highest_value_so_far_counts_outwards_from_the_query():
    values = np.array([[1], [4], [9], [2], [np.nan], [3]])
    assert highest_so_far(values, np.float32([[2, 0, 0]])).ravel().tolist() == [4, 4, 0, 2, 2, 3]


def test_each_cue_tells_a_moving_square_from_its_resting_twin():
    frames, xy = np.zeros((9, 40, 100, 3), np.uint8), np.zeros((2, 9, 1, 2), np.float32)
    for t, frame in enumerate(frames):
        frame[6:15, 6 + 8 * t : 15 + 8 * t] = frame[26:35, 46:55] = 200
        xy[:, t] = 10 + 8 * t, 10
    xy[1, 5:] = 50, 30
    cues = twin_cues(frames, xy, np.float32([[0, 10, 10]]), 1)
    for name, (own, twin) in cues.items():
        np.testing.assert_array_equal(own[:4], twin[:4])
        assert ((twin - own if "jolt" in name else own - twin)[5:] > 3).all(), name


def test_a_single_key_frame_has_no_twin():
    queries = np.float32([[0, 10, 10]])
    assert on_resting_twin(np.zeros((1, 20, 20, 3), np.uint8), queries[None, :, 1:], queries, 12).tolist() == [[False]]
