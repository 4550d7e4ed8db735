"""Direct matches: from flows that are known exactly, and from the real RAFT."""

import numpy as np
import pytest
import torch

from everypoint.config.tracking.direct import DirectOptions
from everypoint.correspondences.flow.raft.direct import AnchorFlows, DirectRaft
from everypoint.geometry import cell_centres
from everypoint.trackers.selection.direct import DirectMatches
from everypoint.trackers.selection.network import WEIGHTS, load_network
from tests.fakes.cuda import fake_cuda
from tests.shared import cached
from tests.unit.correspondences.flow.scenes import shifted_texture
from tests.unit.correspondences.flow.weights import formula_weights

FRAMES, SIZE = 12, (120, 200)
QUERIES = np.float32([(0, 60, 50), (3, 100, 70), (11, 120, 40)])
SHAPES = np.eye(2) + np.arange(FRAMES)[:, None, None] * np.array([[0.01, 0.02], [-0.005, 0]])


def moved(xy, first, second):
    """Points of one frame in another, in a scene that shears and slides."""
    return (xy - [2 * first, 0]) @ np.linalg.inv(SHAPES[first]).T @ SHAPES[second].T + [2 * second, 0]


TRUTH = np.array([[moved(query[1:], int(query[0]), t) for query in QUERIES] for t in range(FRAMES)])
VISIBLE = np.ones(TRUTH.shape[:2], bool)


@pytest.fixture
def exact():
    """The matches from exact flows, and the anchors whose flows were computed."""
    nodes, computed = cell_centres((30, 50), SIZE).numpy(), []

    def flows_from(anchor):
        computed.append(anchor)
        flow = np.float32([moved(nodes, anchor, t) - nodes for t in range(FRAMES)]).transpose(0, 3, 1, 2)
        return AnchorFlows(flow, *np.ones((3, FRAMES, 1, 4, 6), np.float32))

    return DirectMatches([0, 8], lambda anchors: list(map(flows_from, anchors)), SIZE), computed


def test_queries_of_any_frame_are_matched_although_their_tracks_have_drifted(exact):
    found = exact[0].candidate(QUERIES, TRUTH + 5, VISIBLE)
    np.testing.assert_allclose(found.xy, TRUTH, atol=0.01)
    np.testing.assert_allclose(found.shape, SHAPES[:, None] @ np.linalg.inv(SHAPES[[0, 3, 11]]), atol=1e-3)


def test_an_anchor_is_computed_once_and_only_if_it_is_the_nearest_that_shows_a_point(exact):
    (matches, computed), visible = exact, VISIBLE.copy()
    visible[8, 2] = False
    matches.candidate(QUERIES, TRUTH, visible)
    assert computed == [0]
    matches.candidate(QUERIES, TRUTH, VISIBLE)
    assert computed == [0, 8]


def test_a_point_that_no_anchor_shows_keeps_its_track(exact):
    visible = VISIBLE.copy()
    visible[[0, 8], 1] = False
    found = exact[0].candidate(QUERIES, TRUTH + 5, visible)
    np.testing.assert_allclose(found.xy[:, 1], TRUTH[:, 1] + 5, atol=1e-4)
    assert found.cues["known"].all(0).tolist() == [True, False, True]


def test_the_weights_know_exactly_the_cues_of_direct_matches(exact):
    further = ["direct", *(f"direct: {name}" for name in exact[0].candidate(QUERIES, TRUTH, VISIBLE).cues)]
    assert [name for name in load_network(WEIGHTS).names if name.startswith("direct")] == sorted(further)


@pytest.mark.slow
def test_raft_removes_the_drift_of_adjacent_flows_in_both_directions():
    """The network sees shrunk frames, whose cells are not square."""
    options, shift = DirectOptions(weights=str(cached("raft-sintel")), cells=400), np.array([9, -4])
    frames = shifted_texture(6, (190, 300), shift)

    def drifting(i, j, xy):
        return np.float32((j - i) * (shift + 2) + 0 * xy)

    (flows,) = DirectRaft(frames, drifting, options, "cpu").flows_from([2])
    np.testing.assert_allclose(np.median(flows.flow, (2, 3)), np.outer(np.arange(6) - 2, shift), atol=0.5)
    assert np.median(flows.misfit[5]) < 0.3 * np.median(flows.misfit[5, ..., -1])  # that column has left the frame


@pytest.mark.slow
def test_a_gpu_gets_the_same_flows_in_batches_with_one_wait_each(tmp_path):
    torch.save(formula_weights(small=True), tmp_path / "raft.pth")
    options = DirectOptions(weights=str(tmp_path / "raft.pth"), iterations=1)
    given = shifted_texture(4, (64, 96)), lambda i, j, xy: (j - i) * np.ones_like(xy), options
    with fake_cuda() as waits:
        together = DirectRaft(*given, "cuda").flows_from([1, 2])
    assert waits.total() == 2  # four pairs of neighbours, then two more
    for anchor, found in zip((1, 2), together, strict=True):
        (alone,) = DirectRaft(*given, "cpu").flows_from([anchor])
        for values, expected in zip(found, alone):
            np.testing.assert_allclose(values, expected, atol=0.05)
        np.testing.assert_allclose(found.cosine, alone.cosine, atol=1e-4)  # torch blurs as OpenCV does
