"""``everypoint status`` on folders as a driver and its jobs on other hosts leave them."""

import json
import os
import re
import subprocess
import sys
import time
from pathlib import Path

import pytest

from everypoint.__main__ import main
from everypoint.base.artifacts.checkpoint import Checkpoints
from everypoint.base.artifacts.runs import fit_link
from everypoint.base.artifacts.runs.heartbeat import RUN_LOCK, SILENCE, lock_path
from everypoint.base.artifacts.runs.key import KEY_FILE, Key
from everypoint.base.artifacts.runs.result import record_path
from everypoint.base.host.progress import Progress
from everypoint.interfaces.commands.run.job_states import JobState
from everypoint.interfaces.commands.run.status import status
from everypoint.pipeline.plan.display.job_record import RECORD, add_to_record

FIT = "clip/logs/optimize.cadex.log"
START = "INFO everypoint.pipeline.jobs.job: clip, optimize, everypoint 1.0, SLURM job 77 on gpu3, GPUs 0"
ROW = (
    "INFO everypoint.motion.training.loop: training: 1200 of 5000 steps (24 %), 1 min 00 s, 3 min 10 s left; "
    "median error 0.52 px; AJ 71.2% at step 1000"
)
DONE, STOPPED = "INFO everypoint.pipeline.jobs.job: done", "WARNING everypoint.pipeline.jobs.job: interrupted"


def beat(lock: Path, age: float = 0) -> None:
    (path := lock.with_name(f"{lock.name}.{os.getpid()}@far.away")).touch()
    os.utime(path, (time.time() - age,) * 2)


def job(results, log, recorded=None, *lines, cause=None, age=None):
    (path := results / log).parent.mkdir(parents=True, exist_ok=True)
    if lines:
        path.write_text("".join(f"2027-01-08 10:00:00,000 {line}\n" for line in lines))
    if cause:
        record_path(path).write_text(json.dumps({"sentence": cause}))
    if age is not None:
        beat(lock_path(path), age)
    if recorded:
        add_to_record(results, {log: recorded})


def shown(results, **options):
    return re.sub(" +", " ", status(results, **options))


@pytest.mark.parametrize(
    ("has_driver", "recorded", "last_line", "cause", "age", "expected"),
    [
        (True, "started", ROW, "killed", 1, "running"),
        (False, "started", ROW, "killed", 1, "running"),  # it has outlived its driver
        (False, None, ROW, "killed", 1, "running"),  # a pasted command
        (True, "started", None, None, None, "waiting"),  # in the queue
        (True, "started", STOPPED, None, None, "waiting"),  # preempted
        (True, "started", ROW, "killed", SILENCE + 1, "waiting"),  # for the driver's next try
        (True, "failed", ROW, "killed", 10, "failed"),  # the driver has noticed the death first
        (False, "started", ROW, "killed", SILENCE + 1, "failed"),  # killed together with its driver
        (False, "failed", STOPPED, None, None, "waiting"),  # Ctrl-C
        (False, "failed", None, None, None, "failed"),  # it could not start
        (False, "started", DONE, None, None, "done"),  # after its driver was killed
        (True, "waiting", DONE, None, None, "waiting"),  # the log is of former options
        (False, "waiting", DONE, None, None, "waiting"),
        (True, "waiting", ROW, "diverged", None, "waiting"),
        (False, None, DONE, None, None, "done"),  # in an earlier run
        (False, None, ROW, "diverged", None, "failed"),
    ],
)
def test_the_state_of_a_job(tmp_path, has_driver, recorded, last_line, cause, age, expected):
    beat(tmp_path / RUN_LOCK, 0 if has_driver else SILENCE + 1)
    job(tmp_path, FIT, recorded, *([START, last_line] if last_line else []), cause=cause, age=age)
    text = status(tmp_path)
    assert re.findall(r"^1 (\w+): optimize 1$", text, re.MULTILINE) == [expected]
    assert text.startswith("A run" if has_driver else "No run")


def test_the_rows_of_fits_and_of_other_loops(tmp_path):
    flows = Progress(40, "flows", unit="frame pairs", clock=iter([0, 20, 20]).__next__)
    flows.advance(10)
    job(tmp_path, FIT, "started", START, ROW, age=0)
    job(tmp_path, "clip/logs/flow.raft.2of4.log", "started", START, f"INFO a.b: {flows.line()}", age=0)
    job(tmp_path, "old/logs/optimize.cadex.log", "done", START, ROW, "INFO a.b: training: 1200 steps in 9 s", DONE)
    (metrics := tmp_path / "old/evaluate/cadex/metrics.json").parent.mkdir(parents=True)
    metrics.write_text('{"protocol": {"query_modes": ["first"]}, "modes": {"first": {"average_jaccard": 0.8}}}')
    with open(tmp_path / RECORD, "a") as record:
        record.write('{"cut off')
    text = shown(tmp_path)
    assert "Videos done: 1 of 2." in text
    assert "clip optimize cadex 1,200 of 5,000 steps 0.52 px 71.2 3 min 10 s gpu3, job 77\n" in text
    assert "clip flow raft 2 of 4 10 of 40 frame pairs 1 min 00 s gpu3, job 77\n" in text
    assert text.endswith("old optimize cadex 1,200 of 5,000 steps 0.52 px 80.0 (final)")


@pytest.mark.parametrize(
    ("log", "expected"),
    [
        ("a/logs/optimize.fold1of5.log", ("a", "optimize", "fold1of5", "")),
        ("a/logs/window.v1.5.2of4.log", ("a", "window", "v1.5", "2of4")),
        ("logs/quick.00003.log", ("", "shard", "quick", "00003")),
        ("report/report.log", ("", "report", "", "")),
    ],
)
def test_the_name_of_a_log_tells_its_job(log, expected):
    assert JobState.from_log_path(log, "done")[2:] == expected


def test_the_time_left_respects_a_limit():
    training = Progress(1000, "training", max_seconds=40, clock=iter([0, 10, 10]).__next__)
    training.advance(10)
    assert training.line().endswith("10 s, 30 s left")


@pytest.mark.slow
def test_many_videos_give_a_short_text_without_torch_or_snakemake_and_nothing_is_written(tmp_path):
    for n in range(300):
        log = f"v{n}/logs/optimize.cadex.log"
        own = [{"age": 0}, {"cause": f"v{n} has only {n} matches."}, {}][n % 3]
        job(tmp_path, log, ["started", "failed", "done"][n % 3], START, ROW, **own)
    before = {path: path.stat().st_mtime_ns for path in tmp_path.rglob("*")}
    command = [sys.executable, "-X", "importtime", "-m", "everypoint", "status", str(tmp_path)]
    done = subprocess.run(command, capture_output=True, text=True, check=True)
    assert len(done.stdout.splitlines()) < 110
    assert "v1, optimize cadex and 99 more: v1 has only 1 matches." in done.stdout
    assert not re.search(r"\| +(torch|snakemake|cv2)$", done.stderr, re.MULTILINE)
    assert {path: path.stat().st_mtime_ns for path in tmp_path.rglob("*")} == before
    assert status(tmp_path, everything=True).count(" steps") == 300


def test_a_missing_folder_gets_a_sentence(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    Path("workflow_config.yaml").write_text("results: mine")
    assert main(["status"]) == 1
    assert "mine is not a folder of results" in capsys.readouterr().err


@pytest.mark.skipif(os.name == "nt", reason="links need a privilege")
def test_the_link_of_a_fit_replaces_nothing_and_outlasts_its_job_only_with_a_checkpoint(tmp_path, caplog):
    (folder := tmp_path / "clip/optimize/cadex" / f".{'0' * 20}").mkdir(parents=True)
    link = folder.with_name("in-progress")
    link.symlink_to("of a killed fit")
    with fit_link.for_job([folder / "model.pt"]), fit_link.linked(folder):
        job(tmp_path, FIT, "started", START, age=0)
        fit_link.remove_stale_links(tmp_path)
        assert link.samefile(folder)
        assert f"Curves and snapshots: {link}" in status(tmp_path)
    assert not link.is_symlink()
    link.symlink_to(folder.name)
    job(tmp_path, FIT, age=SILENCE + 1)
    (checkpoints := Checkpoints(folder / "checkpoints", "f")).save(1500, {})
    Key("f", options={"optimize.steps": 22_000}).save(checkpoints.folder / KEY_FILE)
    fit_link.remove_stale_links(tmp_path)
    assert f"clip, cadex: step 1,500 of 22,000 in {link}" in status(tmp_path)
    checkpoints.clear()
    fit_link.remove_stale_links(tmp_path)
    assert not link.is_symlink()
    link.write_text("the user's")
    with caplog.at_level("INFO"), fit_link.for_job([folder / "model.pt"]), fit_link.linked(folder):
        assert caplog.messages[-1].endswith(str(folder))
    assert link.read_text() == "the user's"
