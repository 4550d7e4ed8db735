"""Hard mining by error maps, and on long tracks."""

import copy

import numpy as np
import pytest
import torch

from everypoint.config.models import RayDraws
from everypoint.config.presets import load_preset
from everypoint.errors import InputError
from everypoint.motion.fit import prepare
from everypoint.motion.omnimotion.sampler import RaySampler
from everypoint.motion.on_tracks.mining import MiningTrackSampler
from everypoint.motion.training.batches import SamplingRun
from tests.unit.motion.training.made import SIZE, camera_matches, same_state
from tests.unit.motion.training.test_no_sync import RAYS, SMALL, watched
from tests.unit.supervision.long_tracks import made as of_tracks
from tests.unit.test_on_cuda import on_both

RUN = SamplingRun(seed=0, steps=10, scale=1e-4)  # the weights change after every second step


def test_error_maps_of_the_next_frame_weight_the_matches_of_all_pairs():
    options = RayDraws(pairs=200, points=50, hard_share=1, mining="error-maps")
    sampler = RaySampler(camera_matches(), options, RUN)

    def share_on_the_left(step, error_there):
        def errors_of(rows):
            batch = sampler.gather(rows)
            assert torch.equal(batch.j, torch.where(batch.i == 5, 4, batch.i + 1))
            return torch.where(batch.xy_i[:, 0] < 23.5, error_there, 1.0)

        sampler.update_maps_after(step, errors_of)
        drawn = sampler.gather(sampler.draw(step + 1).rows)
        return float((drawn.xy_i[(drawn.i - drawn.j).abs() == 2, 0] < 23.5).float().mean())

    shares = [share_on_the_left(step, error) for step, error in enumerate([4.0, 4.0, 0.25, 0.25])]
    assert shares == pytest.approx([0.5, 0.8, 0.8, 0.2], abs=0.04)  # 3,000 draws, and a blurred border


@pytest.mark.parametrize("mining", ["accumulated", "error-maps"])
@pytest.mark.parametrize("error", [torch.nan, torch.inf])
def test_errors_that_are_not_finite_give_valid_draws(mining, error):
    """An invalid row would end a process's use of its GPU, before the fit could recover from its collapse."""
    matches = camera_matches()
    sampler = RaySampler(matches, RayDraws(hard_share=1, mining=mining), RUN)
    if mining == "accumulated":
        sampler.note_sweep(sampler.all_rows, torch.where(sampler.all_rows % 7 == 0, error, 1.0))
    else:
        sampler.update_maps_after(1, lambda rows: torch.where(rows % 7 == 0, error, 1.0))
    assert sampler.state()["weight"].min() > 0
    assert 0 <= sampler.draw(5).rows.min() <= sampler.draw(5).rows.max() < len(matches)


def test_maps_follow_their_own_period_and_measure_fewer_matches_than_are_drawn_meanwhile(monkeypatch):
    monkeypatch.setattr("everypoint.motion.omnimotion.sampler.MATCHES_PER_FRAME", 1)
    options = RayDraws(pairs=4, points=20, mining="error-maps", maps_every=5)
    sampler, measured = RaySampler(camera_matches(), options, RUN._replace(scale=1.0)), {}
    for step in range(11):
        sampler.update_maps_after(step, lambda rows, step=step: measured.setdefault(step, rows).float())
    assert list(measured) == [4, 9]
    assert [sampler.mines(step) for step in (4, 5)] == [False, True]
    assert 50 < len(measured[4]) <= 5 * 4 * 20 / 4
    assert len(sampler.gather(measured[4]).i.unique()) == sampler.frames


def test_error_maps_need_neighbouring_frames():
    with pytest.raises(InputError, match="neighbouring frames"):
        RaySampler(camera_matches(gaps=(2,)), RayDraws(mining="error-maps"), RUN)


@pytest.mark.parametrize("mining", ["accumulated", "error-maps"])
@pytest.mark.parametrize(("hard_share", "expected"), [(1, 0.8), (0.5, 0.65)])
def test_long_tracks_are_drawn_in_proportion_to_their_error(mining, hard_share, expected):
    def errors_of(batch):
        return torch.where(batch.xy_i[:, 0] < 47.5, 4.0, 1.0)

    tracks = of_tracks.exact_tracks([of_tracks.BACKGROUND], frames=4)
    sampler = MiningTrackSampler(
        tracks, 5000, RUN._replace(holdout=0.02), RayDraws(mining=mining, hard_share=hard_share)
    )
    assert torch.equal(sampler.draw_hard(0).rows, sampler.draw(0).rows)
    everything = sampler.gather(sampler.rows)
    sampler.fold(everything, errors_of(everything))
    sampler.refresh_after(1, errors_of)
    drawn = sampler.draw_hard(2)
    assert float((drawn.xy_i[:, 0] < 47.5).float().mean()) == pytest.approx(expected, abs=0.03)
    assert not torch.isin(drawn.rows, sampler.held_out).any()


def trainer_of(name, mining, device="cpu"):
    model = {"sampler": RAYS | {"mining": mining}, "nvp": SMALL | {"freeze_code": 0.4}, "field": {"hidden": 8}}
    if name == "omnimotion-fast":
        return of_tracks.trainer(name, device, 12, of_tracks.exact_tracks(count=150), model=model)
    preset = load_preset(name, {name: {"model": model, "optimize": {"steps": 12}}})
    return prepare(camera_matches(per_pair=20), preset, device, 0, np.zeros((6, *SIZE, 3), np.uint8))


def test_error_maps_measure_the_heaviest_sample_as_tracks_do(monkeypatch):
    monkeypatch.setattr("everypoint.motion.backends.cpu.backend.LOOPS", {})
    trainer, measures = trainer_of("omnimotion", "error-maps"), []
    monkeypatch.setattr(trainer.sampler, "update_maps_after", lambda _, errors_of: measures.append(errors_of))
    trainer.after(0)
    batch = trainer.sampler.gather(trainer.sampler.all_rows)
    traced = trainer.model.trace(batch.xy_i, batch.i, batch.j)
    heaviest = traced.mapped[torch.arange(len(batch.rows)), traced.weights.argmax(1)]
    expected = (trainer.model.project(heaviest, batch.j).xy - batch.xy_j).norm(dim=1)
    torch.testing.assert_close(measures[0](batch.rows), expected, atol=1e-3, rtol=0)


each_rule = pytest.mark.parametrize(
    "rule",
    [("omnimotion", "error-maps"), ("omnimotion-fast", "error-maps"), ("omnimotion-fast", "accumulated")],
    ids=str,
)


@pytest.mark.slow
@each_rule
def test_a_run_resumes_exactly_and_never_waits_for_the_device(rule, monkeypatch):
    monkeypatch.setattr("everypoint.motion.backends.cpu.backend.LOOPS", {})
    whole = trainer_of(*rule)
    assert watched(whole, range(3))[0] == {}
    assert len(whole.sampler.state()["weight"].unique()) > 10
    resumed = trainer_of(*rule)
    resumed.load_state(copy.deepcopy(whole.state()))
    for step in range(3, 12):
        whole.step(step)
        resumed.step(step)
    assert same_state(resumed.state(), whole.state())


@pytest.mark.slow
@each_rule
def test_all_tensors_are_on_the_gpu(rule):
    def loss(device):
        trainer = trainer_of(*rule, device)
        trainer.captured = None
        return [float(trainer.step(step)["loss"].cpu()) for step in range(3)]

    on_cpu, on_gpu = on_both(loss)
    assert on_gpu == pytest.approx(on_cpu, rel=0.05)  # rounding may change a few draws
