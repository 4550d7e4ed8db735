"""A training step and the three tests of PIPs++ against what the authors' own code has computed.

The numbers come from ``train.py`` and the three ``test_on_*.py`` of aharley/pips2, with their own loaders, on the
inputs of ``authors_cases``. Two of these scripts round the resized frames to 8 bits. That was switched off, because it
moves the scores of synthetic weights by 2 %.
"""

import pytest

from tests.unit.trackers.trained.pips.authors_cases import our_scores, our_step, write_test_set

pytestmark = pytest.mark.slow

SCORES = {  # d_avg, survival and median error
    "tapvid": (5.0, 32.5, 28.355),
    "odyssey": (11.667, 39.583, 28.277),
    "crohd": (12.727, 45.0, 16.016),
}


def test_a_training_step():
    loss, *norms = our_step()
    assert loss == pytest.approx(1.959576, rel=1e-4)
    assert norms == pytest.approx([3.30685, 0.0324318, 3.75032, 0.0767544], rel=5e-3)  # float32; 4e-4 were measured


@pytest.mark.parametrize("name", SCORES)
def test_the_scores_of_a_test_set(name, tmp_path):
    write_test_set(name, tmp_path)
    *shares, median = our_scores(name, tmp_path)
    assert shares == pytest.approx(SCORES[name][:2], abs=0.7)  # one position may pass a threshold on another processor
    assert median == pytest.approx(SCORES[name][2], rel=2e-3)
