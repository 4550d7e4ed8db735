"""The compiled step with 16-bit hidden layers, against the plain one."""

import pytest
import torch

from benchmarks.speed.step import trainer_of
from everypoint.motion.backends.check import deviations
from everypoint.motion.backends.cuda import Cuda
from everypoint.motion.training.cuda_graph import WARM_UP

pytestmark = pytest.mark.usefixtures("large_tiles")
SMALL = {  # what a CPU computes in seconds; a GPU takes the published sizes
    "omnimotion": {
        "nvp": {"blocks": 3, "hidden": 32},
        "field": {"hidden": 32, "layers": 1, "samples": 8},
        "sampler": {"pairs": 4, "points": 8},
    },
    "cadex": {"blocks": 3, "sampler": {"pairs": 4, "points": 8, "long_points": 16}},
}


def trainer(name, device):
    return trainer_of(name, {name: {"model": SMALL[name]}} if device == "cpu" else {}, device)


@pytest.mark.parametrize("name", SMALL)
def test_losses_and_gradients_are_the_plain_ones(name, device):
    found = deviations(Cuda("float32", half_precision=True), trainer(name, device).trial())
    assert found.complaint is None
    assert found.loss.error > 0  # 16 bits are in use


@pytest.mark.parametrize("name", SMALL)
def test_steps_learn_as_plain_ones_and_compile_nothing_more(name, device):
    plain, fast = trainer(name, device), trainer(name, device)
    fast.backend = Cuda("float32", half_precision=True)
    deviations(fast.backend, fast.trial())
    steps = [0, *range(fast.options.steps // 2, fast.options.steps // 2 + (1 if device == "cpu" else WARM_UP + 3))]
    with torch.compiler.set_stance("fail_on_recompile"):
        expected, found = ([float(made.step(step)["loss"]) for step in steps] for made in (plain, fast))
    assert found == pytest.approx(expected, rel=0.05)  # Adam's first steps follow the mere signs of the gradients
    assert device == "cpu" or fast.captured.replayed == 3
