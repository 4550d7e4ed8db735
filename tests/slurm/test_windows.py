"""The temporal windows of one video on a real cluster."""

from collections import Counter

import pytest

from tests.slurm.test_slurm import kill_script
from tests.unit.supervision.long_tracks.made import small
from tests.workflow.conftest import add_scene

pytestmark = pytest.mark.slurm


def test_windows_run_side_by_side_and_a_killed_one_runs_again_alone(workspace):
    options = small("motion-model", 200, windows={"frames": 8}, optimize={"checkpoint_seconds": 0.5})
    folder = workspace(methods=["motion-model"], overrides={"motion-model": options})
    add_scene(folder.videos, "clip", frames=14, truth=False)
    folder.submit()
    names = [f"window clip motion-model {n}of2" for n in (1, 2)]
    jobs = [folder.job(name) for name in names]
    folder.until(lambda: set(jobs) <= {job for job, *_ in folder.cluster.jobs("running")}, "both windows to run")
    unfinished = folder.results / "clip/window/motion-model"
    folder.until(
        lambda: any(unfinished.glob(".*/unfinished-*-2of2/**/checkpoint-*.json")), "the second window to be trained"
    )
    kill_script(folder, jobs[1])
    run = folder.wait()
    assert run.code == 0, folder.told()
    assert {job: count for job, count in Counter(run.jobs).items() if count > 1} == {names[1]: 2}
    assert "resumed after step" in (folder.results / "clip/logs/window.motion-model.2of2.log").read_text()
    assert folder.tracks("clip", "motion-model").exists()
