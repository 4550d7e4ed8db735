"""What a fit requests from a real cluster, and what a time limit costs."""

import re

import pytest

from tests.slurm.cluster import NODES
from tests.slurm.conftest import overrides
from tests.unit.supervision.long_tracks.made import small
from tests.workflow.conftest import add_scene

pytestmark = pytest.mark.slurm


def test_a_training_that_runs_out_of_time_goes_on_without_a_retry(workspace):
    folder = workspace(methods=["motion-model"], overrides=overrides(10**7))
    add_scene(folder.videos, "alpha", frames=4, truth=False)
    folder.finished("--until", "matches", "queries")
    folder.submit("--retries", "0", "--set-resources", "optimize:runtime=1")
    number = folder.job("optimize alpha motion-model")
    try:
        folder.until(lambda: folder.resumed_after("alpha"), "its second turn")
        assert folder.submissions("optimize alpha motion-model") == [number]
        assert "Restarts=1" in folder.cluster.shown(number)
    finally:
        folder.cluster.call("scancel", number)
        folder.wait()


def test_a_fit_gets_its_gpu_by_gres_within_the_time_limit_and_names_each_node_where_it_is_unusable(workspace):
    folder = workspace(methods=["motion-model"], overrides=overrides(10**9))  # a fit of months
    add_scene(folder.videos, "alpha", frames=4, truth=False)
    folder.finished("--until", "matches", "queries")
    folder.submit("--default-resources", "gres='gpu:h200:1'", modules=None)
    run = folder.wait()
    number, _, _ = folder.submissions("optimize alpha motion-model")
    assert sorted(re.findall(r"avoid the node (\w+)", run.output.rpartition(" done in ")[2])) == sorted(NODES), (
        run.output
    )
    assert {"Partition=gpu", "TimeLimit=1-00:00:00", "TresPerNode=gres:gpu:h200:1"} <= set(
        folder.cluster.shown(number).split()
    )
    assert run.output.splitlines()[-1].startswith("alpha: optimize motion-model failed: torch cannot use the GPU")


def test_a_shard_of_motion_model_holds_no_gpu(workspace):
    options = {"motion-model": small("motion-model", 20)}
    folder = workspace(methods=["motion-model"], overrides=options, shards={"size": 1})
    add_scene(folder.videos, "alpha", frames=4, truth=False)
    folder.on_slurm(modules=None)
    (number,) = folder.submissions("tracks motion-model 00000")
    shown = folder.cluster.shown(number)
    assert "Partition=cpu" in shown
    assert "gpu:" not in shown
