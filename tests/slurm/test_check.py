"""``everypoint check --slurm`` on a real SLURM, whose GPUs torch cannot use. test_sites.py compares it with runs."""

import pytest

from tests.workflow.conftest import add_scene

pytestmark = pytest.mark.slurm


@pytest.fixture
def folder(workspace):
    found = workspace(methods=["motion-model"])
    add_scene(found.videos, "clip", frames=4, truth=False)
    return found


def test_each_partition_is_checked_in_a_job_and_an_unusable_gpu_is_named(folder):
    checked = folder.check()
    assert checked.code == 1, checked.output
    assert "ok cpu: shared folder" in checked.output
    assert "ok gpu: shared folder" in checked.output
    assert "failed gpu: GPU the driver does not start CUDA" in checked.output
    assert "Not ready: see the lines above for gpu: GPU." in checked.output
    assert "CUDA_VISIBLE_DEVICES=" in (folder.folder / "everypoint-check.txt").read_text()
    assert not folder.results.exists()


def test_a_job_that_does_not_start_is_cancelled(folder):
    folder.edit_profile({"cpu": 0}, {"slurm_extra": "'--hold'"})
    checked = folder.check("cpu", "--wait=0", "--account=other", forks=False)  # a fork gets no SIGINT
    assert "with -A other -p cpu" in checked.output
    assert "was cancelled while it waited (JobHeldUser)" in checked.output
    assert "Ready" not in checked.output
    assert not folder.cluster.jobs()
