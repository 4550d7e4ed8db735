"""The host works beside a GPU. Events prove that; their timeouts only end a hang."""

import threading

import numpy as np
import pytest
import torch

from everypoint.base.numerics.overlap import one_ahead, through_device
from everypoint.base.numerics.reproducible import threads
from everypoint.base.numerics.transfers import upload
from tests.fakes.cuda import fake_cuda


@pytest.mark.parametrize("device", ["cpu", "cuda"])
@pytest.mark.parametrize("count", [0, 1, 11])
def test_results_keep_their_order_and_cost_one_wait_each(device, count):
    with fake_cuda() as waits, threads(1):
        found = through_device(lambda k: np.full(2, k), lambda x: upload(x, device) * 3, range(count), device)
        assert [result.tolist() for result in found] == [[3 * k] * 2 for k in range(count)]
        assert waits.total() == (count if device == "cuda" else 0)


def test_a_gpu_has_the_next_item_while_the_host_prepares_and_uses_others():
    prepared, queued = [threading.Event() for _ in range(3)], []

    def compute(k):
        assert prepared[min(k + 1, 2)].wait(60)
        queued.append(k)
        return torch.zeros(1, device="cuda")

    with fake_cuda(), threads(1):
        found = through_device(lambda k: prepared[k].set() or k, compute, range(3), "cuda")
        assert [len(queued) for _ in found] == [2, 3, 3]


def test_the_next_item_is_asked_for_before_one_is_used():
    asked: list[int] = []
    used = [(item, len(asked)) for item in one_ahead(asked.append(k) or k for k in range(4))]
    assert used == [(0, 2), (1, 3), (2, 4), (3, 4)]
    assert list(one_ahead([])) == []
