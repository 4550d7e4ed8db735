"""How often the host waits for a GPU in RAFT. While it waits it queues no work, so the GPU runs idle afterwards."""

from unittest import mock

import numpy as np
import pytest
import torch

from everypoint.config.flow import Raft
from everypoint.geometry import sample_resized
from tests.fakes.cuda import fake_cuda
from tests.unit.correspondences.flow.scenes import shifted_texture
from tests.unit.correspondences.flow.weights import formula_weights

FRAMES = shifted_texture(2, (128, 128), (1, 0))


@pytest.fixture(scope="module")
def weights(tmp_path_factory):
    torch.save(formula_weights(True), path := tmp_path_factory.mktemp("raft") / "small.pth")
    return str(path)


def test_the_mock_counts_waits():
    with fake_cuda() as waits:
        values, host = torch.ones(3, device="cuda"), torch.ones(3)
        host.to("cuda", non_blocking=True)[values[1:].long()].sum()
        assert not waits
        for work in (
            *(values.cpu, values.tolist, values.nonzero, values[0].item, lambda: bool(values[0])),
            *(host.cuda, lambda: values.new_tensor([1, 2]), lambda: host.copy_(values)),
            *(lambda: values[values > 0], lambda: values[np.array([0])], lambda: values[[0, 1]]),
        ):
            work()
            assert waits.total() == 1
            waits.clear()


@pytest.mark.parametrize("lookup", ["volume", "sampled"])
@pytest.mark.slow
def test_a_call_waits_only_for_its_result(weights, lookup):
    with fake_cuda() as waits:
        session = Raft(weights=weights, iterations=2, converged_px=8, lookup=lookup).open("cuda").open(FRAMES)
        waits.clear()
        dict(session.group_flows({0: [1]}))
        assert waits.total() == 1, waits


@pytest.mark.slow
def test_the_next_group_is_queued_before_the_last_flows_of_one_are_read(weights):
    with fake_cuda():
        session = Raft(weights=weights, iterations=1, batch=1).open("cuda").open(FRAMES)
        with mock.patch.object(session._network, "pair_flows", wraps=session._network.pair_flows) as network:
            assert [network.call_count for _ in session.group_flows({0: [1], 1: [0]})] == [2, 2]


def test_sampling_a_map_never_waits():
    with fake_cuda() as waits:
        sample_resized(torch.ones(1, 4, 4, device="cuda"), torch.ones(3, 2, device="cuda"), (8, 8))
        assert not waits
