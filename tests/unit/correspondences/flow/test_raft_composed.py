"""Flows that start from the sum of two shorter ones, by DIS and by RAFT."""

from __future__ import annotations

import cv2
import numpy as np
import pytest
import torch

from everypoint.base.networks.raft_encoder import to_network_range
from everypoint.config.flow import Dis
from everypoint.correspondences.flow.coarse import added, pack
from everypoint.correspondences.flow.dis import DisBackend, DisSession
from everypoint.correspondences.flow.live import LiveFlows
from everypoint.correspondences.flow.pairs import plan_pairs
from everypoint.correspondences.flow.raft.composed import ComposedRaft
from everypoint.correspondences.flow.raft.frames import EncodedFrames
from tests.unit.correspondences.flow.scenes import shifted_texture
from tests.unit.correspondences.flow.weights import code_of, random_network

SIDE = 128


def encoded_by(frames: np.ndarray, network) -> EncodedFrames:
    made = EncodedFrames(frames, "not read")
    made.__dict__["network"] = network
    return made


def uniform(flow: tuple[float, float], size: tuple[int, int]) -> np.ndarray:
    return np.full((*size, 2), flow, np.float32)


def test_the_sum_of_two_flows_follows_one_and_then_the_other():
    """The first flow moves by 4 px; the second grows by a tenth of a pixel per pixel to the right."""
    first, second = uniform((4, 0), (20, 40)), uniform((0, 0), (20, 40))
    second[..., 0] = 0.1 * np.arange(40)
    found = added(pack(first), pack(second), (20, 40), (20, 40))
    expected = 4 + 0.1 * np.minimum(np.arange(40) + 4, 39)  # the edge of the second is extended
    np.testing.assert_allclose(found[..., 0], np.tile(expected, (20, 1)), atol=2e-3)


def test_a_sum_is_in_pixels_of_its_grid():
    first, second = (pack(uniform((8, -4), size)) for size in ((64, 96), (32, 48)))
    np.testing.assert_allclose(added(first, second, (8, 12), (64, 96)), uniform((2, -1), (8, 12)), atol=1e-3)


def test_flows_that_start_from_nothing_are_not_touched_by_those_that_do_not():
    """OpenCV's search keeps the start of an earlier call."""
    frames = shifted_texture(9, (64, 96))
    options = Dis(composed=4)
    cv2.setNumThreads(1)
    session = DisSession(frames, options)
    before = session.coarse(0, 8).steps
    session.coarse(0, 4)
    assert np.array_equal(session.coarse(0, 8).steps, before)
    assert np.array_equal(before, DisSession(frames, Dis()).coarse(0, 8).steps)


@pytest.mark.slow
def test_a_composed_flow_follows_what_a_search_from_nothing_loses():
    """A texture that repeats after 24 px moves by 6 px per frame: over 4 frames it seems to stand still."""
    tile = np.random.default_rng(0).integers(0, 256, (24, 24), np.uint8)
    wide = cv2.GaussianBlur(np.tile(tile, (5, 9)), (0, 0), 1.5)
    wide[30:90] = wide[30:90] // 2 + np.random.default_rng(1).integers(0, 3, (60, 216), np.uint8)
    frames = np.stack([np.repeat(wide[:, 24 - 6 * t : 168 - 6 * t, None], 3, axis=2) for t in range(5)])
    found = {n: DisBackend(Dis(composed=n)).open(frames).flows(0, [4])[0] for n in (0, 4)}
    middle = {n: np.median(flow[40:80, 40:80, 0]) for n, flow in found.items()}
    assert abs(middle[4] - 24) < 1
    assert abs(middle[0] - 24) > 10


@pytest.mark.slow
@pytest.mark.parametrize("threads", [1, 2, 3])
def test_prepared_flows_are_those_that_are_computed_when_they_are_read(threads):
    options = Dis(composed=4, gaps=(1, 2, 4))
    frames = shifted_texture(7, (64, 96))
    plan = plan_pairs(7, options.gaps)
    one, other = (LiveFlows(frames, options, plan) for _ in range(2))
    one.prepare(threads)
    pairs = [(i, j) for i, targets in plan.items() for j in targets]
    assert one.computed == len(pairs)
    assert all(np.array_equal(one.field(*pair), other.field(*pair)) for pair in pairs)
    assert one.computed == len(pairs)


@pytest.mark.slow
def test_raft_starts_from_the_sum():
    frames = np.random.default_rng(0).integers(0, 256, (3, SIDE, SIDE, 3), np.uint8)
    network, _ = random_network(small=False)
    parts = [pack(uniform(flow, (SIDE // 2, SIDE // 2))) for flow in ((5, 1), (3, -5))]
    found = ComposedRaft(encoded_by(frames, network), 2).flow((0, 2), *parts)

    codes = [code_of(network, to_network_range(frame)) for frame in frames]
    start = torch.tensor([1.0, -0.5])[None, :, None, None].expand(1, 2, 16, 16)
    _, flow = network.pair_flows([codes[0]], [codes[2]], 2, start)
    expected = torch.nn.functional.avg_pool2d(flow, 2)[0].permute(1, 2, 0).numpy()
    assert np.abs(found.steps * found.unit - expected).max() < 0.05  # features and contexts in half precision


@pytest.mark.slow
def test_the_network_computes_composed_flows_alone():
    frames = shifted_texture(6, (SIDE, SIDE))
    asked = []

    class Network:
        grid = 64, 64

        def flow(self, pair, first, second):
            asked.append(pair)
            return pack(added(first, second, (64, 64), (SIDE, SIDE)) * 2)

    options = Dis(composed=4, gaps=(1, 2, 4, 5))
    plan = plan_pairs(6, options.gaps)
    live = LiveFlows(frames, options, plan, megabytes=0.01, network=Network())
    live.prepare(2)
    for _ in range(2):
        for i, targets in plan.items():
            for j in targets:
                live.sample(i, j, np.zeros((1, 2)))
    assert sorted(asked) == sorted((i, j) for i, targets in plan.items() for j in targets if abs(i - j) in (2, 4))
