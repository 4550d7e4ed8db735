"""Outlines of a plain plate whose motion is known exactly."""

from types import SimpleNamespace

import cv2
import numpy as np
import pytest

from everypoint.geometry import length
from everypoint.trackers.alignment.patches import warps
from everypoint.trackers.selection.outline import Outlines, follow_outlines

FRAMES, SIDES = 13, (240, 200)
MOTION = np.array(
    [cv2.getRotationMatrix2D((90, 90), t, 1 + t / 100) + np.outer((2, 1), (0, 0, t)) for t in range(FRAMES)]
)
TRUTH = np.float32([(90, 90, 1), (70, 80, 1), (110, 100, 1)] @ MOTION.swapaxes(1, 2))  # [T, N, 2]
QUERIES = np.float32([(t, *TRUTH[t, n]) for n, t in enumerate((0, 6, 12))])
NO_MOTION = SimpleNamespace(sample=lambda i, j, xy: np.zeros_like(xy))  # what flows see of a plain surface


def by_outline(images, flows, queries):
    return follow_outlines(Outlines.around(images, queries), images, flows, queries[:, 0], warps(queries[:, 1:]))


def plate(noise=2.0):
    """A red plate that turns, grows and moves in front of a wall whose colour changes."""
    frames = []
    for t, motion in enumerate(MOTION):
        image = np.full((*SIDES[::-1], 3), (90, 130, 100 + 4 * t), np.uint8)
        image[65:116, 50:131] = 190, 40, 40
        frames.append(cv2.warpAffine(image, motion, SIDES, borderMode=cv2.BORDER_REPLICATE))
    return np.random.default_rng(0).normal(frames, noise).clip(0, 255).astype(np.uint8)


@pytest.mark.slow
def test_the_edges_lie_on_the_rim_and_their_normals_point_outwards():
    outlines = Outlines.around(plate(), QUERIES[:1])
    edges, normals = (of[0] for of in outlines.edges_at(outlines.poses(QUERIES[:1, 1:], np.eye(2))))
    beyond = np.abs(edges - 90) - (40.5, 25.5)
    assert np.abs(beyond.max(1)).max() < 1.5  # a ray has a sample every 2 px
    expected = np.eye(2)[beyond.argmax(1)] * np.sign(edges - 90)
    assert np.vecdot(normals, expected).min() > 0.9


@pytest.mark.slow
def test_points_follow_the_plate_in_both_directions_although_the_flows_miss_it():
    found = by_outline(plate(), NO_MOTION, QUERIES)
    assert length(found.xy - TRUTH).max() < 1  # of 27 px
    np.testing.assert_allclose(found.shape[:, 0], MOTION[..., :2], atol=0.05)


@pytest.mark.slow
def test_flows_carry_an_outline_beyond_the_reach_of_its_search():
    frames, truth = plate()[::12], TRUTH[::12, :1]
    flows = SimpleNamespace(sample=lambda i, j, xy: np.float32(xy @ MOTION[12, :, :2].T + MOTION[12, :, 2] - xy + 2))
    found, lost = (by_outline(frames, of, QUERIES[:1]) for of in (flows, NO_MOTION))
    assert length(found.xy - truth).max() < 1
    assert length(lost.xy - truth).max() > 10
    assert lost.cues["found"][1, 0] < 0 < found.cues["found"][1, 0]


@pytest.mark.slow
def test_a_resting_occluder_does_not_hold_the_plate_back():
    frames = plate()
    frames[:, 95:, 112:124] = 20
    assert length(by_outline(frames, NO_MOTION, QUERIES[:1]).xy - TRUTH[:, :1]).max() < 2


@pytest.mark.slow
def test_edges_tell_rest_from_the_true_place_where_the_colour_at_the_point_cannot():
    frames = plate()
    outlines = Outlines.around(frames, QUERIES[:1])
    poses = outlines.poses(TRUTH[[8, 0], :1], MOTION[[8, 0], None, :, :2])
    true, resting = outlines.compare(frames[8], poses)["same edge"][:, 0]
    assert true > 0.8
    assert resting < 0.3


@pytest.mark.slow
def test_a_point_alone_gets_the_same_track():
    together, alone = (by_outline(plate(), NO_MOTION, queries) for queries in (QUERIES, QUERIES[1:2]))
    np.testing.assert_allclose(alone.xy, together.xy[:, 1:2], atol=1e-4)


@pytest.mark.parametrize("flow", [0.0, np.nan])
def test_a_point_without_any_edge_stays(flow):
    flows = SimpleNamespace(sample=lambda i, j, xy: np.full_like(xy, flow))
    found = by_outline(np.zeros((3, 8, 8, 3), np.uint8), flows, np.float32([(1, -0.5, 7.5)]))
    assert (found.xy == (-0.5, 7.5)).all()
