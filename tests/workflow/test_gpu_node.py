"""Real runs on a mock node with four GPUs. Plug-ins note the GPU that CUDA would show while they are imported."""

import os

import pytest

from everypoint.pipeline.jobs import devices
from tests.plugins import install, install_page
from tests.unit.supervision.long_tracks.made import small
from tests.workflow.conftest import add_mp4, add_scene, frames_of

pytestmark = pytest.mark.slow
NODE = {devices.STAND_INS: "0,1,2,3", devices.CLAIMED: "none"}
SHARDS, AT_ONCE = (8, 4) if os.environ.get("EVERYPOINT_LONG_TESTS") else (2, 2)
NOTE_THE_GPU = """
import os, pathlib, time
GPU = os.environ.get("CUDA_VISIBLE_DEVICES")
"""
TRACKER = """
import numpy as np
from everypoint.plugins import Tracker

@Tracker(seconds_per_frame=0.01, megabytes=10)
def track(frames, queries, device):
    os.mkdir(f"busy-{GPU}")  # fails if another job is using it
    pathlib.Path(f"used-{GPU}-{os.getpid()}").touch()
    deadline = time.monotonic() + 120
    while len(list(pathlib.Path().glob("used-*"))) < AT_ONCE and time.monotonic() < deadline:  # a barrier
        time.sleep(0.1)
    os.rmdir(f"busy-{GPU}")
    return np.repeat(queries[None, :, 1:], len(frames), 0), np.ones((len(frames), len(queries)))
"""


def run_on_node(folder, environment, *extra):
    environment |= NODE | {"TMPDIR": str(folder.folder)}
    return folder.finished(*extra, "--resources", "gpu=4", "mem_mb=99000", "--cores", "16", environment=environment)


def test_shards_spread_over_the_gpus_and_share_none(workspace, tmp_path):
    folder = workspace(methods=["probe"], overrides={}, queries={"grid": 2}, shards={"size": 1})
    for number in range(SHARDS):
        add_mp4(folder.videos, f"clip{number}", frames_of("two_planes", 10)[number : number + 2])
    (tmp_path / "probe.py").write_text(f"{AT_ONCE = }{NOTE_THE_GPU}{TRACKER}")
    run_on_node(folder, install(tmp_path, "probe", {"probe": "probe:track"}))
    used = [path.name.split("-")[1] for path in folder.folder.glob("used-*")]
    assert (len(used), set(used)) == (SHARDS, set("0123"[:AT_ONCE]))


def test_a_fit_has_its_gpu_before_the_users_model_is_imported(workspace, tmp_path):
    options = small("motion-model", 2, model={"kind": "damped"})
    folder = workspace(methods=["motion-model"], overrides={"motion-model": options})
    add_scene(folder.videos, "clip", frames=4, truth=False)
    environment = install_page(tmp_path)
    with (tmp_path / "my_loss.py").open("a") as module:
        module.write(NOTE_THE_GPU + "import logging\nlogging.getLogger('mine').warning('imported on GPU %s', GPU)\n")
    run_on_node(folder, environment, "--until", "optimize")
    assert "imported on GPU 0" in (folder.results / "clip/logs/optimize.motion-model.log").read_text()
