"""Matches of single points against the same network on whole frames."""

from __future__ import annotations

import numpy as np
import pytest
import torch

from everypoint.base.networks.raft_encoder import to_network_range
from everypoint.config.tracking.walk import PointOptions
from everypoint.correspondences.flow.raft import frames as raft_frames
from everypoint.correspondences.flow.raft import points as raft_points
from everypoint.correspondences.flow.raft.frames import EncodedFrames
from everypoint.correspondences.flow.raft.network import RaftNetwork
from everypoint.correspondences.flow.raft.points import PointMatcher
from tests.unit.correspondences.flow.weights import code_of, random_network

SIDE = 128  # px: 16 x 16 cells, all of which the network sees at once with 16 cells around a point
ROUNDED = 0.05  # px that features and contexts in half precision are worth


@pytest.fixture(scope="module")
def frames() -> np.ndarray:
    return np.random.default_rng(0).integers(0, 256, (3, SIDE, SIDE, 3), np.uint8)


def matcher(frames: np.ndarray, network: RaftNetwork, cells: int = 16) -> PointMatcher:
    return PointMatcher(encoded_by(frames, network), PointOptions(weights="not read", cells=cells, iterations=3))


def encoded_by(frames: np.ndarray, network: RaftNetwork) -> EncodedFrames:
    made = EncodedFrames(frames, "not read")
    made.__dict__["network"] = network
    return made


@pytest.mark.parametrize("small", [False, True])
@pytest.mark.slow
def test_a_region_as_large_as_the_frame_gives_the_flow_of_whole_frames(frames, small):
    network, _ = random_network(small=small)
    xy = np.array([[60.0, 60.0], [3.0, 90.0], [126.5, 64.2]], np.float32)
    moved = np.array([8.0, -4.0], np.float32)
    found = matcher(frames, network).match(np.zeros(3, int), np.array([1, 2, 1]), xy, xy + moved)

    codes = [code_of(network, to_network_range(frame)) for frame in frames]
    start = torch.tensor(moved / 8)[None, :, None, None].expand(1, 2, 16, 16)
    for point, target, there in zip(xy, (1, 2, 1), found, strict=True):
        _, flow = network.pair_flows([codes[0]], [codes[target]], 3, flow_init=start)
        place = torch.from_numpy((2 * point + 1) / SIDE - 1)[None, None, None]
        expected = torch.nn.functional.grid_sample(flow, place, align_corners=False, padding_mode="border")
        assert np.abs(there - point - expected[0, :, 0, 0].numpy()).max() < ROUNDED
    assert np.abs(found - xy - moved).max() > 10 * ROUNDED  # the network does move the points


@pytest.mark.slow
def test_the_result_depends_on_the_point_alone(frames, monkeypatch):
    network, _ = random_network(small=True)
    rng = np.random.default_rng(1)
    xy = rng.uniform(0, SIDE - 1, (9, 2)).astype(np.float32)
    i, j = rng.integers(0, 3, (2, 9))
    together = matcher(frames, network, cells=6).match(i, j, xy, xy + 3)
    monkeypatch.setattr(raft_points, "POINTS_AT_ONCE", 2)
    monkeypatch.setattr(raft_frames, "CONTEXTS_HELD", 1)
    monkeypatch.setattr(raft_frames, "PYRAMIDS_HELD", 1)
    alone = matcher(frames, network, cells=6).match(i, j, xy, xy + 3)
    np.testing.assert_allclose(alone, together, atol=1e-3)


@pytest.mark.slow
def test_the_context_of_a_region_is_that_of_the_whole_frame():
    frames = np.random.default_rng(2).integers(0, 256, (1, 160, 256, 3), np.uint8)  # 20 x 32 cells
    network, _ = random_network(small=False)
    around, whole = encoded_by(frames, network), encoded_by(frames, network).context(0)
    for x, y in ((0, 0), (12, 7), (24, 12), (9, 3)):
        expected = whole[y : y + 8, x : x + 8].float()
        assert (around.context_around(0, x, y, 8).float() - expected).abs().max() < 2e-3 * whole.abs().max()


def test_no_points(frames):
    network, _ = random_network(small=True)
    nothing, nowhere = np.zeros(0, int), np.zeros((0, 2))
    made = matcher(frames, network)
    assert made.match(nothing, nothing, nowhere, nowhere).shape == (0, 2)


def test_features_are_unit_vectors_that_tile_a_frame_of_any_size():
    frames = np.random.default_rng(0).integers(0, 256, (2, 130, 150, 3), np.uint8)
    network, _ = random_network(small=True)
    features = encoded_by(frames, network).features
    assert features.shape == (2, 17, 19, network.feature_size)
    np.testing.assert_allclose(np.linalg.norm(features.astype(np.float32), axis=-1), 1, atol=1e-2)


@pytest.mark.parametrize(
    ("resolution", "cells"), [(None, (60, 107)), (480, (60, 107)), (720, (60, 107)), (360, (45, 81))]
)
def test_a_smaller_resolution_has_fewer_cells(resolution, cells):
    frames = np.zeros((1, 480, 854, 3), np.uint8)
    assert EncodedFrames(frames, "not read", resolution=resolution).cells == cells


def test_points_are_in_pixels_of_the_frame_at_any_resolution():
    """An untrained network hardly moves the start; the same start in the frame is another one in its cells."""
    frames = np.random.default_rng(0).integers(0, 256, (2, 256, 256, 3), np.uint8)
    network, _ = random_network(small=True)
    xy, moved = np.array([[100.0, 120.0]], np.float32), np.float32([40, -24])
    one, other = EncodedFrames(frames, "not read"), EncodedFrames(frames, "not read", resolution=128)
    for made in (one, other):
        made.__dict__["network"] = network
        options = PointOptions(weights="not read", cells=8, iterations=1)
        there = PointMatcher(made, options).match(np.array([0]), np.array([1]), xy, xy + moved)
        assert np.abs(there - xy - moved).max() < 12
