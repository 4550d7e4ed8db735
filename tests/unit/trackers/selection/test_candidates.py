"""The candidates that need no tracker, against motions that are known exactly."""

import cv2
import numpy as np

from everypoint.trackers.selection.candidates import by_neighbours, camera_by_flows, with_camera

SIZE, FRAMES = (120, 160), 5
STEP = np.array([[1.02, 0.03, -2], [-0.02, 0.99, 1.5], [1e-4, 0, 1]])  # from each frame to the next
QUERIES = np.float32([(0, 30, 40), (3, 100, 70)])


def moved(xy, frames):
    return cv2.perspectiveTransform(np.float64(xy)[None], np.linalg.matrix_power(STEP, frames))[0]


class FlowsWithAThing:
    """Those of the camera's ``STEP``, but for a third of the frame that moves by itself."""

    size = SIZE

    def sample(self, i, j, xy):
        return np.float32(np.where(xy[:, :1] < SIZE[1] / 3, 9.0, moved(xy, j - i) - xy))


def test_a_point_at_rest_follows_the_motion_that_most_of_the_frame_shares():
    found = with_camera(QUERIES, camera_by_flows(FlowsWithAThing(), FRAMES))
    for n, (own, *xy) in enumerate(QUERIES):
        for t in range(FRAMES):
            centre, *beside = moved(xy + np.array([(0, 0), (0.01, 0), (0, 0.01)]), t - int(own))
            np.testing.assert_allclose(found.xy[t, n], centre, atol=0.01)
            np.testing.assert_allclose(found.shape[t, n], (beside - centre).T / 0.01, atol=1e-3)


def test_a_point_without_neighbours_keeps_to_its_track():
    xy, track = np.float32([[(1, 2), (np.nan, np.nan)]]), np.float32([[(5, 5), (7, 8)]])
    found = by_neighbours(xy, xy[..., None] * np.eye(2), track)
    assert found.xy.tolist() == [[[1, 2], [7, 8]]]
    assert found.shape[0, 1].tolist() == [[1, 0], [0, 1]]
