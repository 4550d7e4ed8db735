"""The count maps in the sampler, for tables that are even samples."""

import numpy as np
import pytest
import torch

from everypoint.config.matches import MatchOptions
from everypoint.config.models import RayDraws
from everypoint.config.presets import load_preset
from everypoint.correspondences.filter.table import build_matches
from everypoint.correspondences.filter.video import MatchVideo
from everypoint.motion.omnimotion.count_maps import estimated_counts
from everypoint.motion.omnimotion.sampler import RaySampler
from everypoint.motion.training.setup import Setup
from tests.unit.correspondences.filter.worlds import MemoryStore, constant

SIZE, RIGHT = (25, 32), 16
PREFERRED = 2**-0.5 / (2**-0.5 + 4**-0.5)  # the right half's share by the weights 1 / sqrt(count + 1)


def table_of(per_pair, count_maps="until-mining"):
    """The left half of frame 0 has matches in three frames, and its right half in frame 1 alone."""
    still, leaving = constant(SIZE, (0, 0)), constant(SIZE, (0, 0))
    leaving[:, RIGHT:] = (0, 50)
    flows = {(0, 1): still, (0, 2): leaving, (0, 3): leaving} | {(j, 0): still for j in (1, 2, 3)}
    options = MatchOptions(per_pair=per_pair, count_maps=count_maps)
    return build_matches(MatchVideo(MemoryStore(flows), None, options), 0)[0]


@pytest.mark.parametrize(("per_pair", "tolerance"), [(10_000, 0.0), (200, 0.2)])
def test_counts_are_exact_in_a_complete_table_and_close_in_a_sample(per_pair, tolerance):
    """The estimate of one row in the sample spreads by about 1, and each half has at least 100 rows."""
    matches = table_of(per_pair)
    of_first = matches.pairs[matches.rows_pair, 0] == 0
    counts, is_right = estimated_counts(matches)[of_first], matches.xy_i[of_first, 0] >= RIGHT
    assert counts[is_right].mean() == pytest.approx(1, abs=tolerance + 1e-9)
    assert counts[~is_right].mean() == pytest.approx(3, abs=tolerance + 1e-9)


@pytest.mark.parametrize(("count_maps", "later"), [("until-mining", 0.5), ("always", PREFERRED)])
def test_the_preference_ends_with_hard_mining_only_if_the_option_says_so(count_maps, later):
    changes = {"matches": {"count_maps": count_maps}, "optimize": {"steps": 10}}
    run = Setup(load_preset("omnimotion", {"omnimotion": changes}), "cpu", 0).published_run(100_000)
    sampler = RaySampler(table_of(10_000, count_maps), RayDraws(pairs=200, points=200), run)

    def share_on_the_right(step):
        drawn = sampler.gather(sampler.draw(step).rows)
        assert not torch.isin(drawn.rows, sampler.held_out).any()
        return np.mean(drawn.xy_i[(drawn.i == 0) & (drawn.j == 1), 0].numpy() >= RIGHT)

    assert [sampler.mines(step) for step in (1, 2)] == [False, True]
    assert share_on_the_right(1) == pytest.approx(PREFERRED, abs=0.025)  # 3 sigma of 4,000 draws
    assert share_on_the_right(2) == pytest.approx(later, abs=0.025)
