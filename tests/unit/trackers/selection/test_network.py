"""The selection's network: what each position may see, and its file."""

import numpy as np
import torch

from everypoint.trackers.selection import network
from everypoint.trackers.selection.network import Ensemble, SelectionNetwork, load_network, stacked

K, T, N = 4, 9, 5
OWN = torch.tensor([0, 8, 3, 3, 5])


def inputs(count):
    random = torch.Generator().manual_seed(0)
    return torch.randn(K, T, N, count, generator=random), 3 * torch.randn(K, T, N, 2, generator=random)


def test_the_mean_since_the_query_equals_a_loop():
    values, away = inputs(2)[0], (torch.arange(T)[:, None] - OWN)[..., None].float()
    found = network._mean_since_query(values, away)
    for n, own in enumerate(OWN.tolist()):
        for t in set(range(T)) - {own}:
            frames = slice(own + 1, t + 1) if t > own else slice(t, own)
            torch.testing.assert_close(found[:, t, n], values[:, frames, n].mean(1))


def test_ratings_depend_neither_on_other_points_nor_on_the_order_of_candidates_or_time():
    rate = load_network(network.WEIGHTS)
    cues, xy = inputs(len(rate.names))
    expected, order = rate(cues, xy, OWN), [2, 0, 3, 1]
    alone = rate(cues[order, :, 2:3].flip(1), xy[order, :, 2:3].flip(1), T - 1 - OWN[2:3])
    torch.testing.assert_close(alone.within.flip(1), expected.within[order, :, 2:3], atol=1e-4, rtol=0)
    torch.testing.assert_close(alone.visible.flip(0), expected.visible[:, 2:3], atol=1e-4, rtol=0)


def test_a_saved_network_rates_alike_and_loading_it_draws_no_random_number(tmp_path):
    saved = Ensemble([SelectionNetwork(["a", "b"]) for _ in range(3)])
    saved.save(tmp_path / "weights.safetensors")
    state = torch.get_rng_state()
    loaded = load_network(tmp_path / "weights.safetensors")
    assert torch.equal(torch.get_rng_state(), state)
    assert loaded.names == ["a", "b"]
    torch.testing.assert_close(loaded(*inputs(2), OWN), saved(*inputs(2), OWN))


def test_the_weights_of_the_package_are_small():
    assert network.WEIGHTS.stat().st_size < 2e6


def test_cues_are_stacked_by_name_and_missing_ones_are_zero():
    found = stacked({"b": np.full((2, 1, 1), 5.0), "unused": np.ones((3, 1)), "a": np.arange(4.0)}, ["a", "lost", "b"])
    assert found.shape == (2, 3, 4, 3)
    assert found[1, 2, 3].tolist() == [3, 0, 5]
