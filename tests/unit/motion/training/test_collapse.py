"""A collapse of the held-out error is reported and undone, and a finished model can be trained further."""

import signal

import pytest
import torch

from everypoint.applications.report.data import PresetReport, VideoReport
from everypoint.base.artifacts.checkpoint import Checkpoints
from everypoint.base.artifacts.runs.fit_log import collapse, fit_warnings, load_rows
from everypoint.motion.training.loop import Fitting
from tests.unit.motion.inputs.long_tracks.made import exact_tracks, trained, trainer
from tests.unit.motion.training.made import jsonl, same_state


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
    assert collapse(rows_of([2, 24, 2.5], key)).endswith("It recovered later")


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
    """Of the model as it would be saved, in px."""
    made.write_depth_maps()
    batch = made.sampler.gather(made.sampler.rows[::5])
    with torch.no_grad():
        return float((made.model.transport(batch.xy_i, batch.i, batch.j).xy - batch.xy_j).norm(dim=-1).median())


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "choice"), [("motion-model", "restore"), ("omnimotion-fast", "restore"), ("motion-model", "warn")]
)
def test_the_last_good_state_survives_a_collapse_and_a_restart(name, choice, tmp_path, caplog):
    def fit():
        made = trainer(name, tracks=exact_tracks(count=600), optimize={"log_every": 5, "on_collapse": choice})

        @torch.no_grad()
        def disturb(step):
            if step == 5:
                good.update({key: values.clone() for key, values in made.model.bijection.state_dict().items()})
                for values in made.model.bijection.parameters():
                    values += 0.5 * torch.randn(values.shape, generator=torch.Generator().manual_seed(0))
            if step == 11:
                signal.raise_signal(signal.SIGTERM)
            before(step)

        before = made.before
        made.before = disturb
        Fitting(made, Checkpoints(tmp_path / "checkpoints", "f")).train()
        return made

    good = {}
    with pytest.raises(SystemExit):
        fit()
    made = fit()
    restored = choice == "restore"
    assert "collapsed after step 5" in caplog.text
    assert ("the state of step 5" in collapse(load_rows(tmp_path / "train.jsonl"))) == restored
    assert same_state(dict(made.model.bijection.state_dict()), good) == restored
    assert (answers_error(made) < jsonl(tmp_path)[0]["error"] + 1) == restored


@pytest.mark.slow
@pytest.mark.parametrize("name", ["motion-model", "cadex-fast", "omnimotion-fast"])
def test_training_on_starts_with_the_finished_weights_and_depth(name, monkeypatch):
    monkeypatch.setattr("everypoint.motion.layers.couplings.COMPILED", ())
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
def test_a_finished_model_that_the_first_steps_ruin_has_collapsed(tmp_path):
    tracks = exact_tracks(count=300)
    made = trainer("motion-model", steps=2, tracks=tracks, optimize={"learning_rate": 30})
    made.start_from(trained("motion-model", 2, tracks=tracks))
    Fitting(made, Checkpoints(tmp_path / "checkpoints", "f")).train()
    assert "The model is the state of step 0" in collapse(load_rows(tmp_path / "train.jsonl"))
