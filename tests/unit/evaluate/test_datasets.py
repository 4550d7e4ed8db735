"""The scores on folders in the layouts of the field's data sets, against those of their authors' code."""

import json

import numpy as np
import pytest

from everypoint.__main__ import main
from everypoint.evaluate.files import load_ground_truth
from tests.fakes.dataset_folders import WRITERS, noisy, wandering

SCENES = {  # frame size, frames and tracks; the authors' loaders of the first two accept only the real size
    "pointodyssey": ((540, 960), 40, 700),
    "crohd": ((1080, 1920), 130, 40),
    "kubric": ((128, 128), 24, 60),
    "dynamic-replica": ((72, 128), 30, 60),
    "egopoints": ((270, 480), 61, 60),
}
# What the authors' loaders and metrics give for these folders and the noisy tracks, in the units of metrics.json:
# aharley/pips2 at 8b5bd9e, facebookresearch/co-tracker at 82e02e8, google-deepmind/tapnet at c2cbab8, and EgoPoints.
AUTHORS = {
    "pointodyssey": {"d_avg": 69.3324, "survival_16": 87.2559, "median_l2": 3.30673, "queries": 256},
    "crohd": {"d_avg": 65.7973, "survival_16": 82.0588, "median_l2": 3.47803, "queries": 34},
    "dynamic-replica": {
        "accuracy_visible": 0.734483,
        "accuracy_occluded": 0.572277,
        "accuracy": 0.687338,
        "survival_50": 0.997917,
        "queries": 48,
        "aj_rd": 0.411231,
    },
    "egopoints": {
        "d_avg": 70.0556,
        "median_l2": 2.63848,
        "accuracy_8_to_24": 0.919444,
        "reidentification": 0.73913,
        "in_view_accuracy": 0.986111,
        "out_of_view_accuracy": 0.972222,
        "visibility_accuracy": 0.896505,
    },
    "kubric": {"average_jaccard": 0.52199, "average_pts_within_thresh": 0.724434, "occlusion_accuracy": 0.895089},
}
NAMES = [pytest.param(name, marks=pytest.mark.slow if name != "egopoints" else ()) for name in SCENES]


def prediction(name, clip, *, perfect=False):
    """Tracks [T, N, 2] in raster pixels, and their visibility."""
    xy = clip.labels.xy
    if name == "egopoints":  # which has no positions for points out of view
        xy = wandering(*SCENES[name]).xy + 0.5
    return (xy, clip.labels.visible) if perfect else noisy(xy, clip.labels.visible, clip.size)


def scores_of(name, folder, capsys, *, perfect=False):
    """The scores that ``everypoint evaluate`` prints."""
    root = WRITERS[name](folder / name, wandering(*SCENES[name]))
    (truth,) = load_ground_truth(root)
    xy, visible = prediction(name, truth.clip, perfect=perfect)
    np.savez(folder / "mine.npz", tracks=xy, visibility=visible, frame_size=truth.clip.size)
    mode = ["--query-mode", "first"] if name == "kubric" else []
    assert main(["evaluate", str(folder / "mine.npz"), str(root), "--json", *mode]) == 0
    (scores,) = json.loads(capsys.readouterr().out)["mean"].values()
    return scores


@pytest.mark.parametrize("name", NAMES)
def test_noisy_tracks_get_the_authors_figures(name, tmp_path, capsys):
    scores = scores_of(name, tmp_path, capsys)
    assert {key: scores[key] for key in AUTHORS[name]} == pytest.approx(AUTHORS[name], rel=1e-5)  # six digits


@pytest.mark.parametrize("name", NAMES)
def test_perfect_tracks_score_100(name, tmp_path, capsys):
    scores = scores_of(name, tmp_path, capsys, perfect=True)
    in_other_units = {"d_avg": 100, "survival_16": 100, "median_l2": 0}
    keys = {*AUTHORS[name], "average_jaccard", "aj_rd"} - {"queries"}
    expected = {key: in_other_units.get(key, 1) for key in keys}
    assert {key: scores[key] for key in keys} == pytest.approx(expected, abs=1e-3)  # positions are float32


def test_the_command_writes_the_queries_of_the_protocol_at_its_size(tmp_path):
    root = WRITERS["egopoints"](tmp_path / "set", scene := wandering((96, 128), 6, 5), "cooking")
    assert main(["queries", str(root), str(tmp_path / "out")]) == 0
    expected = np.insert(4 * (scene.xy[0] + 0.5), 0, 0, axis=1)
    np.testing.assert_allclose(np.load(tmp_path / "out" / "cooking.queries.npz")["queries"], expected, atol=1e-3)
