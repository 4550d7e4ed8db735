"""Features that are encoded when they are read, against the network itself."""

from __future__ import annotations

import numpy as np
import pytest

from everypoint.base.networks.raft_encoder import to_network_range
from everypoint.correspondences.flow.raft.frames import EncodedFrames
from everypoint.correspondences.flow.raft.network import RaftNetwork
from tests.unit.correspondences.flow.weights import random_network

CELLS = (20, 36)  # of frames of 160 x 288 pixels
ROUNDED = 2e-3  # of unit features in half precision


@pytest.fixture(scope="module")
def network() -> RaftNetwork:
    return random_network(small=True)[0]


@pytest.fixture(scope="module")
def frames() -> np.ndarray:
    return np.random.default_rng(0).integers(0, 256, (3, 8 * CELLS[0], 8 * CELLS[1], 3), np.uint8)


@pytest.mark.slow
def test_features_are_those_of_the_network_and_are_encoded_once_when_they_are_read(frames, network):
    encoded, calls = EncodedFrames(frames, "not read"), []
    encoded.network = network
    exact = network.encode_features(to_network_range(frames[1]))
    with network.feature_encoder.register_forward_hook(lambda *_: calls.append(1)):
        for _ in range(2):
            assert ((encoded.code(1, source=False).features - exact).abs() < ROUNDED * exact.norm(dim=0)).all()
    assert len(calls) == 1


@pytest.mark.parametrize(("resolution", "cells"), [(None, (60, 107)), (720, (60, 107)), (360, (45, 81))])
def test_a_smaller_resolution_has_fewer_cells(resolution, cells):
    frames = np.zeros((1, 480, 854, 3), np.uint8)
    assert EncodedFrames(frames, "not read", resolution=resolution).cells == cells
