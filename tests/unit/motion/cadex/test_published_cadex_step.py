"""A whole step of CaDeX++ against a literal transcription of the published one: losses and gradients, in float64."""

import pytest
import torch

from benchmarks.common.problem import problem, with_long_range
from tests.unit.motion.cadex import compare_cadex as compare
from tests.unit.motion.omnimotion.compare_omnimotion import AGREE
from tests.unit.motion.training.made import terms_of

pytestmark = pytest.mark.slow

FRAMES = 14
SAMPLER = {"pairs": 5, "points": 16, "long_points": 40}


@pytest.fixture(scope="module")
def matches():
    return with_long_range(problem(FRAMES, (32, 40), per_pair=40)[1])


@pytest.fixture
def trainer(matches):
    def build(variant: str, *, double: bool = True):
        made = compare.trainer_of(variant, matches, "cpu", SAMPLER)
        if double:
            compare.in_float64(made)
        return made

    return build


@pytest.mark.parametrize("variant", ["cadex", "cadex-nomatch"])
@pytest.mark.parametrize("share", [0.02, 0.06, 0.5])
def test_step_is_the_published_one(trainer, variant, share):
    """Each weight of long-range matches, without and with the cut by the median."""
    made = trainer(variant)
    literal = compare.literal_step_of(variant, compare.literal_of(made))
    losses, gradients = compare.disagreement(made, literal, round(share * made.options.steps))
    expected = {"flow", "flow_difference", "depth", "depth_prior", "total"}
    if variant == "cadex":
        expected |= {"depth_slope", "long_range", "long_depth", "long_depth_prior", "long_depth_slope"}
    assert set(losses) == expected
    assert max(losses.values()) < 1e-6
    assert max(gradients) < 1e-5  # the published far knots lose some of the sixteen digits
    assert len(gradients) == len(list(made.model.parameters())) - 6  # the first layer's two halves are one there


def test_terms_are_at_work_and_points_lie_in_the_tails(trainer):
    made = trainer("cadex")
    batch, *_ = compare.batches(made, 11_000)
    assert all(value > 0 for value in terms_of(made, 11_000)[0].values())
    points = made.model.lift(batch.xy_i, made.model.depth(batch.xy_i, batch.i))
    assert (points.abs() > 1).any(1).double().mean() > 0.1  # the knots end near +-1


def test_a_changed_weight_is_noticed(trainer):
    made = trainer("cadex-nomatch")
    model = compare.literal_of(made)
    with torch.no_grad():
        model.blocks[3].net[4].bias[7] += 0.1
    losses, _ = compare.disagreement(made, compare.literal_step_of("cadex-nomatch", model), 11_000)
    assert max(losses.values()) > AGREE
