"""A full disk, signals and damaged files, in every stage: nothing half-written is ever taken for a result.

CONTRIBUTING.md lists which test shows which promise.
"""

import json
import os
import re
import subprocess
from pathlib import Path

import cv2
import pytest

from everypoint.base.artifacts import atomic
from tests.workflow.conftest import ROOT, Workflow, frames_of, sha256, truth_of
from tests.workflow.zygote import forking_python

pytestmark = pytest.mark.slow
METHOD = "motion-model"


@pytest.fixture(scope="module")
def workflow(workspace):
    """A finished run with every stage that needs no weights; its frames take more than a megabyte."""
    folder = workspace(methods=[METHOD], overlay={"enabled": True, "max_side": 64}, exports=["nuke"])
    (folder.videos / "scene").mkdir()
    for number, picture in enumerate(frames_of("two_planes", 4)):
        cv2.imwrite(str(folder.videos / "scene" / f"{number}.png"), cv2.resize(picture, (384, 256))[..., ::-1])
    points, occluded = truth_of("two_planes", 4)
    atomic.save_npz(folder.videos / "scene.annotations.npz", points=points, occluded=occluded)
    folder.first = folder.finished()
    folder.expected = sha256(folder.tracks("scene", METHOD))
    return folder


def disturbed(workflow: Workflow, jobs: list[tuple[str, list[str]]]) -> list[dict]:
    """How jobs end that are disturbed; see disturbed.py."""
    done = subprocess.run(
        [forking_python(), Path(__file__).with_name("disturbed.py")], cwd=workflow.folder, input=json.dumps(jobs),
        text=True, capture_output=True, check=False, env={**os.environ, "PYTHONPATH": str(ROOT)},
    )  # fmt: skip
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


def test_new_times_alone_run_nothing(workflow):
    """As after copying a folder of results, also for files of more than a megabyte."""
    frames = workflow.results / "scene" / "frames" / "frames.npy"
    assert frames.stat().st_size > 1_000_000
    for path in (frames, *(workflow.videos / "scene").iterdir()):
        os.utime(path)
    assert workflow.finished("-n").jobs == []


def test_a_large_damaged_file_is_made_again(workflow, monkeypatch):
    """No plan reads it, but the stage that does refuses it; the next run restores it."""
    monkeypatch.setattr(workflow, "prelude", "import everypoint.pipeline.plan.places as of; of.LINK_BYTES = 0")
    (damaged,) = workflow.results.glob("scene/flow/*/1of1/*.npy")
    content = bytearray(damaged.read_bytes())
    content[len(content) // 2] ^= 1
    damaged.write_bytes(content)
    run = workflow.run("--forcerun", "matches")
    assert run.code == 1
    assert "removed from the results, so run again to make a new one" in run.output
    assert {"restore_flow", "matches"} <= set(workflow.finished("--forcerun", "matches").rules)
    assert sha256(workflow.tracks("scene", METHOD)) == workflow.expected


def test_a_full_disk_and_signals_leave_no_half_written_result(workflow):
    """Every stage meets the full disk; signals meet those that have nothing to save. Then the same command finishes."""
    jobs = [(words[words.index("stage") + 1], words) for words in reversed(workflow.first.commands)]
    assert len(jobs) == 12
    signals = {"SIGTERM": -15, "SIGUSR1": -10, "preempted": 75}
    asked = []
    for rule, words in jobs:
        asked += [(how, rule, words) for how in signals if rule in ("tracks", "overlay")]
        asked += [("full", rule, words)] * (rule != "publish")  # whose links take no space
    for (how, rule, _), ended in zip(asked, disturbed(workflow, [of[::2] for of in asked]), strict=True):
        assert ended["code"] == signals.get(how, 1), (how, rule, ended)
        assert not ended["left"], (how, rule)
        assert "Traceback" not in ended["printed"], (how, rule)
        if how == "full":
            assert re.search("cannot write .*(free space or raise the quota|check the disk)", ended["printed"]), rule
    workflow.finished()
    assert sha256(workflow.tracks("scene", METHOD)) == workflow.expected
