"""Features that are encoded when they are read, against the network itself."""

from __future__ import annotations

import numpy as np
import pytest
import torch

from everypoint.base.networks.raft_encoder import to_network_range
from everypoint.correspondences.flow.raft.frames import EncodedFrames
from everypoint.correspondences.flow.raft.maps import FeatureMaps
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


def maps_of(frames: np.ndarray, network: RaftNetwork) -> FeatureMaps:
    return FeatureMaps((len(frames), *CELLS), network.feature_encoder, lambda t: to_network_range(frames[t]))


def test_features_are_those_of_the_network(frames, network):
    maps = maps_of(frames, network)
    maps.need_frames([1])
    exact = network.encode_features(to_network_range(frames[1])).permute(1, 2, 0)
    np.testing.assert_allclose(maps.values[1], torch.nn.functional.normalize(exact, dim=-1), atol=ROUNDED)
    np.testing.assert_allclose(maps.lengths[1, ..., 0], exact.norm(dim=-1), rtol=1e-5)


def test_only_frames_that_are_read_are_encoded_and_only_once(frames, network):
    read, ready = [], []
    maps = FeatureMaps((3, *CELLS), network.feature_encoder, lambda t: read.append(t) or to_network_range(frames[t]))
    maps.need_frames(np.array([2, 2]))
    maps.need_frames([0, 2], ready.append)
    assert read == [2, 0]
    assert sum(ready) == 2


@pytest.mark.parametrize(("resolution", "cells"), [(None, (60, 107)), (720, (60, 107)), (360, (45, 81))])
def test_a_smaller_resolution_has_fewer_cells(resolution, cells):
    frames = np.zeros((1, 480, 854, 3), np.uint8)
    assert EncodedFrames(frames, "not read", resolution=resolution).cells == cells
