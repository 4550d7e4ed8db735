"""``everypoint status`` during a run on a real cluster, whose fits share a GPU."""

import re

import pytest

from tests.slurm.conftest import VIDEOS, overrides
from tests.workflow.conftest import add_scene

pytestmark = pytest.mark.slurm


def test_a_bundle_runs_outlives_its_driver_and_is_cancelled(workspace):
    folder, videos = workspace(methods=["motion-model"], overrides=overrides(10**7), jobs={"per_gpu": 2}), VIDEOS[:2]
    for name, scene in zip(videos, ("two_planes", "parallax"), strict=True):
        add_scene(folder.videos, name, scene, frames=4, truth=False)
    folder.finished("--until", "matches", "queries")

    def status() -> str:
        with open(folder.folder / "status.txt", "a") as file:  # to be read after a failure
            file.write(text := folder.command("status").stdout)
        return re.sub(" +", " ", text)

    folder.submit()
    logs = [folder.results / video / "logs/optimize.motion-model.log" for video in videos]
    folder.until(lambda: all(log.exists() and "median error" in log.read_text() for log in logs), "both fits")
    number, node, _ = folder.place("alpha", "optimize.motion-model")
    try:
        text = status()
        row = rf"(\w+) optimize motion-model [\d,]+ of 10,000,000 steps [\d.]+ px \d+ h \d+ min {node}, job {number}"
        assert tuple(re.findall(row, text)) == videos
        assert text.startswith("A run is using results")
        assert re.search(r"waiting: .*tracks 2", text)
        assert (folder.results / "alpha/optimize/motion-model/in-progress/train.jsonl").exists()
        folder.kill()
        folder.cluster.wait(lambda: status().startswith("No run"), 90, "the driver's silence")
        assert "2 running: optimize 2" in status()
    finally:
        folder.cluster.call("scancel", number)
    folder.cluster.wait(lambda: "running" not in status(), 120, "the end of the fits")
    assert status().count("of 10,000,000 steps") == 2
