"""A video that several jobs share: the same tracks, bit for bit, and cut again without a trace of the old cut."""

import pytest

from everypoint.applications.report.collect import shard_logs
from tests.unit.correspondences.flow.weights import formula_weights
from tests.workflow.conftest import TINY, add_scene, sha256

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def workflow(workspace, tmp_path_factory):
    """One run of one job a stage, then several."""
    import torch

    weights = tmp_path_factory.mktemp("weights") / "raft.pth"
    torch.save(formula_weights(small=True), weights)
    folder, features = workspace(), {"kind": "raft-encoder", "weights": str(weights)}
    add_scene(folder.videos, "scene", frames=7)

    overrides = TINY["overrides"] | {"motion-model": TINY["overrides"]["motion-model"] | {"features": features}}

    def configure(minutes):
        folder.configure(methods=["motion-model"], overrides=overrides, jobs={"minutes": minutes})

    configure(10)
    folder.first = folder.finished()
    folder.before = sha256(folder.tracks("scene", "motion-model"))
    configure(1e-6)
    folder.second = folder.finished("--forcerun", "flow", "features")  # else the features and the model would stay
    return folder


def test_one_job_each(workflow):
    once = ["evaluate", "features", "flow", "frames", "matches", "optimize", "queries", "report", "tracks"]
    assert workflow.first.rules == once


def test_several_jobs_each_and_their_features_joined(workflow):
    again = ["evaluate", "features", *["features_part"] * 2, *["flow"] * 2, "matches", "optimize", "report", "tracks"]
    assert workflow.second.rules == again


def test_the_tracks_are_the_same(workflow):
    assert sha256(workflow.tracks("scene", "motion-model")) == workflow.before


def test_the_parts_are_gone_and_the_whole_is_there(workflow):
    (features,) = (workflow.results / "scene" / "features").iterdir()
    assert sorted(path.name for path in features.rglob("features.*")) == ["features.json", "features.npy"]


def test_nothing_is_left_to_do(workflow):
    assert workflow.finished().jobs == []


def test_the_report_counts_the_jobs_of_the_newest_cut(workflow):
    logs = workflow.results / "scene" / "logs"
    (key,) = {path.name.rpartition(".")[0].rpartition(".")[0] for path in logs.glob("flow.*.log")}
    assert len(list(logs.glob("flow.*.log"))) == 3  # that of the first cut is still there
    assert list(shard_logs(logs, [f"{key}.*"])) == [f"{key}.{shard}of2" for shard in (1, 2)]
