"""The arguments with which a job starts in the image. tests/workflow/test_image.py runs the real one."""

import itertools
import shlex
from types import SimpleNamespace

import pytest

from everypoint.pipeline.plan.patches.apptainer import apptainer_arguments


def arguments(command=(), **values):
    job = {"input": [], "output": ["tracks.npz"], "wildcards": {}, "resources": {}}
    return shlex.split(apptainer_arguments(SimpleNamespace(**job | values, singularity_args="--own"), list(command)))


def bound(**values):
    return {folder for flag, folder in itertools.pairwise(arguments(**values)) if flag == "--bind"}


@pytest.mark.parametrize(("resources", "has_gpu"), [({"gpu": 0}, False), ({"gpu": 1}, True), ({"gres": "gpu:1"}, True)])
def test_only_jobs_with_a_gpu_get_its_driver(resources, has_gpu):
    words = arguments(resources=resources)
    assert ("--nv" in words, words[-1]) == (has_gpu, "--own")


def test_links_options_and_caches_are_bound_but_no_folder_of_the_system(tmp_path, monkeypatch):
    (tmp_path / "0.png").symlink_to("/var/log/0.png")
    assert "/var/log" not in bound()
    assert "/var/log" in bound(input=[tmp_path])
    assert "/var/log" in bound(command=['--options={"flow": {"weights": "/var/log/raft.pth"}}'])
    assert not {"/", "/etc", "/usr"} & bound(command=["/", "/etc/hosts", "/usr/share/x", "long " * 999])
    monkeypatch.setenv("EVERYPOINT_ASSETS", "/var/log/assets")
    assert "/var/log" in bound()
