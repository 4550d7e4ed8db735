"""What differs from site to site: the clocks that date files, and file systems that lose or delay them."""

import os
import time

import pytest

from everypoint.pipeline.plan.display.job_logs import recorded_cause
from tests.workflow.conftest import add_mp4, frames_of
from tests.workflow.test_vanishing_files import AFTER

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def work(workspace):
    made = workspace(methods=["draft"], overlay={"enabled": False})
    add_mp4(made.videos, "card", frames_of("two_planes", 3))
    (made.videos / "card.queries.csv").write_text("t,x,y\n0,20,30\n")
    return made


def date_in_the_future(folder):
    for path in folder.rglob("*"):
        os.utime(path, (time.time() + 7200,) * 2)


def test_a_job_that_snakemake_fails_has_its_message(work):
    work.prelude = AFTER.format(stage="frames", action="os.remove(arguments['output'])")
    run = work.run("--latency-wait", "0", "--until", "frames")
    work.prelude = ""
    cause = recorded_cause(work.results / "card/logs/frames.log")
    assert "some output files are missing" in cause
    assert f"card: frames failed: {cause}" in run.output


def test_inputs_and_results_may_be_dated_in_the_future(work):
    date_in_the_future(work.videos)
    work.finished("--until", "frames")
    date_in_the_future(work.results)
    assert "frames" not in work.finished().rules
    assert work.tracks("card", "draft").exists()
    assert work.finished("-n").jobs == []
