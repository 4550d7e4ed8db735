"""Dense tracks as a result of the workflow, and a grid beside the ground truth."""

import re

import numpy as np
import pytest

import everypoint
from everypoint.base.artifacts import atomic
from tests.workflow.conftest import add_scene
from tests.workflow.zygote import RENDERS

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def workflow(workspace):
    folder = workspace(methods=["motion-model", "draft"])
    add_scene(folder.videos, "clip")
    folder.finished()
    folder.keys = folder.config
    return folder


def test_dense_tracks_are_off_by_default_and_then_run_alone_and_equal_those_of_python(workflow):
    assert not (workflow.results / "clip/dense").exists()
    workflow.configure(**workflow.keys, dense={"frames": [0, 3, 50]})
    run = workflow.finished()
    assert set(run.rules) == {"dense", "report"}
    assert "dense.frames has no effect on draft" in run.output
    assert "left out, because only 6 frames are used" in workflow.logs()
    files = sorted(workflow.results.glob("clip/dense/*/*.npz"))
    assert [f"{path.parent.name}/{path.stem}" for path in files] == ["motion-model/frame-0", "motion-model/frame-3"]
    stored = everypoint.load_dense(files[1])
    direct = everypoint.load_model(workflow.results / "clip/optimize/motion-model/model.pt").dense(3)
    assert (stored.frame, stored.depth.shape) == (3, (6, 64, 96))
    assert np.abs(stored.at(5)[0] - direct.at(5)[0]).max() <= stored.unit  # threads may round differently
    assert workflow.finished("-n").jobs == []


def test_the_dry_run_states_the_size_of_dense_tracks(workflow):
    keys = {"frames": {"resize": [480, 640]}, "dense": {"frames": [0, 1], "methods": ["motion-model"]}}
    workflow.configure(**workflow.keys | keys)
    megabytes = re.search(r"on disk: .*dense ([\d.]+) MB", workflow.finished("-n").output)[1]
    assert float(megabytes) == pytest.approx(
        2 * 6 * 64 * 96 * 4.5e-6, rel=0.4
    )  # 4 to 5 bytes per original pixel and frame


def test_coarser_cells_are_an_option(workflow):
    workflow.configure(**workflow.keys, dense={"frames": [0], "cell": 8, "methods": ["motion-model"]})
    assert set(workflow.finished().rules) == {"dense", "report"}
    assert everypoint.load_dense(workflow.results / "clip/dense/motion-model/frame-0.npz").depth.shape == (6, 8, 12)


def test_former_dense_tracks_return_from_the_store_under_their_new_name(workflow):
    keys = {"methods": ["mine"], "variants": {"mine": {"preset": "motion-model"}}, "dense": {"frames": [0, 3, 50]}}
    workflow.configure(**workflow.keys | keys)
    assert "restore_dense" in workflow.finished("--", "results/clip/dense/mine").rules
    assert everypoint.load_dense(workflow.results / "clip/dense/mine/frame-3.npz").meta["preset"] == "mine"
    assert not list(workflow.results.rglob("edited"))


def test_a_grid_of_the_usual_size_joins_the_ground_truth_and_changes_no_score(workflow):
    def results():
        scores = atomic.read_json(workflow.results / "clip/evaluate/draft/metrics.json")["modes"]["strided"]
        return everypoint.load_tracks(workflow.tracks("clip", "draft")).query_ids.tolist(), scores["average_jaccard"]

    scored, jaccard = results()
    workflow.configure(**workflow.keys | {"queries": {"grid": 32}, "table": {"name": "main"}})
    workflow.finished("--", "results/report/experiments/main/videos/clip/grid.pdf", environment={RENDERS: "1"})
    assert results() == ([*scored, *(f"grid-{n}" for n in range(32 * 21))], pytest.approx(jaccard, abs=1e-3))
    pictures = workflow.results / "report/experiments/main/videos/clip"
    assert "Ground truth" in (pictures / "trails.svg").read_text("utf-8")
    for name in ("grid", "depth", "canonical"):
        assert 'id="axes_3"' in (pictures / f"{name}.svg").read_text("utf-8")
