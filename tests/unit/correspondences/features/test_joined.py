"""Two kinds of features as one."""

from __future__ import annotations

import numpy as np
import pytest
from scipy.linalg import fractional_matrix_power

from everypoint.correspondences.features.joined import SPREAD, joined


def unit(values: np.ndarray) -> np.ndarray:
    return values / np.linalg.norm(values, axis=-1, keepdims=True)


@pytest.fixture(scope="module")
def made() -> tuple[np.ndarray, np.ndarray]:
    """Features of two networks; those of the second vary in few directions around a common mean."""
    random = np.random.default_rng(0)
    first = unit(random.normal(size=(4, 6, 9, 8)))
    second = unit(random.normal(size=(4, 6, 9, 5)) * [3, 1, 0.3, 0.1, 0.03] + [5, 0, 0, 0, 2])
    return first.astype(np.float16), second.astype(np.float16)


def test_the_likeness_is_the_mean_of_both_after_whitening(made):
    first, second = (features.astype(np.float64) for features in made)
    rows = second.reshape(-1, 5)
    covariance = np.cov(rows.T, bias=True)
    noise = SPREAD * np.trace(covariance) / 5 * np.eye(5)
    white = unit((second - rows.mean(0)) @ fractional_matrix_power(covariance + noise, -0.5))
    found = joined(*made).astype(np.float64)
    for t, other in ((0, 1), (2, 3)):
        both = [(features[t] * features[other]).sum(-1) for features in (unit(first), white)]
        np.testing.assert_allclose((found[t] * found[other]).sum(-1), np.mean(both, 0), atol=5e-3)


def test_cells_of_another_size_cover_the_same_frame(made):
    first, second = made
    fine = joined(first, second.repeat(3, axis=1).repeat(3, axis=2))  # in the middle of each cell nothing changes
    plain = joined(first, second)
    assert fine.shape == plain.shape == (4, 6, 9, 13)
    np.testing.assert_allclose(fine.astype(np.float32), plain, atol=5e-3)


def test_features_that_never_differ_are_no_numbers_out_of_range(made):
    first, second = made
    found = joined(first, np.zeros_like(second) + second[0, 0, 0])
    assert np.isfinite(found).all()
