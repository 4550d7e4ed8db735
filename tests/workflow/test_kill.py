"""kill -9 of the whole workflow at any moment, then the same command again: the same tracks, nothing done twice."""

import contextlib
import random
import re
import subprocess
import time

import pytest

from everypoint.config.load import deep_merge
from tests.workflow.conftest import TINY, Workflow, add_scene, kill, sha256

pytestmark = pytest.mark.slow
FINISHED = re.compile(r"^Finished jobid: (\d+) \(Rule: (\w+)\)", re.MULTILINE)
SAVING = {"motion-model": {"optimize": {"steps": 40, "checkpoint_seconds": 0.1}}}


def prepare(workspace) -> Workflow:
    folder = workspace(methods=["motion-model"], overrides=deep_merge(TINY["overrides"], SAVING))
    add_scene(folder.videos, "scene", frames=6, truth=False)
    return folder


@pytest.fixture(scope="module")
def undisturbed(workspace):
    """The hash of the tracks of a run that nobody disturbs, and how long it took."""
    prepare(workspace).finished()  # the first run of all waits for imports, and compiles loops
    folder = prepare(workspace)
    start = time.monotonic()
    assert folder.finished().rules == ["flow", "frames", "matches", "optimize", "queries", "report", "tracks"]
    return sha256(folder.tracks("scene", "motion-model")), time.monotonic() - start


def killed(process: subprocess.Popen) -> str:
    """kill -9 of the workflow and its jobs. Returns what they have printed, when the last of them has ended."""
    kill(process)
    with process.stdout as printed:
        return printed.read().decode()


# Moments as a share of the undisturbed run: drawn once, one in each stretch of it.
MOMENTS = [round((k + random.Random(k).random()) / 3, 3) for k in range(3)]


@pytest.mark.parametrize("moment", MOMENTS, ids="{:.2f}".format)
def test_kill_and_run_again(workspace, undisturbed, moment):
    expected, seconds = undisturbed
    folder = prepare(workspace)
    process = folder.start(None)
    with contextlib.suppress(subprocess.TimeoutExpired):
        process.wait(timeout=moment * seconds)
    before = {rule for _, rule in FINISHED.findall(killed(process))}
    again = folder.finished()
    assert sha256(folder.tracks("scene", "motion-model")) == expected
    assert not before & set(again.rules), f"done again: {before & set(again.rules)}"
    assert folder.finished("-n").jobs == []


def test_a_killed_optimisation_goes_on(workspace, undisturbed):
    """Killed as soon as a checkpoint lies there, it goes on from that step and ends with the same bytes."""
    expected, _ = undisturbed
    folder = prepare(workspace)
    fits = folder.results / "scene" / "optimize" / "motion-model"
    process = folder.start(None)
    while process.poll() is None and not list(fits.glob(".*/checkpoints/checkpoint-*.json")):
        with contextlib.suppress(subprocess.TimeoutExpired):
            process.wait(timeout=0.02)
    killed(process)
    assert not list(fits.rglob("model.pt"))
    again = folder.finished()
    assert {"frames", "flow", "matches"}.isdisjoint(again.rules)
    assert "resumed after step" in folder.logs()
    assert sha256(folder.tracks("scene", "motion-model")) == expected
