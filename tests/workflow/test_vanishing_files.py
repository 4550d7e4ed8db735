"""A file that disappears during a run fails only the jobs that need it, and finished work is kept."""

import pytest

from everypoint.base.artifacts import atomic
from tests.workflow.conftest import add_mp4, add_scene, frames_of

pytestmark = pytest.mark.slow
# Lines for the prelude of a run: a stage does something after its work.
AFTER = """
import functools, glob, os, shutil, sys
stage = sys.modules["everypoint.pipeline.stages.{stage}"]
def acting(run):
    @functools.wraps(run)
    def call(**arguments):
        run(**arguments)
        {action}
    return call
stage.run = acting(stage.run)
"""


@pytest.mark.parametrize("name", ["{}.mp4", "{}.queries.csv"])
def test_the_other_videos_finish_with_a_report(workspace, name):
    work, videos = workspace(), "abc"
    for seed, video in enumerate(videos):
        add_mp4(work.videos, video, frames_of("two_planes", 3, seed))
        (work.videos / f"{video}.queries.csv").write_text("t,x,y\n0,20,30\n")
    first = "arguments['entry'].name"
    action = f"os.path.exists('gone') or os.rename('videos/{name}'.format(min(set('ab') - {{{first}}})), 'gone')"
    work.prelude = AFTER.format(stage="frames", action=action)
    run = work.run("--cores", "1", "--keep-going")
    assert run.code == 1
    assert sum(work.tracks(video).exists() for video in videos) == 2, run.output
    assert (work.results / "report.html").exists()
    (record,) = work.results.glob("*/logs/*.error.json")
    assert "a bug" not in atomic.read_json(record)["sentence"]


@pytest.mark.parametrize(
    "action", ["os.rename('videos/clip', 'videos/mouse')", "shutil.rmtree(arguments['matches'].parent)"]
)
def test_a_finished_fit_is_stored(workspace, action):
    work = workspace(methods=["motion-model"])
    add_scene(work.videos, "clip", frames=4, truth=False)
    work.prelude = AFTER.format(stage="optimize", action=action)
    work.run("--keep-going", "--latency-wait", "1")
    assert (work.results / "clip/tracks/motion-model/tracks.npz").exists()  # which needs neither of them
    work.prelude = ""
    assert "optimize" not in work.finished().rules
