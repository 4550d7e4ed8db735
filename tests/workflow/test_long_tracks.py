"""Models that learn from long tracks, through the whole workflow; and the models of an earlier release."""

import numpy as np
import pytest

import everypoint
from everypoint.base.artifacts import atomic
from tests.unit.correspondences.features.test_resnet import random_resnet
from tests.unit.supervision.long_tracks.made import small
from tests.workflow.conftest import add_scene
from tests.workflow.zygote import RENDERS

METHODS = ["motion-model", "cadex-fast", "omnimotion-fast"]


@pytest.fixture(scope="module")
def workflow(workspace):
    folder = workspace()
    features = {"kind": "resnet", "weights": random_resnet(folder.folder)[1]}
    overrides = {name: small(name, 40, features=features) for name in METHODS}
    folder.configure(methods=METHODS, overrides=overrides, overlay={"max_side": 128})
    add_scene(folder.videos, "scene")
    folder.first = folder.finished(environment={RENDERS: "1"})
    return folder


def test_one_set_of_tracks_teaches_all_and_a_second_run_does_nothing(workflow):
    assert [workflow.first.rules.count(rule) for rule in ("features", "long_tracks", "optimize")] == [0, 1, 3]
    assert workflow.finished().jobs == []
    for name in METHODS:
        scores = atomic.read_json(workflow.results / "scene" / "evaluate" / name / "metrics.json")["modes"]["strided"]
        assert scores["average_pts_within_thresh"] > 0.5  # points that stand still reach a third
        pictures = np.load(workflow.results / "scene" / "pseudo_depth" / name / "pseudo_depth.npy")
        assert pictures.shape == (6, 171, 256)  # the most that a picture gets, since the fit enlarges the frames
    page = (workflow.results / "report.html").read_text()
    assert "Pseudo-depth of scene" in page
    assert page.count("these flows were checked during chaining") == page.count("median error is") >= 2 * len(METHODS)


def test_python_gives_the_same_tracks(workflow):
    stored, video = everypoint.load_tracks(workflow.tracks("scene", "motion-model")), workflow.videos / "scene"
    fitted = everypoint.fit(video, options=workflow.config["overrides"]["motion-model"])
    for model in (fitted, everypoint.load_model(workflow.results / "scene/optimize/motion-model/model.pt", video)):
        assert np.array_equal(model.track(stored.queries).xy, stored.xy)
