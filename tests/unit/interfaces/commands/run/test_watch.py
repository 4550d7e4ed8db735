"""A command and all that it started end together, whatever ends them."""

import os
import signal
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest

from everypoint.base.artifacts.locks import take, wait_for
from everypoint.base.artifacts.runs import events
from everypoint.interfaces.commands.run import watch

# Stands for Snakemake: it starts a job, then hears no signal. The job holds a lock for as long as it lives.
COMMAND = """
import signal, subprocess, sys
signal.signal(signal.SIGINT, signal.SIG_IGN)
signal.signal(signal.SIGTERM, signal.SIG_IGN)
subprocess.run([sys.executable, "-c", sys.argv[1]], restore_signals=True)
"""
JOB = """
import signal, sys, time
from everypoint.base.artifacts.locks import take
def save(*_):
    open("saved", "w").close()
    sys.exit() if {gentle} else None
signal.signal(signal.SIGINT, save)
lock = take("lock")
open("ready", "w").close()
while True:
    signal.pause()
"""


@pytest.fixture(autouse=True)
def _heard():
    """Hear all signals, also in a test run that a script has started with ``&``, which ignores SIGINT."""
    before = {number: signal.signal(number, signal.SIG_DFL) for number in watch.STOPS}
    yield
    for number, handler in before.items():
        signal.signal(number, handler)


def run_until_ready(number, *, gentle, times=1):
    """Start both; once the job is at work, send this process a signal as a terminal or ``kill`` would."""

    def look():
        if Path("ready").exists():
            for _ in range(times):
                os.kill(os.getpid(), number)

    return watch.run([sys.executable, "-c", COMMAND, JOB.format(gentle=gentle)], look)


@pytest.mark.parametrize(
    "number",
    [
        signal.SIGINT,
        pytest.param(signal.SIGTERM, marks=pytest.mark.slow),
        pytest.param(signal.SIGHUP, marks=pytest.mark.slow),
    ],
)
def test_a_signal_ends_the_command_and_its_jobs_which_save_first(tmp_path, monkeypatch, number):
    monkeypatch.chdir(tmp_path)
    before = signal.getsignal(number)
    assert run_until_ready(number, gentle=True) == 128 + number
    assert Path("saved").exists()
    assert take("lock") is not None
    assert signal.getsignal(number) is before


@pytest.mark.slow
def test_a_job_that_does_not_end_is_killed(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(watch, "GRACE", 0.3)
    assert run_until_ready(signal.SIGTERM, gentle=False) == 128 + signal.SIGTERM
    wait_for("lock")  # for ever, if the job were alive


def test_an_ignored_signal_stays_ignored(tmp_path, monkeypatch):
    """As under nohup."""
    monkeypatch.chdir(tmp_path)
    before = signal.signal(signal.SIGHUP, signal.SIG_IGN)
    try:
        command = [sys.executable, "-c", "import os, signal; os.kill(os.getppid(), signal.SIGHUP)"]
        assert watch.run(command) == 0
    finally:
        signal.signal(signal.SIGHUP, before)


def test_the_exit_code_is_that_of_the_command():
    assert watch.run([sys.executable, "-c", "raise SystemExit(3)"]) == 3
    assert watch.run([sys.executable, "-c", "import os; os.kill(os.getpid(), 9)"]) == 128 + 9


@pytest.mark.parametrize(
    ("printed", "shown"),
    [
        (
            "Using profile x\neverypoint: the folder v contains no videos.\n",
            "everypoint: the folder v contains no videos.\n",
        ),
        ("Using profile x\nWorkflowError: odd\n", "Using profile x\nWorkflowError: odd\n"),
    ],
)
def test_an_end_without_a_failed_job_is_explained(tmp_path, monkeypatch, capfd, printed, shown):
    monkeypatch.chdir(tmp_path)
    command = [sys.executable, "-c", f"print({printed!r}, end=''); raise SystemExit(1)"]
    assert watch.watch(command, os.environ) == 1
    out, err = capfd.readouterr()
    assert err == shown
    log = out.removeprefix("The log of Snakemake is ").strip()
    assert Path(log).read_text() == printed


def test_a_full_disk_is_named(tmp_path, monkeypatch, capfd):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(watch.shutil, "disk_usage", lambda of: SimpleNamespace(free=10**9 * (str(of) != str(tmp_path))))
    assert watch.watch([sys.executable, "-c", "raise SystemExit(1)"], os.environ) == 1
    assert f"The disk of {tmp_path} is full. Free some space" in capfd.readouterr().out


def test_events_that_were_cut_off_are_left_out(tmp_path):
    reader = events.Reader(tmp_path / "events")
    reader.path.write_text('{"event": "jobs", "jo{"event": "finished"}\n{"event": "warning"}\n')
    assert reader.new() == [{"event": "warning"}]
    reader.close()
