"""Losses, sampling rules, encodings and networks of plug-ins, on every trainer."""

from typing import Literal

import pytest
import torch

from everypoint.config.extensions.functions import passing
from everypoint.config.models import FieldLosses, RayField
from everypoint.config.presets import load_preset
from everypoint.errors import ConfigError, MissingPackageError, TrainingError
from everypoint.motion.files import load_model, save_model
from everypoint.motion.omnimotion.networks import Periodic
from tests.unit.motion.training.made import same_state
from tests.unit.motion.training.test_captured import recorded
from tests.unit.motion.training.test_no_sync import FROM_TRACKS, trainer_of, watched

TRAINERS = ["omnimotion", "omnimotion-depth", "cadex", *FROM_TRACKS]


def everything(batch):
    back = batch.model.from_canonical(batch.canonical, batch.j)
    return batch.step * batch.visible * ((back - batch.xy_j).norm(dim=-1) + batch.depth - batch.predicted_depth)


def error(batch):
    return (batch.predicted - batch.xy_j).norm(dim=-1)


def trainer_with(name, loss, rule=None, weight=1.0):
    with passing({"mine": loss, "rule": rule or error}):
        return trainer_of(name, extra_losses={"mine": weight}, match_weights=rule and "rule")


@pytest.mark.slow
@pytest.mark.parametrize("name", TRAINERS)
def test_a_loss_sees_the_trainers_predictions_and_moves_them(name):
    made = trainer_with(name, lambda batch: batch.predicted[:, 0], weight=1e4)
    given = made.draw(0)
    batch = given if hasattr(given, "xy_i") else given[0]

    def mean_x():
        return made.predicted(batch, made.model.frame_parameters())[:, 0].double().mean().item() + 0.5

    before = mean_x()
    assert made.step(0)["loss/mine"].item() == pytest.approx(1e4 * before, rel=1e-4)
    made.step(1)  # the warm-up makes the first step as small as a rounding error
    assert mean_x() < before


@pytest.mark.slow
@pytest.mark.parametrize("name", TRAINERS)
def test_a_rule_chooses_the_matches_and_no_step_waits_for_the_device(name, monkeypatch):
    monkeypatch.setattr("everypoint.motion.backends.cpu.backend.LOOPS", {})
    seen = []
    made = trainer_with(
        name, lambda batch: seen.append(batch) or everything(batch), lambda batch: batch.xy_i[:, 0] < 20
    )
    assert watched(made, range(1))[0] == {}
    assert [bool((batch.xy_i[:, 0] < 20).all()) for batch in seen] == [True]


@pytest.mark.slow
def test_matches_are_drawn_in_proportion_to_their_weights():
    made = trainer_with("motion-model", error, lambda batch: 1 + 2 * (batch.i % 2))
    usual = (made.sampler.draw(0, 50_000).i % 2).float().mean()
    odd = torch.cat([made.plugins.resampled(step, made.pixel_map()).i % 2 for step in range(20)]).float().mean()
    assert abs(odd - 3 * usual / (1 + 2 * usual)) < 0.02  # four standard errors


@pytest.mark.slow
def test_a_replayed_graph_sees_the_step_and_the_resting_bijection_no_loss(monkeypatch):
    monkeypatch.setattr("everypoint.motion.backends.cpu.backend.LOOPS", {})
    plain, captured = (trainer_with("omnimotion-fast", lambda batch: batch.step * error(batch)) for _ in range(2))
    recorded(captured)
    for step in (0, 1, 2, 3, 4, 12):
        expected, found = plain.step(step), captured.step(step)
        assert same_state(found, expected)
        assert ("loss/mine" in found) == (step < 12)
    assert captured.captured.replayed


@pytest.mark.parametrize(("loss", "rule"), [(lambda _: 0.5, None), (error, lambda batch: batch.xy_i)])
def test_a_wrong_result_names_its_function(loss, rule):
    with pytest.raises(TrainingError, match=r"the (loss mine|rule rule) must return a tensor"):
        trainer_with("omnimotion-depth", loss, rule).step(0)


def model_with(**functions):
    nvp = {"blocks": 3, "hidden": 8} | {name: name for name in functions}
    with passing(functions):
        return RayField(nvp=nvp, field={"hidden": 8, "samples": 4}).build(3, (20, 30), seed=1)


def moved(model, j=2):
    return model.transport(torch.tensor([[5.0, 7.0]]), torch.tensor([0]), torch.tensor([j])).xy


def test_the_published_encoding_as_a_plugin_gives_the_published_model():
    assert torch.equal(moved(model_with(encoding=Periodic(4, scale_pi=True))), moved(model_with()))
    with pytest.raises(ConfigError, match="must map points"):
        model_with(encoding=torch.sum)


def test_a_replaced_network_is_seeded_invertible_and_needed_for_loading(tmp_path):
    model, path = model_with(network=torch.nn.Linear), tmp_path / "model.pt"
    torch.rand(1)
    assert same_state(dict(model.state_dict()), dict(model_with(network=torch.nn.Linear).state_dict()))
    assert moved(model, 0)[0].tolist() == pytest.approx([5, 7], abs=1e-4)
    save_model(path, model)
    with passing({"network": torch.nn.Linear}):
        assert torch.equal(moved(load_model(path)), moved(model))
    with pytest.raises(MissingPackageError, match="the plug-in 'network' is missing"):
        load_model(path)
    edited = {"network": lambda *widths: torch.nn.Linear(*widths, bias=False)}
    with passing(edited), pytest.raises(MissingPackageError, match="present code of the plug-in network"):
        load_model(path)
    torch.save(torch.load(path, weights_only=True) | {"options": {"kind": "absent"}}, path)
    with pytest.raises(MissingPackageError, match="kind 'absent'; install"):
        load_model(path)


@pytest.fixture
def extending_kind():
    class Losses(FieldLosses):
        damping: float = 0.5

    class Mine(RayField):
        kind: Literal["mine"] = "mine"
        far: float = 3.0
        losses: Losses = Losses()

    yield Mine
    del Mine.__annotations__["kind"]  # so that other tests do not find this kind


OWN_KIND = {"model": {"kind": "mine", "nvp": {"blocks": 4}}}


def test_an_extending_kind_keeps_the_presets_values_unless_it_has_new_defaults(extending_kind):
    expected = load_preset("omnimotion-fast").model.model_dump() | {"kind": "mine", "far": 3.0}
    expected["losses"]["damping"], expected["nvp"]["blocks"] = 0.5, 4
    assert load_preset("omnimotion-fast", {"omnimotion-fast": OWN_KIND}).model.model_dump() == expected


def test_losses_of_several_overrides_add_up():
    overrides = {group: {"optimize": {"extra_losses": {group: 1}}} for group in ("all", "cadex")}
    assert load_preset("cadex", overrides).optimize.extra_losses == {"all": 1, "cadex": 1}
