"""With ``jobs.per_gpu``, several fits share one GPU of a real cluster, and each succeeds or fails alone."""

import shutil
import signal

import pytest

from tests.slurm.conftest import VIDEOS, overrides
from tests.workflow.conftest import add_scene

pytestmark = pytest.mark.slurm


def test_fits_share_a_gpu_and_a_failed_one_costs_the_others_nothing(workspace):
    folder = workspace(methods=["motion-model"], overrides=overrides(10), jobs={"per_gpu": 3})
    for name, scene in zip(VIDEOS, ("two_planes", "parallax", "occluder"), strict=True):
        add_scene(folder.videos, name, scene, frames=4, truth=False)
    folder.finished("--until", "matches", "queries")
    next(folder.results.glob("gamma/matches/*/matches.npz")).unlink()  # so its fit is ready later than the others
    shutil.rmtree(folder.results / ".store")

    folder.submit("--until", "optimize", "--resources", "gpu=1")
    folder.until(lambda: "has been submitted" in folder.output, "the matches to be submitted")
    next(folder.results.glob("beta/matches/*/matches.npz")).write_bytes(b"damaged")
    assert folder.wait().code == 1, folder.told()
    ((number, _, gpus),) = {folder.place(video, "optimize.motion-model") for video in VIDEOS}
    assert len(gpus.split(",")) == 1
    assert "NumCPUs=3" in folder.cluster.shown(number)
    fitted = {path.parts[-5] for path in folder.results.glob("*/optimize/motion-model/.*/model.pt")}
    assert fitted == {"alpha", "gamma"}, folder.told()
    assert folder.output.splitlines()[-1].startswith("beta: optimize motion-model failed"), folder.told()


def test_fits_that_share_a_gpu_all_resume_after_their_time_limit(workspace):
    folder, videos = workspace(methods=["motion-model"], overrides=overrides(10**7), jobs={"per_gpu": 2}), VIDEOS[:2]
    for name, scene in zip(videos, ("two_planes", "parallax"), strict=True):
        add_scene(folder.videos, name, scene, frames=4, truth=False)
    folder.finished("--until", "matches", "queries")
    (folder.folder / "short.yaml").write_text("partitions: {gpu: {max_gpu: 2, max_runtime: 0:01:00}}")
    folder.submit("--retries", "0", "--until", "optimize", "--slurm-partition-config", "short.yaml")
    try:
        folder.until(lambda: all(map(folder.resumed_after, videos)), "the second turn of both fits")
        (number,) = {folder.place(video, "optimize.motion-model")[0] for video in videos}
        assert "Restarts=1" in folder.cluster.shown(number)
    finally:
        folder.signal(signal.SIGINT)
        folder.wait()
