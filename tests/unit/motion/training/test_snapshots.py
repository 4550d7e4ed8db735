"""Snapshots during training score the model as the evaluation does, and never change the fit."""

import signal

import numpy as np
import pytest

from everypoint.base.artifacts.checkpoint import Checkpoints
from everypoint.base.artifacts.runs.fit_log import snapshot_path
from everypoint.base.track_arrays import empty_tracks
from everypoint.motion.training import snapshots
from everypoint.motion.training.loop import Fitting
from everypoint.motion.training.snapshots import Snapshots, model_scores
from tests.unit.motion.training.made import jsonl, same_state
from tests.unit.supervision.long_tracks.made import SIZE, exact_tracks, random_queries, trainer, truth


def annotations(count=40):
    xy, visible, _ = truth(random_queries(count))
    return (xy + 0.5) / SIZE[::-1], ~visible


@pytest.mark.parametrize(("off", "share"), [(0.0, 1.0), (3.0, 0.6), (20.0, 0.0)])
def test_scores_are_measured_in_256_pixels(off, share, monkeypatch):
    """The true tracks, moved by ``off`` px of 256x256 in a frame that is not square: 3 px pass 3 of 5 thresholds."""

    def moved_truth(model, queries):
        xy, visible, _ = truth(queries)
        found = empty_tracks(xy.shape[1], queries)
        found.tracks[:], found.visible[:] = xy.swapaxes(0, 1) + np.array([0, off * SIZE[0] / 256]), visible.T
        return found

    monkeypatch.setattr(snapshots, "model_tracks", moved_truth)
    scores = model_scores(type("Model", (), {"frame_size": SIZE, "calibrated": False}), annotations())
    assert scores == pytest.approx(
        {"average_jaccard": share, "average_pts_within_thresh": share, "occlusion_accuracy": 1.0}
    )


def test_a_video_without_annotated_points_has_no_scores():
    assert model_scores(None, (np.zeros((0, 10, 2), np.float32), np.zeros((0, 10), bool))) == {}


def fit(name, folder, every=None, stop_at=None):
    made = trainer(name, steps=22, tracks=exact_tracks(count=600), optimize={"log_every": 4})
    made.after = lambda step: step == stop_at and signal.raise_signal(signal.SIGTERM)
    observer = every and Snapshots(folder, every, annotations())
    Fitting(made, Checkpoints(folder / "checkpoints", "f"), snapshots=observer).train()
    made.write_depth_maps()
    return dict(made.model.state_dict())


@pytest.mark.slow
@pytest.mark.parametrize("name", ["motion-model", "cadex-fast", "omnimotion-fast"])
def test_snapshots_survive_a_restart_and_change_nothing(name, tmp_path):
    plain, watched = tmp_path / "plain", tmp_path / "watched"
    with pytest.raises(SystemExit):
        fit(name, watched, every=6, stop_at=10)
    assert same_state(fit(name, watched, every=6), fit(name, plain))
    rows = jsonl(watched)
    assert [row["error"] for row in rows if "error" in row] == [row["error"] for row in jsonl(plain)]
    scored = [row["step"] for row in rows if "average_jaccard" in row]
    assert scored == [6, 12, 18, 22]
    assert sorted((watched / "snapshots").iterdir()) == [snapshot_path(watched, step) for step in scored]


@pytest.mark.slow
def test_a_new_fit_removes_the_pictures_of_the_one_before(tmp_path):
    stale = snapshot_path(tmp_path, 999)
    stale.parent.mkdir()
    stale.touch()
    fit("motion-model", tmp_path)
    assert not stale.exists()
