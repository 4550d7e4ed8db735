"""``everypoint run`` as people see it: stopped in the middle, started again, with a video that is broken."""

import os
import re
import signal
import subprocess
import sys

import pytest

from everypoint.base.artifacts.locks import take
from everypoint.pipeline.plan.results import LOCK
from tests.workflow.conftest import ROOT, add_gif, frames_of
from tests.workflow.zygote import forking_python


@pytest.fixture(scope="module")
def folder(workspace):
    made = workspace(overrides={"chain": {"flow": {"quality": "ultrafast"}}})
    add_gif(made.videos, "clip", frames_of("parallax", 4))
    (made.videos / "broken.mp4").write_text("this is a text file\n" * 50)
    return made


def start(folder, python: str) -> subprocess.Popen:
    """The command, with plain output since that goes to a pipe."""
    command = [python, "-m", "everypoint", "run", "videos", "--config", "my.yaml", "--cores", "2"]
    environment = {**os.environ, "PYTHONPATH": str(ROOT)}
    pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True}
    return subprocess.Popen(command, cwd=folder.folder, env=environment, **pipes)


@pytest.mark.slow
def test_terminating_it_ends_snakemake_and_its_jobs(folder):
    with start(folder, sys.executable) as run:
        assert run.stdout.readline() == "2 videos, preset chain: 9 jobs\n"  # and the first ones are starting
        run.send_signal(signal.SIGTERM)
        rest = run.stdout.read()  # until the last process that could write has ended
    assert run.returncode == 128 + signal.SIGTERM
    assert "Stopped. Finished work is kept; repeat the command to resume." in rest
    for lock in (folder.results / LOCK, *folder.results.rglob("logs/.*.lock")):
        file = take(lock)
        assert file is not None, f"the process that holds {lock} is alive"
        os.close(file)


def test_plain_output_names_stages_results_failures_and_the_log(folder):
    with start(folder, forking_python()) as run:
        first, *stages = run.stdout.read().splitlines()
    assert run.returncode == 1
    assert re.fullmatch(r"2 videos, preset chain: \d jobs", first)
    text = "\n".join(stages)
    why = r"broken: frames failed: broken\.mp4 is not a video: .*"
    assert re.search(rf"^\[\d/\d\] {why}$", text, re.MULTILINE)
    assert re.search(r"^\[\d/\d\] clip: tracks chain, \d+ s$", text, re.MULTILINE)
    *_, summary, report, tracks, failure, log = stages
    assert summary.startswith("1 of 2 videos done in ")
    assert report.split() == ["report", "results/report.html"]
    assert tracks.split() == ["tracks", "results/clip/tracks/chain/tracks.csv"]
    assert re.fullmatch(rf"{why} \(log: results/broken/logs/frames\.log\)", failure)
    printed = (folder.folder / log.removeprefix("The log of Snakemake is ")).read_text()
    assert "rule tracks:" in printed
    assert "Snakemake" not in text.removesuffix(log)
