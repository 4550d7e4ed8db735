"""What stays of a mask after a part of it was removed."""

import numpy as np
import pytest

from everypoint.applications.segmentation.views import logits_of, without_crumbs


@pytest.mark.slow_repeats
@pytest.mark.parametrize(
    ("left", "stays"),
    [
        pytest.param(np.s_[100:200, 200:203], False, id="a rim"),
        pytest.param(np.s_[150:154, 205:209], False, id="a speck beside it"),
        pytest.param(np.s_[150:154, 400:404], True, id="a speck elsewhere"),
        pytest.param(np.s_[130:170, 200:240], True, id="a small object"),
        pytest.param(np.s_[150:156, 200:800], True, id="a rope"),
    ],
)
def test_only_small_thin_neighbours_go_with_it(left, stays):
    before, after = np.zeros((2, 480, 854), bool)
    before[100:200, 100:200] = before[left] = after[left] = True
    np.testing.assert_array_equal(without_crumbs(logits_of(before), logits_of(after)) > 0, after & stays)
