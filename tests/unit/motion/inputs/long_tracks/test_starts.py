"""The sample of the places where long tracks start."""

import numpy as np
import pytest

from everypoint.motion.inputs.long_tracks.starts import systematic_sample

OFFSETS = (np.arange(200) + 0.5) / 200


def shares_chosen(weights, count):
    """How often each item is chosen over evenly spread offsets."""
    chosen = np.concatenate([systematic_sample(weights, count, offset) for offset in OFFSETS])
    return np.bincount(chosen, minlength=len(weights)) / len(OFFSETS)


@pytest.mark.parametrize("seed", range(5))
def test_every_run_of_items_gets_its_expected_number(seed):
    random = np.random.default_rng(seed)
    weights = random.uniform(1, 3, 500)
    is_chosen = np.isin(range(500), systematic_sample(weights, 60, random.random()))
    surplus = np.cumsum(is_chosen - 60 * weights / weights.sum())
    assert np.ptp(surplus) < 1


def test_a_heavy_item_is_chosen_once_and_the_others_share_the_rest():
    shares = shares_chosen(np.array([1.0, 1000, 2, 30, 1]), 3)
    np.testing.assert_allclose(shares, [0.25, 1, 0.5, 1, 0.25], atol=1 / len(OFFSETS))


@pytest.mark.parametrize("count", [1, 17, 39, 40])
def test_the_items_differ_however_uneven_their_weights_are(count):
    weights = np.random.default_rng(0).lognormal(0, 5, 40)
    assert {len(set(systematic_sample(weights, count, offset))) for offset in OFFSETS} == {count}
