"""RAFT's precision and batches follow the device."""

import numpy as np
import pytest
import torch

from everypoint.base.numerics.precision import dtype_for
from everypoint.config.flow import Raft
from everypoint.correspondences.flow.raft.batching import GROUP_BYTES
from everypoint.correspondences.flow.raft.lookup import first_held_level
from tests.fakes.cuda import fake_cuda
from tests.fakes.gpu_machine import gpu_machine
from tests.unit.correspondences.flow.weights import formula_weights

GIB = 2**30


@pytest.fixture(scope="module")
def weights(tmp_path_factory):
    torch.save(formula_weights(False), path := tmp_path_factory.mktemp("raft") / "large.pth")
    return str(path)


def session_of(weights, size, device="cuda", frames=20, **options):
    return Raft(weights=weights, **options).open(device).open(np.broadcast_to(np.uint8(0), (frames, *size, 3)))


@pytest.mark.slow
@pytest.mark.parametrize("size", [(256, 256), (480, 854), (720, 1280), (1080, 1920)])
@pytest.mark.parametrize("free_gib", [11, 139])
def test_a_call_takes_at_most_half_of_the_free_memory_and_holds_all_correlations(weights, size, free_gib):
    with fake_cuda(free_gib * GIB):
        session = session_of(weights, size)
    pairs = session._batch
    assert session.call_bytes(pairs) <= 0.55 * free_gib * GIB
    assert first_held_level(*session._network.lookup, pairs, *session._cells, 4) == 0
    assert pairs > 1 or size == (1080, 1920)


@pytest.mark.slow
def test_the_host_keeps_a_bounded_group_of_flows(weights):
    with fake_cuda(139 * GIB):
        session = session_of(weights, (256, 256), frames=100, gaps="all")
    assert GROUP_BYTES / 2 < session.group_size * 99 * 256 * 256 * 4 <= GROUP_BYTES


@pytest.mark.slow
def test_a_chosen_batch_holds_on_any_device(weights):
    assert session_of(weights, (480, 854), "cpu")._batch == 4
    with fake_cuda():
        assert session_of(weights, (480, 854), batch=3)._batch == 3


@pytest.mark.parametrize("precision", ["half-on-gpu", "auto"])
def test_float16_needs_tensor_cores_and_a_network_that_tolerates_it(precision):
    with gpu_machine():
        assert dtype_for(precision, "cuda", tolerates_half=True) == torch.float16
        assert dtype_for(precision, "cuda") == dtype_for("float32", "cuda", tolerates_half=True) == torch.float32
    with gpu_machine(capability=(6, 1)):
        assert dtype_for(precision, "cuda", tolerates_half=True) == torch.float32
    assert dtype_for("half-on-gpu", "cpu", tolerates_half=True) == torch.float32
