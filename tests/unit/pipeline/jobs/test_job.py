"""What a job does when its stage succeeds, fails as it may, or fails as it must not."""

from __future__ import annotations

import contextlib
import errno
import fcntl
import logging
import os
import signal
import socket
import time
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest
from snakemake.iocontainers import Namedlist

from everypoint.base.artifacts import atomic, locks, read_errors
from everypoint.base.artifacts.runs import events
from everypoint.base.artifacts.runs.key import Key
from everypoint.base.host import progress
from everypoint.errors import ArtifactError, InputError
from everypoint.pipeline.jobs import job
from everypoint.pipeline.stages.framework.keyed import KeyedResult
from tests.unit.pipeline.plan.test_other_nodes import failing


@pytest.fixture
def snakemake(tmp_path):
    source = tmp_path / "clip.mp4"
    source.write_text("a clip")
    yield SimpleNamespace(
        input=[str(source)],
        output=[str(tmp_path / "frames.npy")],
        params={"version": 1},
        log=[str(tmp_path / "logs" / "frames.log")],
        rule="frames",
        wildcards={"video": "clip"},
        config={},
    )
    logging.captureWarnings(False)
    for handler in logging.getLogger().handlers[:]:
        if isinstance(handler, logging.FileHandler):
            logging.getLogger().removeHandler(handler)
            handler.close()


def log_of(snakemake) -> str:
    with open(snakemake.log[0]) as file:
        return file.read()


def test_success_leaves_a_log_and_no_record(snakemake):
    atomic.write_json(job.record_path(snakemake.log[0]), {"rule": "frames"})  # of an earlier try
    job.run(snakemake, lambda number: logging.getLogger("everypoint.x").warning("seen %d", number), number=7)
    assert "seen 7" in log_of(snakemake)
    assert not job.record_path(snakemake.log[0]).exists()


def test_a_watched_job_tells_how_far_it_is(snakemake, tmp_path, monkeypatch):
    """At most once per second, and only of what it does itself."""
    monkeypatch.setattr(progress, "listeners", [])
    monkeypatch.setenv(events.VARIABLE, str(tmp_path / "events.jsonl"))

    def stage():
        with progress.Progress(10, "pairs", skipped=6) as loop:
            loop.advance()
            loop.advance()

    reader = events.Reader(tmp_path / "events.jsonl")
    job.run(snakemake, stage)
    (told,) = reader.new()
    reader.close()
    assert (told["event"], told["job"], told["share"]) == ("progress", snakemake.log[0], 0.25)


@pytest.mark.slow
def test_a_killed_job_has_its_explanation_already(snakemake):
    child = os.fork()
    if child == 0:
        job.run(snakemake, lambda: os.kill(os.getpid(), signal.SIGKILL))
    assert os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) == -signal.SIGKILL
    sentence = atomic.read_json(job.record_path(snakemake.log[0]))["sentence"]
    assert "killed, most often for lack of memory; lower frames.max_side" in sentence


def test_an_expected_failure_is_one_sentence(snakemake, capfd):
    def stage():
        raise InputError("clip is not a video", "it is text", "remove it")

    with pytest.raises(SystemExit) as end:
        job.run(snakemake, stage)
    assert end.value.code == 1
    sentence = "clip is not a video: it is text; remove it."
    assert capfd.readouterr().err.strip() == f"clip, frames: {sentence} (log: {snakemake.log[0]})"
    assert sentence in log_of(snakemake)
    record = atomic.read_json(job.record_path(snakemake.log[0]))
    assert record == {"rule": "frames", "sentence": sentence, "log": snakemake.log[0]}


def test_a_defect_keeps_its_traceback_in_the_log_only(snakemake, capfd):
    with pytest.raises(SystemExit):
        job.run(snakemake, lambda: {}["missing\nkey"])
    shown = capfd.readouterr().err
    assert "Traceback" not in shown
    assert len(shown.strip().splitlines()) == 1
    assert "a bug in everypoint (KeyError" in shown
    assert "Traceback" in log_of(snakemake)


def test_ctrl_c_ends_a_job_without_a_traceback(snakemake, capfd):
    def stage():
        raise KeyboardInterrupt

    with pytest.raises(SystemExit) as end:
        job.run(snakemake, stage)
    assert end.value.code == 130
    assert capfd.readouterr().err == ""
    assert "interrupted" in log_of(snakemake)
    assert not job.record_path(snakemake.log[0]).exists()  # nothing was wrong with the video


def test_running_out_of_memory_is_no_defect(snakemake, capfd):
    with pytest.raises(SystemExit) as end:
        job.run(snakemake, lambda: np.empty((10**6, 10**6, 10**3)))
    assert end.value.code == 1
    shown, log = capfd.readouterr().err, log_of(snakemake)
    assert len(shown.strip().splitlines()) == 1
    assert "not enough memory for frames: Unable to allocate" in shown
    assert "lower frames.max_side" in shown
    assert "a bug in" not in shown + log
    assert "Traceback" in log
    assert "not enough memory" in atomic.read_json(job.record_path(snakemake.log[0]))["sentence"]


def test_an_input_that_is_refused_as_damaged_is_set_aside(snakemake, capfd):
    """Then the next run makes it again. Files that are no inputs stay."""
    source, beside = Path(snakemake.input[0]), Path(snakemake.input[0]).with_name("other.npy")
    beside.touch()

    def refuse(path: Path) -> None:
        raise ArtifactError(f"{path} is damaged", "its bytes have changed", "delete it and run again")

    for path, cure in (
        (beside, "delete it and run again."),
        (source, f"it was moved to {source.parent / '.damaged'}, so run again to make a new one."),
    ):
        with pytest.raises(SystemExit):
            job.run(snakemake, refuse, path=path)
        assert f"{path} is damaged: its bytes have changed; {cure}" in capfd.readouterr().err
    assert beside.exists()
    assert not source.exists()
    assert (source.parent / ".damaged" / "clip.mp4.damaged").read_text() == "a clip"


@pytest.mark.parametrize(
    ("error", "tries", "is_final"),
    [(OSError(errno.EIO, "I/O"), 3, False), (OSError(errno.EACCES, "denied"), 1, True), (MemoryError(), 1, False)],
)
def test_an_input_that_cannot_be_read_stays(snakemake, monkeypatch, error, tries, is_final):
    monkeypatch.setattr(read_errors, "PAUSES_SECONDS", (0, 0))
    calls = []

    def read():
        calls.append(1)
        raise ArtifactError(f"{snakemake.input[0]} is not a motion model") from error

    with pytest.raises(SystemExit):
        job.run(snakemake, read)
    assert Path(snakemake.input[0]).exists()
    assert (len(calls), job.final_failure_path(snakemake.log[0]).exists()) == (tries, is_final)


@pytest.fixture
def other(snakemake):
    """Another process that is at the same stage of the same video, as far as can be seen; ``close`` ends it."""
    path = lock_of(snakemake)
    path.parent.mkdir()
    path.write_text(job._fingerprint(snakemake))
    with open(path) as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        yield file


def lock_of(snakemake) -> Path:
    return Path(snakemake.log[0]).with_name(".frames.lock")


def test_a_second_writer_is_refused(snakemake, other, capfd):
    with pytest.raises(SystemExit) as end:
        job.run(snakemake, lambda: pytest.fail("it ran"))
    assert end.value.code == job.EXIT_TRY_AGAIN
    assert "another process is still running this job" in capfd.readouterr().err
    assert not Path(snakemake.log[0]).exists()
    other.close()
    job.run(snakemake, lambda: None)  # the lock ended with its holder
    assert log_of(snakemake)
    assert not lock_of(snakemake).exists()


def test_snakemake_may_remove_the_log_of_a_job_at_work(snakemake, other):
    Path(snakemake.log[0]).write_text("of the first")
    Path(snakemake.log[0]).unlink()
    with pytest.raises(SystemExit) as end:
        job.run(snakemake, lambda: pytest.fail("it ran"))
    assert end.value.code == job.EXIT_TRY_AGAIN


def waiting(snakemake, other, monkeypatch, finished: bool) -> list[str]:
    """What a second writer does under SLURM when the first one ends, having finished or not."""
    monkeypatch.setenv("SLURM_JOB_ID", "7")

    def wait_for(path):
        if finished:
            Path(snakemake.output[0]).write_text("of the first")
        other.close()
        return wait(path)

    wait = job.wait_for
    monkeypatch.setattr(job, "wait_for", wait_for)
    ran = []
    job.run(snakemake, lambda: ran.append("again"))
    return ran


def test_under_slurm_it_waits_and_does_nothing_twice(snakemake, other, monkeypatch):
    assert waiting(snakemake, other, monkeypatch, finished=True) == []
    assert "done by the process that this one has waited for" in log_of(snakemake)


def test_under_slurm_it_goes_on_when_the_first_was_killed_before_it_wrote_the_key(snakemake, other, monkeypatch):
    output = Path(snakemake.output[0])
    snakemake.params["keyed"] = KeyedResult("frames", Key("wanted"), output.parent, [output.name])
    lock_of(snakemake).write_text(job._fingerprint(snakemake))
    assert waiting(snakemake, other, monkeypatch, finished=True) == ["again"]


def test_under_slurm_it_goes_on_when_the_first_did_not_finish(snakemake, other, monkeypatch):
    assert waiting(snakemake, other, monkeypatch, finished=False) == ["again"]


@pytest.mark.parametrize("change", ["params", "input"])
def test_under_slurm_it_runs_when_the_first_made_something_else(snakemake, other, monkeypatch, change):
    if change == "params":
        snakemake.params = {"version": 2}
    else:
        Path(snakemake.input[0]).write_text("another clip")
    assert waiting(snakemake, other, monkeypatch, finished=True) == ["again"]


def test_the_assets_folder_reaches_the_stage(snakemake, monkeypatch):
    monkeypatch.setenv("EVERYPOINT_ASSETS", "elsewhere")
    snakemake.config = {"runtime": {"assets": "weights"}}
    seen = []
    job.run(snakemake, lambda: seen.append(os.environ["EVERYPOINT_ASSETS"]))
    assert seen == ["weights"]


def test_a_stage_gets_what_its_arguments_name():
    parts = {
        "wildcards": {"video": "clip", "preset": "quick"},
        "input": {"frames": "a.npy", "tracks": "t.npz"},
        "output": {"tracks": "new.npz", "table": "t.csv"},
        "params": {"options": {"flow": {"gaps": 2}}, "version": 9},
    }
    rule = {name: Namedlist(fromdict=values) for name, values in parts.items()}
    snakemake = SimpleNamespace(**rule, threads=3, config={"runtime": {"device": "cpu"}})
    runtime = {"flow": {"batch": 8}, "optimize": {"capture": "never"}, "memory_gib": 1.0}

    def stage(*, inputs, tracks, output, table, preset, options, device, threads, depth=None): ...

    assert job.arguments_of(snakemake, stage, runtime) == {
        "inputs": ["a.npy", "t.npz"],
        "tracks": "t.npz",  # inputs come before outputs of the same name
        "output": "new.npz",
        "table": "t.csv",
        "preset": "quick",
        "options": {"flow": {"gaps": 2, "batch": 8}, "memory_gib": 1.0},  # and no section that the job does not have
        "device": "cpu",
        "threads": 3,
    }


@pytest.fixture(params=["each node its own", "none"])
def nodes(snakemake, monkeypatch, request):
    """A file system whose locks do not reach other nodes. This process is on node1."""
    lock = failing(errno.ENOSYS) if request.param == "none" else lambda *_, **__: True
    monkeypatch.setattr(locks, "lock_descriptor", lock)
    monkeypatch.setattr(socket, "gethostname", lambda: "node1")


def test_a_job_on_another_node_leaves_the_files_of_the_first(snakemake, nodes, monkeypatch, tmp_path):
    work, logs = tmp_path / "1of2.unfinished", lock_of(snakemake).parent

    def first():
        work.mkdir()
        monkeypatch.setattr(socket, "gethostname", lambda: "node2")
        monkeypatch.setattr(time, "sleep", lambda _: [os.utime(sign, (1, 1)) for sign in logs.glob("*@node1")])
        with contextlib.suppress(SystemExit):
            job.run(snakemake, work.rmdir)  # as a window's job ends

    job.run(snakemake, first)
    assert work.exists()
    assert os.listdir(logs) == ["frames.log"]


@pytest.mark.slow_repeats
@pytest.mark.parametrize(("end", "wait", "expected"), [("finishes", 200, []), ("dies", 259, ["again"])])
def test_under_slurm_it_waits_for_another_node(snakemake, nodes, monkeypatch, capfd, end, wait, expected):
    monkeypatch.setenv("SLURM_JOB_ID", "7")
    lock, slept, ran = lock_of(snakemake), [], []
    lock.parent.mkdir()
    lock.write_text(job._fingerprint(snakemake))
    (sign := lock.with_name(f"{lock.name}.7@node2")).touch()

    def sleep(seconds):
        slept.append(seconds)
        if len(slept) < 200:
            os.utime(sign, (len(slept),) * 2)
        elif end == "finishes":
            Path(snakemake.output[0]).write_text("of the first")
            sign.unlink()

    monkeypatch.setattr(time, "sleep", sleep)
    job.run(snakemake, lambda: ran.append("again"))
    assert (sum(slept), ran) == (wait, expected)
    assert capfd.readouterr().err.count("waiting for it") == 1
    assert os.listdir(lock.parent) == ["frames.log"]
