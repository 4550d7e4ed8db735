"""The log of a fit: errors of moving and still points apart, the warning, and the phases."""

import signal

import numpy as np
import pytest
import torch

from everypoint.base.artifacts.checkpoint import Checkpoints
from everypoint.base.artifacts.runs.fit_log import missed_motion
from everypoint.motion.fit import prepare
from everypoint.motion.training.loop import Fitting
from tests.unit.motion.training import made as on_matches
from tests.unit.supervision.long_tracks import made as on_tracks


def knowing_the_camera(made, step):
    """The trainer, whose model now moves all points by ``step`` (x, y) per frame."""
    made.predicted = lambda batch, _: batch.xy_i + (batch.j - batch.i)[:, None] * torch.tensor(step)
    return made


@pytest.mark.slow
def test_a_model_of_the_camera_alone_is_noticed_on_long_tracks(tmp_path):
    made = knowing_the_camera(on_tracks.trainer("motion-model", steps=1), on_tracks.BACKGROUND[4:])
    made.step = lambda _: {"loss": torch.ones(())}
    Fitting(made, Checkpoints(tmp_path / "checkpoints", "f")).train()
    last = on_matches.jsonl(tmp_path)[-1]
    assert max(last["error"], last["error_still"]) < 0.01
    assert last["error_moving"] == pytest.approx(last["motion"], abs=0.01)
    assert last["motion"] > 20
    assert "the fit has missed what moves" in missed_motion([last])


@pytest.mark.slow_repeats
@pytest.mark.parametrize("own", [0, 3])
def test_matches_are_told_apart_if_something_moves(own):
    start = np.random.default_rng(0).uniform(8, 24, (8000, 2))  # 60 moving matches are held out; 20 are needed
    end = start + np.where(start[:, :1] < 11, [1, own], [1, 0])
    table = on_matches.table({(0, 1): (start, end), (1, 0): (end, start)}, 2)
    preset = on_tracks.load_preset("cadex", {"cadex": {"model": on_tracks.PLANES}})
    errors = knowing_the_camera(prepare(table, preset, "cpu", 0), (1.0, 0.0)).held_out_errors()
    apart = {"error_moving": own, "error_still": 0, "motion": own} if own else {}
    assert errors == pytest.approx({"error": 0} | apart, abs=0.05)  # the table stores fixed-point numbers


@pytest.mark.slow
def test_a_row_is_of_one_phase_also_after_a_resume(tmp_path):
    def fit(stop):
        made = on_tracks.trainer("motion-model", steps=30, optimize={"log_every": 10, "per_frames": None})
        plan = made.plan
        made.plan = lambda step: plan(step)._replace(flags=(step >= 14,))
        made.update = lambda _, plan: {"loss": torch.tensor(5.0 if plan.flags[0] else 1.0)}
        made.after = lambda step: step == stop and signal.raise_signal(signal.SIGTERM)
        knowing_the_camera(made, (0.0, 0.0))
        Fitting(made, Checkpoints(tmp_path / "checkpoints", "f")).train()

    with pytest.raises(SystemExit):
        fit(16)
    fit(None)
    assert [(row["phase_start"], row["loss"]) for row in on_matches.jsonl(tmp_path)] == [(1, 1), (15, 5), (15, 5)]
