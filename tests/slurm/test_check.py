"""``everypoint check --slurm`` on a real SLURM, whose GPUs torch cannot use."""

import os
import subprocess
import sys

import pytest

pytestmark = pytest.mark.slurm


def test_each_partition_is_checked_in_a_job_and_an_unusable_gpu_is_named(cluster, tmp_path):
    command = [sys.executable, "-m", "everypoint", "check", "--stages", "matches", "--slurm"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    output = " ".join(done.stdout.split())
    assert done.returncode == 1, done.stderr
    assert "ok cpu: shared folder" in output
    assert "ok gpu: shared folder" in output
    assert "failed gpu: GPU the driver does not start CUDA" in output
    assert "Not ready: see the lines above for gpu: GPU." in output
    assert os.listdir(tmp_path) == ["everypoint-check.txt"]
    assert "CUDA_VISIBLE_DEVICES=" in (tmp_path / "everypoint-check.txt").read_text()
