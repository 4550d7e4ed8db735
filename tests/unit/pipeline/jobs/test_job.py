"""What a job does when its stage succeeds, fails as it may, or fails as it must not."""

import contextlib
import errno
import fcntl
import functools
import logging
import os
import signal
import socket
import time
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest

from everypoint.base.artifacts import atomic, locks, read_errors
from everypoint.base.artifacts.runs import events, fit_link
from everypoint.base.host import progress
from everypoint.errors import ArtifactError, InputError
from everypoint.pipeline.jobs import job
from tests.unit.pipeline.plan.test_other_nodes import failing


@pytest.fixture
def fields(tmp_path):
    source = tmp_path / "clip.mp4"
    source.write_text("a clip")
    paths = {"inputs": [source], "outputs": [tmp_path / "frames.npy"]}
    yield SimpleNamespace(rule="frames", log=tmp_path / "logs" / "frames.log", video="clip", fingerprint="key", **paths)
    logging.captureWarnings(False)
    for handler in logging.getLogger().handlers[:]:
        if isinstance(handler, logging.FileHandler):
            logging.getLogger().removeHandler(handler)
            handler.close()


def run(fields, stage, **arguments):
    job.run(job.Job(**vars(fields)), functools.partial(read_errors.retried(stage), **arguments))


def log_of(fields) -> str:
    with open(fields.log) as file:
        return file.read()


def test_success_leaves_a_log_and_no_record(fields):
    atomic.write_json(job.record_path(fields.log), {"rule": "frames"})  # of an earlier try
    run(fields, lambda number: logging.getLogger("everypoint.x").warning("seen %d", number), number=7)
    assert "seen 7" in log_of(fields)
    assert not job.record_path(fields.log).exists()


def test_only_the_fits_within_a_job_get_its_link(fields, tmp_path):
    folder = tmp_path / "clip/optimize/cadex" / f".{'0' * 20}"
    fields.outputs, has_link = [folder / "model.pt"], []

    def fit():
        with fit_link.linked(folder):
            has_link.append(folder.with_name(fit_link.NAME).is_symlink())

    run(fields, fit)
    fit()
    assert has_link == [True, False]


def test_a_watched_job_tells_how_far_it_is(fields, tmp_path, monkeypatch):
    """At most once per second, and only of what it does itself."""
    monkeypatch.setattr(progress, "listeners", [])
    monkeypatch.setenv(events.VARIABLE, str(tmp_path / "events.jsonl"))

    def stage():
        with progress.Progress(10, "pairs", skipped=6) as loop:
            loop.advance()
            loop.advance()

    reader = events.Reader(tmp_path / "events.jsonl")
    run(fields, stage)
    (told,) = reader.new()
    reader.close()
    assert (told["event"], told["job"], told["share"]) == ("progress", str(fields.log), 0.25)


@pytest.mark.slow
def test_a_killed_job_has_its_explanation_already(fields):
    child = os.fork()
    if child == 0:
        run(fields, lambda: os.kill(os.getpid(), signal.SIGKILL))
    assert os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) == -signal.SIGKILL
    sentence = atomic.read_json(job.record_path(fields.log))["sentence"]
    assert "killed, most often for lack of memory; lower frames.max_side" in sentence


def test_an_expected_failure_is_one_sentence(fields, capfd):
    def stage():
        raise InputError("clip is not a video", "it is text", "remove it")

    with pytest.raises(SystemExit) as end:
        run(fields, stage)
    assert end.value.code == 1
    sentence = "clip is not a video: it is text; remove it."
    assert capfd.readouterr().err.strip() == f"clip, frames: {sentence} (log: {fields.log})"
    assert sentence in log_of(fields)
    record = atomic.read_json(job.record_path(fields.log))
    assert record == {"rule": "frames", "sentence": sentence, "log": str(fields.log)}


def test_a_defect_keeps_its_traceback_in_the_log_only(fields, capfd):
    with pytest.raises(SystemExit):
        run(fields, lambda: {}["missing\nkey"])
    shown = capfd.readouterr().err
    assert "Traceback" not in shown
    assert len(shown.strip().splitlines()) == 1
    assert "a bug in everypoint (KeyError" in shown
    assert "Traceback" in log_of(fields)


def test_ctrl_c_ends_a_job_without_a_traceback(fields, capfd):
    def stage():
        raise KeyboardInterrupt

    with pytest.raises(SystemExit) as end:
        run(fields, stage)
    assert end.value.code == 130
    assert capfd.readouterr().err == ""
    assert "interrupted" in log_of(fields)
    assert not job.record_path(fields.log).exists()  # nothing was wrong with the video


def test_running_out_of_memory_is_no_defect(fields, capfd):
    with pytest.raises(SystemExit) as end:
        run(fields, lambda: np.empty((10**6, 10**6, 10**3)))
    assert end.value.code == 1
    shown, log = capfd.readouterr().err, log_of(fields)
    assert len(shown.strip().splitlines()) == 1
    assert "not enough memory for frames: Unable to allocate" in shown
    assert "lower frames.max_side" in shown
    assert "a bug in" not in shown + log
    assert "Traceback" in log
    assert "not enough memory" in atomic.read_json(job.record_path(fields.log))["sentence"]


def test_an_input_that_is_refused_as_damaged_is_set_aside(fields, capfd):
    """Then the next run makes it again. Files that are no inputs stay."""
    source, beside = Path(fields.inputs[0]), Path(fields.inputs[0]).with_name("other.npy")
    beside.touch()

    def refuse(path: Path) -> None:
        raise ArtifactError(f"{path} is damaged", "its bytes have changed", "delete it and run again")

    for path, cure in (
        (beside, "delete it and run again."),
        (source, "it was removed from the results, so run again to make a new one."),
    ):
        with pytest.raises(SystemExit):
            run(fields, refuse, path=path)
        assert f"{path} is damaged: its bytes have changed; {cure}" in capfd.readouterr().err
    assert beside.exists()
    assert not source.exists()
    assert [path.read_text() for path in Path(fields.log).parents[1].glob("edited/**/clip.mp4")] == ["a clip"]


@pytest.mark.parametrize(
    ("error", "tries", "is_final"),
    [(OSError(errno.EIO, "I/O"), 3, False), (OSError(errno.EACCES, "denied"), 1, True), (MemoryError(), 1, False)],
)
def test_an_input_that_cannot_be_read_stays(fields, monkeypatch, error, tries, is_final):
    monkeypatch.setattr(read_errors, "PAUSES_SECONDS", (0, 0))
    calls = []

    def read():
        calls.append(1)
        raise ArtifactError(f"{fields.inputs[0]} is not a motion model") from error

    with pytest.raises(SystemExit):
        run(fields, read)
    assert Path(fields.inputs[0]).exists()
    assert (len(calls), job.final_failure_path(fields.log).exists()) == (tries, is_final)


@pytest.fixture
def other(fields):
    """Another process that is at the same stage of the same video, as far as can be seen; ``close`` ends it."""
    path = lock_of(fields)
    path.parent.mkdir()
    path.write_text(fields.fingerprint)
    with open(path) as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        yield file


def lock_of(fields) -> Path:
    return Path(fields.log).with_name(".frames.lock")


def test_a_second_writer_is_refused(fields, other, capfd):
    with pytest.raises(SystemExit) as end:
        run(fields, lambda: pytest.fail("it ran"))
    assert end.value.code == job.EXIT_TRY_AGAIN
    assert "another process is still running this job" in capfd.readouterr().err
    assert not Path(fields.log).exists()
    other.close()
    run(fields, lambda: None)  # the lock ended with its holder
    assert log_of(fields)
    assert not lock_of(fields).exists()


def test_snakemake_may_remove_the_log_of_a_job_at_work(fields, other):
    Path(fields.log).write_text("of the first")
    Path(fields.log).unlink()
    with pytest.raises(SystemExit) as end:
        run(fields, lambda: pytest.fail("it ran"))
    assert end.value.code == job.EXIT_TRY_AGAIN


def waiting(fields, other, monkeypatch, finished: bool) -> list[str]:
    """What a second writer does under SLURM when the first one ends, having finished or not."""
    monkeypatch.setenv("SLURM_JOB_ID", "7")

    def wait_for(path):
        if finished:
            Path(fields.outputs[0]).write_text("of the first")
        other.close()
        return wait(path)

    wait = job.wait_for
    monkeypatch.setattr(job, "wait_for", wait_for)
    ran = []
    run(fields, lambda: ran.append("again"))
    return ran


def test_under_slurm_it_waits_and_does_nothing_twice(fields, other, monkeypatch):
    assert waiting(fields, other, monkeypatch, finished=True) == []
    assert "done by the process that this one has waited for" in log_of(fields)


def test_under_slurm_it_goes_on_when_the_first_was_killed_before_it_wrote_the_key(fields, other, monkeypatch):
    fields.has_key = lambda: False
    assert waiting(fields, other, monkeypatch, finished=True) == ["again"]


def test_under_slurm_it_goes_on_when_the_first_did_not_finish(fields, other, monkeypatch):
    assert waiting(fields, other, monkeypatch, finished=False) == ["again"]


def test_under_slurm_it_runs_when_the_first_made_something_else(fields, other, monkeypatch):
    fields.fingerprint = "another key"
    assert waiting(fields, other, monkeypatch, finished=True) == ["again"]


def test_the_assets_folder_reaches_the_stage(fields, monkeypatch):
    monkeypatch.setenv("EVERYPOINT_ASSETS", "elsewhere")
    fields.assets = "weights"
    seen = []
    run(fields, lambda: seen.append(os.environ["EVERYPOINT_ASSETS"]))
    assert seen == ["weights"]


@pytest.fixture(params=["each node its own", "none"])
def nodes(fields, monkeypatch, request):
    """A file system whose locks do not reach other nodes. This process is on node1."""
    lock = failing(errno.ENOSYS) if request.param == "none" else lambda *_, **__: True
    monkeypatch.setattr(locks, "lock_descriptor", lock)
    monkeypatch.setattr(socket, "gethostname", lambda: "node1")


def test_a_job_on_another_node_leaves_the_files_of_the_first(fields, nodes, monkeypatch, tmp_path):
    work, logs = tmp_path / "1of2.unfinished", lock_of(fields).parent

    def first():
        work.mkdir()
        monkeypatch.setattr(socket, "gethostname", lambda: "node2")
        monkeypatch.setattr(time, "sleep", lambda _: [os.utime(sign, (1, 1)) for sign in logs.glob("*@node1")])
        with contextlib.suppress(SystemExit):
            run(fields, work.rmdir)  # as a window's job ends

    run(fields, first)
    assert work.exists()
    assert os.listdir(logs) == ["frames.log"]


@pytest.mark.slow_repeats
@pytest.mark.parametrize(("end", "wait", "expected"), [("finishes", 200, []), ("dies", 259, ["again"])])
def test_under_slurm_it_waits_for_another_node(fields, nodes, monkeypatch, capfd, end, wait, expected):
    monkeypatch.setenv("SLURM_JOB_ID", "7")
    lock, slept, ran = lock_of(fields), [], []
    lock.parent.mkdir()
    lock.write_text(fields.fingerprint)
    (sign := lock.with_name(f"{lock.name}.7@node2")).touch()

    def sleep(seconds):
        slept.append(seconds)
        if len(slept) < 200:
            os.utime(sign, (len(slept),) * 2)
        elif end == "finishes":
            Path(fields.outputs[0]).write_text("of the first")
            sign.unlink()

    monkeypatch.setattr(time, "sleep", sleep)
    run(fields, lambda: ran.append("again"))
    assert (sum(slept), ran) == (wait, expected)
    assert capfd.readouterr().err.count("waiting for it") == 1
    assert os.listdir(lock.parent) == ["frames.log"]
