"""Training of CaDeX++: terms are the losses, the error falls, resumed equals uninterrupted, bad values stop it."""

import dataclasses
import functools
import json

import numpy as np
import pytest
import torch

from everypoint.base.artifacts.checkpoint import Checkpoints
from everypoint.base.artifacts.matches import LONG_RANGE
from everypoint.config.presets import load_preset
from everypoint.config.trackers import ModelPreset
from everypoint.errors import TrainingError
from everypoint.geometry import inside_index
from everypoint.motion import fit as run
from everypoint.motion.cadex import losses as cadex_losses
from everypoint.motion.cadex import training
from everypoint.motion.cadex.training import CadexTrainer, cadex_weights
from everypoint.motion.fit import prepare
from everypoint.motion.training.loop import Fitting
from tests.unit.motion.training.made import (
    SIZE,
    camera_matches,
    jsonl,
    same_state,
    square_matches,
    terms_of,
    with_long_range,
)

STEPS, FRAMES, PAIRS, POINTS = 20, 6, 3, 16
MODEL = {"kind": "cadex", "blocks": 3, "plane_resolutions": (4, 9), "plane_channels": 4, "time_channels": 4}


def preset(*, sampler: dict | None = None, losses: dict | None = None, **optimize) -> ModelPreset:
    plan = {"steps": STEPS, "log_every": 5, "tensorboard": False, "decay": "steps"}
    draws = {"pairs": PAIRS, "points": POINTS, "long_points": 24}
    return ModelPreset.model_validate(
        {
            "tracker": "model",
            "model": MODEL | {"depth_scale": 0.3, "sampler": draws | (sampler or {}), "losses": losses or {}},
            "optimize": plan | optimize,
        }
    )


@functools.cache
def world():
    """Matches of a camera path, a quarter of them long-range, and a depth prior."""
    depth = np.random.default_rng(0).uniform(2, 3, (FRAMES, 8, 12))
    return with_long_range(camera_matches(FRAMES, gaps=(1, 2, 3))), (depth, np.ones(depth.shape, bool))


def trainer(seed: int = 0, **changes) -> CadexTrainer:
    matches, depth = world()
    return run.prepare(matches, preset(**changes), "cpu", seed, None, depth)


def nearer(made: ModelPreset, share: float) -> ModelPreset:
    return made.model_copy(update={"model": made.model.model_copy(update={"motion_nearer": share})})


def moved(made: CadexTrainer) -> CadexTrainer:
    """Depths off their prior, weights off their start: no term is zero."""
    generator = torch.Generator().manual_seed(1)
    with torch.no_grad():
        made.model.depth.map.mul_(1 + 0.1 * torch.randn(made.model.depth.map.shape, generator=generator))
        for conditioner in made.model.bijection.conditioners:
            conditioner.last.weight.mul_(10)
            for plane in conditioner.planes:
                plane.table.normal_(0, 0.3, generator=generator)
    return made


def trained(made: CadexTrainer, folder, steps: int = STEPS):
    Fitting(made, Checkpoints(folder / "checkpoints", "x")).train()
    return jsonl(folder)


# --------------------------------------------------------------------------------------------------- terms


@pytest.mark.slow
@pytest.mark.parametrize("step", [0, 15])
def test_terms_are_the_losses_at_their_weights(step):
    made = moved(trainer())
    batch, long = made.sampler.draw(step), made.sampler.draw_long(step)
    terms, _ = terms_of(made, step)
    weights = cadex_weights(step, STEPS, made.model.options.losses)
    maps, prior, model = made.model.depth.map, made.prior, made.model

    def look_up(values: torch.Tensor, xy: torch.Tensor, frame: torch.Tensor) -> torch.Tensor:
        """Own, left and upper cell [N, 3] in a loop."""
        h, w = values.shape[1:]
        found = []
        for (x, y), t in zip(xy.tolist(), frame.tolist(), strict=True):
            r, c = min(int((y + 0.5) * h / SIZE[0]), h - 1), min(int((x + 0.5) * w / SIZE[1]), w - 1)
            found.append(torch.stack([values[t, r, c], values[t, r, max(c - 1, 0)], values[t, max(r - 1, 0), c]]))
        return torch.stack(found)

    expected = {}
    for drawn, prefix in ((batch, ""), (long, "long_")):
        there = model.transport(drawn.xy_i, drawn.i, drawn.j)
        now, before = look_up(maps, drawn.xy_j, drawn.j), look_up(prior, drawn.xy_j, drawn.j)
        counts = ~drawn.occluded
        if prefix and step >= 2000 / 22_000 * STEPS:
            counts = cadex_losses.within_medians(there.xy, drawn.xy_j, 2.0)
            assert 0 < counts.sum() < len(counts)
        if not prefix:
            expected["flow"] = cadex_losses.flow(there.xy, drawn.xy_j, drawn.omega, inside_index(there.xy, *SIZE))
            pairs = [values.reshape(PAIRS, POINTS, -1) for values in (there.xy, drawn.xy_j, drawn.omega)]
            if step:
                masks = pairs[2][..., 0], inside_index(pairs[0], *SIZE)
                expected["flow_difference"] = cadex_losses.flow_difference(*pairs[:2], *masks)
        else:
            expected["long_range"] = cadex_losses.match_distance(there.xy, drawn.xy_j, counts)
        expected[f"{prefix}depth"] = (there.z - now[:, 0]).abs()[counts].mean()
        expected[f"{prefix}depth_prior"] = (there.z - before[:, 0]).abs()[counts | bool(prefix)].mean()
        inside = inside_index(there.xy, *SIZE) | bool(prefix)
        slope = 0.0
        for xy, frame in ((drawn.xy_i, drawn.i), (drawn.xy_j, drawn.j)):
            mine, other = look_up(maps, xy, frame), look_up(prior, xy, frame)
            slope = slope + cadex_losses.depth_slopes(mine[:, 1:] - mine[:, :1], other[:, 1:] - other[:, :1], inside)
        expected[f"{prefix}depth_slope"] = slope
    assert set(terms) == set(expected)
    for name, value in expected.items():
        assert value > 0, name
        torch.testing.assert_close(terms[name], weights[name] * value, rtol=1e-4, atol=1e-6, msg=name)


def test_a_weight_of_zero_leaves_its_term_out():
    off = {"flow_difference": 0, "depth": 0, "depth_prior": 0, "depth_slope": 0}
    made = trainer(losses=off)
    assert set(terms_of(made, 9)[0]) == {
        "flow", "long_range", "long_depth", "long_depth_prior", "long_depth_slope",
    }  # fmt: skip
    made = trainer(losses={"long_range": 0})
    assert not [name for name in made.step(9) if name.startswith("long")]


def test_presets_have_the_published_weights():
    presets = [load_preset(name) for name in ("cadex", "cadex-nomatch")]
    chosen, (full, plain) = presets[0].optimize, (preset.model for preset in presets)
    assert (chosen.steps, chosen.learning_rate, chosen.depth_learning_rate) == (22_000, 3e-3, 5e-3)
    weights = cadex_weights(1500, 22_000, full.losses)
    assert weights == {
        "flow": 1, "flow_difference": 0.003, "depth": 100, "depth_prior": 1, "depth_slope": 1,
        "long_range": 0.1, "long_depth": 10, "long_depth_prior": 1, "long_depth_slope": 10,
    }  # fmt: skip
    weights = cadex_weights(1500, 22_000, plain.losses)
    assert {name: value for name, value in weights.items() if value} == {
        "flow": 1, "flow_difference": 0.003, "depth": 100, "depth_prior": 10,
    }  # fmt: skip
    assert (full.losses.least_depth, plain.losses.least_depth) == (0.01, 0)


# ------------------------------------------------------------------------------------------------ training


@pytest.mark.slow
def test_the_error_falls(tmp_path):
    made = trainer(steps=250, log_every=50, decay="cosine", sampler={"points": 64})
    before = made.held_out_errors()["error"]
    rows = trained(made, tmp_path, 250)
    assert rows[-1]["error"] < 0.25 * before
    assert all(np.isfinite(value) for row in rows for value in row.values())


@pytest.mark.slow
@pytest.mark.parametrize("stop", [1, 7])
def test_resumed_equals_uninterrupted(tmp_path, stop):
    whole = trainer()
    trained(whole, tmp_path / "whole")
    first = trainer()
    for step in range(stop):
        first.step(step)
    checkpoints = Checkpoints(tmp_path / "parts" / "checkpoints", "x")
    checkpoints.save(stop, {**first.state(), "sums": {}, "rows": []})
    second = trainer()
    with torch.no_grad():  # other values, all of which the checkpoint replaces
        for parameter in second.model.parameters():
            parameter.normal_()
    Fitting(second, checkpoints).train()
    assert same_state(whole.model.state_dict(), second.model.state_dict())
    assert same_state(whole.optimizer.state_dict(), second.optimizer.state_dict())


@pytest.mark.slow
def test_the_prior_of_a_resumed_run_is_that_of_the_file():
    """It is no part of the checkpoint, which holds depths that have moved."""
    first, second = trainer(), trainer()
    for step in range(5):
        first.step(step)
    second.load_state(first.state())
    assert torch.equal(second.prior, first.prior)
    assert not torch.equal(second.prior, second.model.depth.map)


@pytest.mark.slow
def test_rates_fall_to_a_third_after_5000_of_22000_steps():
    made = trainer(steps=22)
    rates = []
    for step in (0, 4, 5, 9, 10, 21):
        made.step(step)
        rates.append(made.rates)
    base = np.array([3e-3, 5e-3])
    assert np.allclose(rates, [base, base, 0.33 * base, 0.33 * base, 0.33**2 * base, 0.33**4 * base])


@pytest.mark.slow
def test_the_gradient_of_the_depth_alone_is_clipped(monkeypatch):
    found = []
    for clip in (1e9, 1e-3):
        monkeypatch.setattr(training, "DEPTH_CLIP", clip)
        made = moved(trainer())
        made.step(0)
        found.append((made.model.depth.map.grad, made.model.bijection.conditioners[0].last.weight.grad))
    assert float(found[1][0].norm()) == pytest.approx(1e-3, rel=1e-3)
    torch.testing.assert_close(found[1][0] / found[1][0].norm(), found[0][0] / found[0][0].norm())
    assert torch.equal(found[0][1], found[1][1])


def test_a_weight_that_is_not_a_number_stops_within_a_log_interval(tmp_path):
    made = trainer()
    with torch.no_grad():
        made.model.bijection.conditioners[0].last.weight.fill_(torch.nan)
    with pytest.raises(TrainingError, match="not finite"):
        trained(made, tmp_path)


def test_points_that_land_on_the_plane_of_the_camera_leave_all_finite():
    made = trainer()
    with torch.no_grad():
        made.model.depth.map[:, ::2].zero_()
        made.model.depth.map[:, 1::2].fill_(-1e-4)
    made.step(0)
    assert all(tensor.isfinite().all() for tensor in made.tensors())


@pytest.mark.parametrize("frames", [2, 3])
@pytest.mark.slow
def test_the_shortest_clips_without_a_prior(tmp_path, frames):
    made = run.prepare(camera_matches(frames, gaps=(1,)), preset(), "cpu", 0)
    rows = trained(made, tmp_path)
    assert rows[-1]["step"] == STEPS
    assert np.isfinite(rows[-1]["error"])


@pytest.mark.slow
def test_long_range_matches_hold_frames_together_that_flows_do_not_join():
    """Flows within two groups of frames, long-range matches between them."""
    full = camera_matches(FRAMES, gaps=(1, 2, 3, 4, 5))
    across = (full.pairs < 3).sum(1) == 1
    marked = dataclasses.replace(full, flags=np.where(across[full.rows_pair], LONG_RANGE, full.flags).astype(np.uint8))
    errors = []
    for weight in (0.0, 1.0):
        made = run.prepare(
            marked,
            preset(steps=150, decay="cosine", losses={"long_range": weight, "ramp_steps": 1e6}, sampler={"points": 32}),
            *("cpu", 0),
        )
        for step in range(150):
            made.step(step)
        with torch.no_grad():
            batch = made.sampler.long.gather(torch.arange(len(made.sampler.long.xy_i)))
            there = made.model.transport(batch.xy_i, batch.i, batch.j)
        errors.append(float((there.xy - batch.xy_j).norm(dim=-1).median()))
    assert errors[1] < 0.5 * errors[0]


# ------------------------------------------------------------------------------------------------ the prior


@pytest.mark.slow
@pytest.mark.parametrize("prior", [None, (np.full((FRAMES, 1, 1), 2.0), np.ones((FRAMES, 1, 1), bool))])
def test_what_moves_starts_in_front_of_a_prior_that_knows_nothing(prior):
    matches = square_matches()
    flat, made = (
        run.prepare(matches, nearer(preset(), share), "cpu", 0, None, prior).model.depth.map for share in (0.0, 0.2)
    )
    far = 1.0 if prior is None else 2.0
    assert (flat == far).all()
    assert made[:, 4, 6].max() < 0.88 * far  # within the square in all frames
    assert made[:, :, -1].min() > 0.95 * far


@pytest.mark.slow
def test_a_run_keeps_to_the_prior_with_what_moves_in_front():
    matches, depth = square_matches(), world()[1]
    made = run.prepare(matches, nearer(preset(), 0.2), "cpu", 0, None, depth)
    assert torch.equal(made.prior, made.model.depth.map)
    assert not torch.equal(made.prior, run.prepare(matches, preset(), "cpu", 0, None, depth).prior)


@pytest.mark.parametrize(
    ("made_by", "model", "scale"),
    [
        ({"kind": "zoedepth", "max_depth": 80}, {}, 1 / 8),
        ({"kind": "zoedepth", "max_depth": 10}, {}, 1),
        ({"kind": "zoedepth", "max_depth": 80}, {"prior_scale": 2}, 2),
        ({"kind": "file"}, {}, 1),
    ],
)
def test_only_zoedepth_is_brought_to_the_authors_range(made_by, model, scale, tmp_path):
    (tmp_path / "depth.json").write_text(json.dumps({"made_by": made_by}))
    assert run._prior_scale(load_preset("cadex", {"cadex": {"model": model}}), tmp_path / "depth.npy") == scale
    assert run._prior_scale(load_preset("omnimotion-depth"), tmp_path / "depth.npy") == 1


def test_a_model_that_is_trained_further_keeps_the_scale_of_its_prior():
    matches = camera_matches()
    depth = np.random.default_rng(0).uniform(1, 3, (matches.frames, 16, 16)).astype(np.float32)
    finished, further = (prepare(matches, preset(), "cpu", 0, depth=(depth * unit, None)) for unit in (8, 1))
    further.start_from(finished.model)
    torch.testing.assert_close(further.prior, finished.prior)


def test_with_a_median_depth_the_unit_of_the_prior_does_not_matter():
    matches, preset = camera_matches(), load_preset("cadex", {"cadex": {"model": {"median_depth": 1, "blocks": 1}}})
    prior = np.random.default_rng(0).uniform(1, 3, (matches.frames, 16, 16)).astype(np.float16)
    near, far = (prepare(matches, preset, "cpu", 0, depth=(prior * unit, None)).prior for unit in (1, 16))
    torch.testing.assert_close(near, far)
    assert near.median() == pytest.approx(1, abs=0.1)


@pytest.mark.slow
def test_one_huge_gradient_does_not_stall_the_bijection():
    """Adam divides all later steps by the root of its second moment."""
    made = trainer()

    def second_moment():
        state = made.optimizer.state_dict()["state"]
        return sum(float(state[n]["exp_avg_sq"].sum()) for n in range(len(made.optimizer.groups[0])))

    for step in range(10):
        made.step(step)
    before = second_moment()
    plan = made.plan(10)
    made.update(made.draw(10), plan._replace(weights=plan.weights | {"flow": 1e6}))
    assert before < second_moment() < 2 * before
