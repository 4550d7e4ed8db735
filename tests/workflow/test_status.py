"""``everypoint status`` and the visible folder of a fit, during and after real runs."""

import copy
import os
import re
import signal
import subprocess
import sys
import time

import pytest

import everypoint
from everypoint.base.artifacts.runs.fit_log import load_rows
from everypoint.interfaces.commands.run.status import status
from everypoint.pipeline.plan.display.job_record import read_record
from tests.unit.supervision.long_tracks.made import small
from tests.workflow.conftest import TINY, add_mp4, add_scene, frames_of

pytestmark = pytest.mark.slow
ENDLESS = {"steps": 10**6, "score_every": 5, "log_every": 5}


def shown(workflow):
    return re.sub(" +", " ", status(workflow.results, everything=True))


def watch_and_stop(workflow, link, *, job_first=False):
    """The status once a fit shows its snapshots and its curve. Ctrl-C then stops the run."""
    driver = subprocess.Popen(  # a real interpreter, since Ctrl-C would not reach a fork
        [sys.executable, "-m", "snakemake", *workflow.arguments()],
        cwd=workflow.folder,
        process_group=0,
        preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL),  # a background job inherits that it is ignored
    )
    try:
        while not (len(list(link.glob("snapshots/[!.]*.png"))) > 1 and (link / "train.jsonl").exists()):
            assert driver.poll() is None, workflow.logs()
            time.sleep(0.1)
        assert load_rows(link / "train.jsonl")[0]["step"] == 5
        text = shown(workflow)
        if job_first:  # as at a time limit, after which Snakemake would delete the job's outputs
            os.kill(int(re.search(r"optimize .* process (\d+)", text)[1]), signal.SIGTERM)
            driver.wait()
        return text
    finally:
        if driver.poll() is None:
            os.killpg(driver.pid, signal.SIGINT)
        driver.wait()


def test_a_finished_a_running_and_an_interrupted_run(workspace):
    workflow = workspace(methods=["motion-model"])
    add_scene(workflow.videos, "clip")
    add_scene(workflow.videos, "short", frames=2)
    (workflow.videos / "short/00001.png").write_bytes(b"no image")
    assert workflow.run().code == 1
    text, model = shown(workflow), (path := workflow.results / "clip/optimize/motion-model/model.pt").read_bytes()
    assert "Videos done: 1 of 2." in text
    assert re.search(r"clip optimize motion-model 10 steps [\d.]+ px [\d.]+ \(final\)", text)
    assert re.search(r"\n1 failed: frames 1\n(.*\n)+ short, frames: .*00001.png", text)

    overrides = copy.deepcopy(TINY["overrides"])
    overrides["motion-model"]["optimize"] |= ENDLESS
    workflow.configure(methods=["motion-model"], overrides=overrides)
    text = watch_and_stop(workflow, link := path.with_name("in-progress"), job_first=True)
    assert text.startswith("A run is using")
    assert re.search(r"clip optimize motion-model \d+ of 1,000,000 steps [\d.]+ px [\d.]+ \d+ (h|min) .* process", text)
    assert f"Curves and snapshots: {link}" in text
    assert "are in results/clip/optimize/motion-model/in-progress" in workflow.logs()
    assert load_rows(link / "train.jsonl")[0]["step"] == 5
    assert list(link.glob("snapshots/*.png"))
    assert re.search(rf"clip, motion-model: step \d+ of 1,000,000 in {link}", shown(workflow))
    assert "This run continues the stopped fit of clip (motion-model, at step" in workflow.run("-n").output
    assert "running" not in shown(workflow)
    assert re.search(r"waiting: (.+\n)+ clip optimize motion-model \d+ of 1,000,000 steps", shown(workflow))

    workflow.configure(methods=["motion-model"])
    workflow.run()
    assert "Videos done: 1 of 2." in shown(workflow)
    assert "clip optimize motion-model 10 steps" in shown(workflow)
    assert path.read_bytes() == model
    assert not link.is_symlink()
    assert "Unfinished" not in shown(workflow)


def test_the_windows_of_a_long_video(workspace):
    options = small("motion-model", windows={"frames": 8}, optimize=ENDLESS)
    workflow = workspace(methods=["motion-model"], overrides={"motion-model": options})
    add_scene(workflow.videos, "clip", frames=14, truth=False)
    text = watch_and_stop(workflow, link := workflow.results / "clip/optimize/motion-model/in-progress-2of2")
    assert re.search(r"clip window motion-model 2 of 2 \d+ of 1,000,000 steps [\d.]+ px", text)
    assert str(link) in text
    assert len(everypoint.load_model(link).track([[0, 5, 5]]).xy) == 8


def test_jobs_that_appear_after_a_checkpoint(workspace):
    workflow = workspace(methods=["draft"], overrides={}, frames={"on_cut": "split"})
    add_mp4(workflow.videos, "clip", frames_of("two_planes", 10), 255 - frames_of("occluder", 10, 1))
    workflow.finished()
    assert re.findall(r"^\d+ (\w+): .*tracks 2", shown(workflow), re.MULTILINE) == ["done"]
    assert "waiting" not in shown(workflow)
    assert {"clip-shot01/logs/tracks.draft.log", "clip-shot02/logs/frames.log"} < read_record(workflow.results)[
        0
    ].keys()


def test_shards(workspace):
    workflow = workspace(methods=["draft"], overrides={}, shards={"size": 2})
    for name in "abc":
        add_scene(workflow.videos, name, frames=3, truth=False)
    workflow.finished()
    assert "draft: 3 of 3 clips have tracks." in shown(workflow)
    assert re.findall(r"^\d.*", shown(workflow), re.MULTILINE) == ["3 done: shard 2, report 1"]
