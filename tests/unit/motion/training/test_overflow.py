"""After an overflow of float16, a fit goes on in float32 at its full rates."""

import signal

import pytest
import torch

from everypoint.base.artifacts.checkpoint import Checkpoints
from everypoint.errors import TrainingError
from everypoint.motion.backends import choice
from everypoint.motion.layers.linear import perceptron
from everypoint.motion.training import loop
from tests.unit.motion.backends.test_choice import faithful
from tests.unit.motion.training.made import jsonl, tiny_preset, trainer

pytestmark = pytest.mark.slow


@pytest.fixture
def kernels(monkeypatch):
    """The operations that stand in for the kernels in 16 bits; none at first."""
    pytest.importorskip("triton")
    forms = {}
    monkeypatch.setattr("everypoint.motion.backends.kernels.forms.CHAINS", {})
    monkeypatch.setattr("everypoint.motion.backends.kernels.forms.StepKernels.forms", lambda _: forms)
    return forms


@pytest.fixture
def fit(kernels, monkeypatch, tmp_path):
    """Runs one try with the back end of an A100, whose operations are computed here and are not compiled."""
    choose = choice.choose
    monkeypatch.setattr(
        choice, "choose", lambda options, _, *more, **named: choose(options, torch.device("cuda"), *more, **named)
    )
    monkeypatch.setattr(torch.cuda, "get_device_capability", lambda _: (8, 0))
    monkeypatch.setattr("everypoint.motion.backends.cuda.run_compiled", faithful)

    def run(before):
        made = trainer(tiny_preset(steps=8, log_every=2, compile="always"))
        made.accelerate()
        assert made.backend.arithmetic == "float16"
        step = made.step
        made.step = lambda number: (before(made, number), step(number))[1]
        fitting = loop.Fitting(made, Checkpoints(tmp_path / "checkpoints", "f"))
        fitting.train()
        return fitting

    return run


def test_it_keeps_its_rates_and_stays_in_float32_after_a_stop(fit, kernels, tmp_path):
    taken = []

    def overflowing(x, *more):
        """From step 3 on, the hidden layers leave the range of float16, but not that of float32."""
        factor = 1e30 if taken and taken[-1][0] >= 3 else 1
        return perceptron((x * factor).half().float() / factor, *more)

    def before(made, step):
        taken.append((step, made.backend.arithmetic))
        if step == 5:
            signal.raise_signal(signal.SIGTERM)

    kernels[perceptron] = overflowing
    with pytest.raises(SystemExit):
        fit(before)
    first, taken[:] = list(taken), []
    fitting = fit(before)
    assert first + taken == [(step, "float16") for step in range(4)] + [(step, "float32") for step in range(2, 8)]
    assert fitting.trainer.rate_factor == 1
    assert [(row["step"], row.get("retries")) for row in jsonl(tmp_path)] == [(step, None) for step in (2, 4, 6, 8)]
    assert [one["arithmetic"] for one in fitting.fitted_on] == ["float16", "float32"]


def test_a_divergence_in_float32_too_lowers_the_rates(fit, monkeypatch):
    monkeypatch.setattr(loop, "MAX_RETRIES", 1)
    tries = []

    def before(made, step):
        made.update = lambda *_: {"loss": torch.tensor(torch.nan)}
        tries.extend([(made.backend.arithmetic, made.rate_factor)] * (step == 0))

    with pytest.raises(TrainingError, match="1/2 of the learning rates"):
        fit(before)
    assert tries == [("float16", 1), ("float32", 1), ("float32", 0.5)]
