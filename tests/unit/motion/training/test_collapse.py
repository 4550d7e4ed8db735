"""A collapse of the held-out error is reported and undone, and a finished model can be trained further."""

import signal

import numpy as np
import pytest
import torch

import everypoint
from everypoint.applications.report.data import PresetReport, VideoReport
from everypoint.base.artifacts.checkpoint import Checkpoints
from everypoint.base.artifacts.runs.fit_log import collapse, fit_warnings, load_rows
from everypoint.motion.training.loop import Fitting
from tests.unit.motion.training.made import jsonl, same_state
from tests.unit.motion.training.test_loop import timeless
from tests.unit.supervision.long_tracks.made import exact_tracks, images, small, trained, trainer


def rows_of(errors, key="error", **more):
    return [{"step": 100 * k, "error": 0.1, key: error, **more} for k, error in enumerate(errors, 1)]


@pytest.mark.slow_repeats
@pytest.mark.parametrize("errors", [[], [30, 5, 2], [0.1, 1.5], [5, 12, 5], [None, float("nan")]])
def test_noise_is_no_collapse(errors):
    assert collapse(rows_of(errors)) == ""


@pytest.mark.parametrize("key", ["error", "error_moving"])
def test_a_collapse_names_the_last_good_step(key):
    rows = rows_of([9, 2, 2.4, 4, 24, 5.8], key)
    assert "after step 300: the held-out error rose from 2.0 to 24.0 px. The model is the collapsed" in collapse(rows)
    assert VideoReport("a", results={"b": PresetReport(train_rows=rows)}).all_warnings == [f"b: {collapse(rows)}"]
    rows[-1]["restored"] = True  # by an earlier release
    assert collapse(rows).endswith("The model is the state of step 300")


@pytest.mark.slow_repeats
@pytest.mark.parametrize(
    ("errors", "warns"), [([9, 3, 5.6], True), ([9, 3, 4.4], False), ([2, 0.4, 0.9], False), ([9, 3, 5.6, 3.2], False)]
)
def test_a_fit_that_ends_worse_than_it_was_gets_a_warning(errors, warns):
    sentences = fit_warnings(rows_of(errors, "error_moving"))
    assert len(sentences) == warns
    assert all("worse after step 200: the held-out error rose from 3.0 to 5.6 px" in text for text in sentences)


def test_each_temporal_window_starts_from_scratch():
    assert collapse(rows_of([9, 1], window="a") + rows_of([30, 8], window="b")) == ""


def answers_error(made):
    """Of the model as it would be saved, in px, on the square."""
    made.write_depth_maps()
    batch = made.sampler.gather(made.sampler.rows[::5])
    with torch.no_grad():
        error = (made.model.transport(batch.xy_i, batch.i, batch.j).xy - batch.xy_j).norm(dim=-1)
    return float(error[(batch.xy_j - batch.xy_i)[:, 0] * (batch.j - batch.i) > 0].median())


def fitted(folder, name, steps, before=None, **optimize):
    """The trainer after one try of a fit; ``before`` is called with it and each step."""
    options = {"log_every": 10, "per_frames": None} | optimize
    made = trainer(name, steps=steps, optimize=options)
    step = made.step
    made.step = lambda number: (before and before(made, number), step(number))[1]
    Fitting(made, Checkpoints(folder / "checkpoints", "f")).train()
    return made


@pytest.mark.slow
def test_a_fit_that_diverges_by_its_learning_rate_ends_fully_trained(tmp_path):
    """About every second of these rates diverges, and the last bits decide which."""
    for rate in np.arange(2, 6, 0.25).tolist():
        made = fitted(tmp_path / str(rate), "omnimotion-fast", 150, learning_rate=rate)
        if "retries" in (rows := jsonl(tmp_path / str(rate)))[-1]:
            break
    assert [row["step"] for row in rows] == list(range(10, 151, 10))
    assert f"finished with 1/{2 ** rows[-1]['retries']} of the learning rates" in collapse(rows)
    assert answers_error(made) < 2  # px; the square moves by up to 45 against the background
    assert len({row["phase_start"] for row in rows}) == 3
    assert made.model.field.opacity.levels[0].any()


@pytest.mark.slow
def test_a_collapse_that_the_median_error_hides_shows_in_the_loss(tmp_path):
    made, losses = trainer("motion-model", steps=3, optimize={"log_every": 1}), iter([3.0, 90.0, 2.5, 2.0])
    made.update = lambda *_: {"loss": torch.tensor(next(losses))}
    Fitting(made, Checkpoints(tmp_path / "checkpoints", "f")).train()
    assert [(row["loss"], row.get("retries")) for row in jsonl(tmp_path)] == [(3, None), (2.5, 1), (2, 1)]


@pytest.mark.slow
def test_without_the_roll_back_a_fit_returns_only_from_values_that_are_not_finite(tmp_path):
    made = trainer("motion-model", steps=3, optimize={"log_every": 1, "roll_back": False})
    losses = iter([3.0, 90.0, torch.nan, 2.0])
    made.update = lambda *_: {"loss": torch.tensor(next(losses))}
    Fitting(made, Checkpoints(tmp_path / "checkpoints", "f")).train()
    assert [(row["loss"], row.get("retries")) for row in jsonl(tmp_path)] == [(3, None), (90, None), (2, 1)]


@torch.no_grad()
def ruin(made, step):
    """Scramble the bijection in step 14, unless the fit has become more careful."""
    if step == 14 and made.rate_factor == 1:
        for values in made.model.bijection.parameters():
            values += 0.5 * torch.randn(values.shape, generator=torch.Generator().manual_seed(0))


@pytest.mark.slow
@pytest.mark.parametrize("name", ["motion-model", "omnimotion-fast"])
def test_a_fit_that_is_stopped_around_its_collapse_ends_with_the_same_bits(name, tmp_path):
    expected = fitted(tmp_path / "whole", name, 40, ruin)
    assert [row.get("retries") for row in jsonl(tmp_path / "whole")] == [None, 1, 1, 1]

    def stopping_at(stop):
        return lambda made, step: (ruin(made, step), step == stop and signal.raise_signal(signal.SIGTERM))

    for stop in (12, 16, 19, 13):  # before the damage, after it, in the step that notices it, and in the second try
        with pytest.raises(SystemExit):
            fitted(tmp_path, name, 40, stopping_at(stop))
    fitted(tmp_path, name, 40, ruin, checkpoint_seconds=1e-9)
    resumed = fitted(tmp_path, name, 40)  # as if it had been killed after its last checkpoint
    for made in (expected, resumed):
        made.write_depth_maps()
    assert same_state(resumed.state(), expected.state())
    assert timeless(jsonl(tmp_path)) == timeless(jsonl(tmp_path / "whole"))


@pytest.mark.slow
def test_a_stored_or_saved_model_warns_as_the_fresh_one(tmp_path, caplog):
    def warnings_of(call):
        caplog.clear()
        return call(), [record.message for record in caplog.records if record.levelname == "WARNING"]

    def fit(folder):
        optimize = {"learning_rate": 1e-9, "depth_learning_rate": 1e-9, "depth_from_tracks": False}
        options = small("cadex-fast", 1, optimize=optimize, long_tracks={"per_frame": 400})
        return everypoint.fit(images(), "cadex-fast", options=options, folder=folder, store=tmp_path / "store")

    model, fresh = warnings_of(lambda: fit(tmp_path / "a"))
    assert ["the fit has missed what moves" in sentence for sentence in fresh] == [True]
    model.save(tmp_path / "saved.pt")
    assert warnings_of(lambda: fit(tmp_path / "b"))[1] == fresh
    assert warnings_of(lambda: everypoint.load_model(tmp_path / "saved.pt"))[1] == fresh

    model.dense(0, cell=2).save(tmp_path / "dense.npz")
    confidence = everypoint.load_dense(tmp_path / "dense.npz").confidence[1:4]  # in cells of 2 px
    square, background = confidence[:, 12:19, 10:17], confidence[:, 4:28, 34:44]
    assert np.quantile(square, 0.9) < 0.25
    assert np.quantile(background, 0.1) > 0.25  # without features, no confidence is high


@pytest.mark.slow
@pytest.mark.parametrize("name", ["motion-model", "cadex-fast", "omnimotion-fast"])
def test_training_on_starts_with_the_finished_weights_and_depth(name, monkeypatch):
    monkeypatch.setattr("everypoint.motion.backends.cpu.backend.LOOPS", {})
    tracks = exact_tracks(count=300)
    frozen = {"nvp": {"freeze_code": 0.5}} if name == "omnimotion-fast" else {}
    finished = trained(name, 4, tracks=tracks, model=frozen)
    near, far = finished.depth_range
    (finished.guide or finished.depth).map.data.fill_(near + 0.75 * (far - near))
    made = trainer(name, tracks=tracks)
    made.start_from(finished)
    assert same_state(made.model.state_dict(), finished.state_dict())
    assert made.surface.maps((8, 8)).numpy() == pytest.approx(0.5, abs=1e-4)
    made.step(0)
    assert all(values.requires_grad for values in made.model.bijection.parameters())


@pytest.mark.slow
def test_a_finished_model_that_the_first_steps_ruin_is_trained_again_more_carefully(tmp_path):
    tracks = exact_tracks(count=300)
    made = trainer("motion-model", steps=2, tracks=tracks, optimize={"learning_rate": 30})
    made.start_from(trained("motion-model", 2, tracks=tracks))
    Fitting(made, Checkpoints(tmp_path / "checkpoints", "f")).train()
    first, last = rows = load_rows(tmp_path / "train.jsonl")
    assert (first["step"], last["step"]) == (0, 2)
    assert "It returned to its last good state" in collapse(rows)
