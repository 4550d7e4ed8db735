"""A plug-in's parameters are trained, its state survives, and its failures carry its name."""

import copy
import importlib
import random
import sys

import numpy as np
import pytest
import torch

from everypoint.config.extensions.failures import failing_as, plugin_failure
from everypoint.config.extensions.functions import passing
from everypoint.config.models import RayField
from everypoint.errors import EXIT_TRY_AGAIN, MissingPackageError, TrainingError
from everypoint.motion.files import check_reloading, load_model, save_model
from everypoint.motion.layers.replaced import build_model
from everypoint.plugins import Training
from tests.fakes.cuda import fake_cuda
from tests.plugins import install
from tests.unit.motion.training.made import same_state
from tests.unit.motion.training.test_captured import recorded
from tests.unit.motion.training.test_no_sync import trainer_of
from tests.unit.motion.training.test_plugins import error, moved


class Scaled(torch.nn.Module):
    def __init__(self, start=0.0):
        super().__init__()
        self.scale = torch.nn.Parameter(torch.tensor(start))
        self.frozen = torch.nn.Parameter(torch.ones(()), requires_grad=False)

    def forward(self, batch):
        return self.scale.exp() * error(batch) * self.frozen


def trainer_with(loss, name="omnimotion-depth", device="cpu", **options):
    with passing({"mine": loss}):
        return trainer_of(name, device, extra_losses={"mine": 1}, **options)


def test_parameters_start_from_the_options_move_by_their_rate_and_are_resumed():
    options = {"plugin_options": {"mine": {"start": "5e-1"}}, "loss_learning_rate": 0.1, "decay": "steps"}
    first, resumed = (trainer_with(Scaled, **options) for _ in range(2))
    first.step(0)
    assert first.plugins.parameters.values() == {"mine": {"scale": pytest.approx(0.4)}}  # Adam's first step is its rate
    resumed.load_state(copy.deepcopy(first.state()))
    for trainer in (first, resumed):
        trainer.step(1)
    assert same_state(first.state(), resumed.state())


@pytest.mark.slow
def test_a_replayed_graph_trains_the_parameters_too(monkeypatch):
    monkeypatch.setattr("everypoint.motion.backends.cpu.backend.LOOPS", {})
    plain, captured = (trainer_with(Scaled) for _ in range(2))
    recorded(captured)
    for step in range(plain.options.steps):
        assert same_state(captured.step(step), plain.step(step))
    assert captured.captured.replayed


@pytest.mark.slow
@pytest.mark.parametrize("capture", [False, True])
def test_a_gpu_captures_a_loss_only_on_request(capture):
    with fake_cuda():
        made = trainer_with(Training(capture=capture)(Scaled()), device="cuda")
        assert (made.captured is not None) == capture
        made.step(0)
        assert made.plugins.losses["mine"].scale.item() < 0


@pytest.mark.slow
@pytest.mark.parametrize("is_hidden", [False, True])
def test_a_parameter_outside_of_a_module_causes_a_warning(is_hidden, caplog):
    made = trainer_with(Scaled().forward if is_hidden else Scaled(), "cadex-fast")
    for step in range(2):
        made.step(step)
    assert ("mine uses a parameter that is not trained" in caplog.text) == is_hidden


@pytest.mark.slow_repeats
@pytest.mark.parametrize(
    ("loss", "message"),
    [
        (lambda batch: batch.predicted - batch.canonical, r"the loss mine has failed: Runtime.*test_plugin_state.py"),
        (lambda _: sys.exit(3), "the loss mine has failed: SystemExit"),
        (lambda batch: error(batch).exp().mul_(2), "a step with the plug-in mine has failed.*inplace"),
        (torch.nn.Linear, "the plug-in mine has failed: TypeError"),
    ],
)
def test_a_failure_names_the_plugin(loss, message):
    with pytest.raises(TrainingError, match=message):
        trainer_with(loss).step(0)


@pytest.mark.parametrize("error", [SystemExit(EXIT_TRY_AGAIN), torch.OutOfMemoryError("CUDA out of memory.")])
def test_preemption_and_lack_of_memory_are_not_the_plugins_fault(error):
    with pytest.raises(type(error)), failing_as("the loss mine"):
        raise error


def test_an_error_of_an_installed_tracker_is_not_ours(tmp_path, monkeypatch):
    (tmp_path / "faulty.py").write_text("1 / 0\n")
    install(tmp_path, "faulty", {"mine": "faulty:track"})
    monkeypatch.syspath_prepend(tmp_path)
    with pytest.raises(ZeroDivisionError) as raised:
        importlib.import_module("faulty")
    assert str(plugin_failure(raised.value)).startswith("the plug-in mine has failed: ZeroDivisionError")
    assert "faulty.py, line 1" in str(plugin_failure(raised.value))
    assert plugin_failure(ValueError()) is None


def fourier(draw):
    class Fourier(torch.nn.Module):
        def __init__(self, inputs):
            super().__init__()
            self.frequencies = torch.tensor([[9 * float(draw()) for _ in range(8)] for _ in range(inputs)])

        def forward(self, points):
            return (points @ self.frequencies).sin().half()

    return {"fourier": Fourier}


def encoded_model():
    options = RayField(nvp={"blocks": 3, "hidden": 8, "encoding": "fourier"}, field={"hidden": 8, "samples": 4})
    model = build_model(options, 3, (20, 30), seed=1)
    generator = torch.Generator().manual_seed(0)
    for values in model.bijection.parameters():  # an untrained model hardly moves points
        values.data += 0.2 * torch.randn(values.shape, generator=generator)
    return model


@pytest.mark.parametrize("draw", [lambda: torch.rand(()), np.random.rand, random.random])
def test_a_random_encoding_is_the_same_after_loading_and_an_edited_one_is_refused(draw, tmp_path):
    with passing(fourier(draw)):
        check_reloading(model := encoded_model())
        save_model(tmp_path / "model.pt", model)
        assert torch.equal(moved(load_model(tmp_path / "model.pt")), moved(model))
    with passing(fourier(lambda: 1)), pytest.raises(MissingPackageError, match="the plug-in fourier is built again"):
        load_model(tmp_path / "model.pt")


def test_an_encoding_that_no_seed_repeats_is_refused_before_the_fit():
    with passing(fourier(np.random.default_rng(0).random)), pytest.raises(MissingPackageError, match="after its fit"):
        check_reloading(encoded_model())
