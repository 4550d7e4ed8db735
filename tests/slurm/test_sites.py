"""Sites with their own rules: either the check says "Ready" and the run succeeds, or both fail and name the cause."""

import re

import pytest

from tests.slurm.cluster import NODES
from tests.unit.supervision.long_tracks.made import small
from tests.workflow.conftest import add_scene

pytestmark = pytest.mark.slurm
PARTITIONS = {"strict": 0, "slices": 2}
SETTINGS = {"slurm_account": 4711, "qos": "'normal'", "mem_mb_per_cpu": 2000, "gres": "'shard:2'"}  # see job_submit.lua
LONG_FIT = {"gpu": 1, "needed_gpus": 1, "mem_mb": 7000}  # what the plan requests for a fit that keeps a GPU busy
FIT_ON_GPU = {"set-resources": {"optimize": LONG_FIT}}


@pytest.fixture
def folder(workspace, monkeypatch):
    """A fast model, for a user whose defaults would hide all its jobs, on nodes without a network."""
    monkeypatch.setenv("EVERYPOINT_OFFLINE", "1")
    for client in ("SQUEUE", "SCANCEL", "SINFO"):
        monkeypatch.setenv(f"{client}_PARTITION", "urgent")
    options = {"motion-model": small("motion-model", 20)}
    found = workspace(methods=["motion-model"], overrides=options, overlay={"enabled": True})
    add_scene(found.videos, "clip", frames=4, truth=False)
    found.edit_profile(PARTITIONS, SETTINGS, **FIT_ON_GPU)
    yield found
    found.cluster.wait(lambda: not found.cluster.jobs(), 10, "the queue to be empty")


def assert_both_fail(folder, cause: str) -> None:
    checked = folder.check()
    assert checked.code == 1, checked.output
    assert re.search(f"^failed .*{cause}", checked.output, re.MULTILINE), checked.output
    folder.submit(modules=None)
    run = folder.wait()
    assert run.code == 1
    assert re.search(cause, run.output.splitlines()[-1]), run.output
    assert "Trying to restart" not in run.output
    assert "Traceback" not in run.output, run.output


def test_with_all_settings_the_check_is_ready_and_a_fast_model_runs_despite_a_bad_node(folder, monkeypatch):
    checked = folder.check(forks=False)
    assert (checked.code, checked.output.splitlines()[-2]) == (0, "Ready."), checked.output
    assert "its jobs go to slices, strict" in checked.output
    assert "ok slices: matches" in checked.output

    first, second = NODES  # an idle SLURM chooses the first
    monkeypatch.setenv("BROKEN_GPU_NODE", first)
    monkeypatch.setenv("SLURM_JOB_ID", "999999")  # the driver is a job itself
    summary = folder.on_slurm().output.rpartition(" done in ")[2]
    numbers = re.findall(r"submitted with SLURM jobid (\d+)", folder.output)
    assert ["shard:2" in folder.cluster.shown(number) for number in numbers] == [False, True, True, False]
    assert f"avoid the node {first}, where one has failed: torch cannot use the GPU" in summary
    assert f"On {second}, torch cannot use this machine's GPU, so this runs on the CPU" in summary
    assert "results/report.html" in summary
    assert (folder.results / "clip/overlay/motion-model/overlay.mp4").exists()
    folder.submit("-n", modules=None)
    assert "Nothing to be done" in folder.succeeded().output


@pytest.mark.parametrize(
    ("changes", "cause"),
    [
        ({"slurm_account": "'visoin'"}, "Invalid account.*; set slurm_account"),
        ({"qos": None}, "Jobs must name a QOS.*; set qos"),
        ({"qos": None, "slurm_extra": "'--qos=normal'"}, "slurm_extra must not set .*; set qos"),
        ({"mem_mb_per_cpu": None}, "Request memory with --mem-per-cpu.*; set mem_mb_per_cpu"),
    ],
)
def test_a_wrong_setting(folder, changes, cause):
    folder.edit_profile(PARTITIONS, SETTINGS | changes, **FIT_ON_GPU)
    assert_both_fail(folder, cause)


def test_one_rule_requests_a_whole_gpu_where_there_are_only_shares(folder):
    folder.edit_profile(PARTITIONS, SETTINGS, **{"set-resources": {"optimize": LONG_FIT | {"gres": "'gpu:1'"}}})
    assert_both_fail(folder, "GPUs are shared.*; set gres")


def test_weights_that_cannot_be_downloaded(folder):
    folder.configure(
        overrides={"chain": {"flow": {"kind": "raft", "weights": "raft-things"}}}, device="cpu", assets="empty"
    )
    assert_both_fail(folder, "assets fetch raft-things")
