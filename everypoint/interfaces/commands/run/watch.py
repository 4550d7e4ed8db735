"""Runs Snakemake as a child: its log goes to a file, people see a view of the run, and a signal ends all of it."""

from __future__ import annotations

import contextlib
import os
import re
import shutil
import signal
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator, Mapping
from datetime import datetime
from pathlib import Path
from typing import Any

from rich.console import Console

from everypoint.base.artifacts.atomic import free_bytes
from everypoint.base.artifacts.runs import events
from everypoint.base.artifacts.runs.result import record_path
from everypoint.base.artifacts.runs.scratch import scratch_folder
from everypoint.base.host import system
from everypoint.base.host.system import handling
from everypoint.errors import ResourceError
from everypoint.pipeline.plan.display.view import View
from everypoint.pipeline.plan.results import make_folder

GRACE = 5.0  # seconds in which jobs may save their state before they are killed
TURN = 0.5  # seconds between two looks at the run
FULL = 10**6  # bytes: a disk with less space is full
TAIL = 20  # lines of the log that are shown when no job explains the end
STOPPED = 128  # added to the number of the signal, as shells do
UNMEASURED = "Benchmark: "  # begins a warning of Snakemake that it could not measure a job, which only the log needs
TEMPORARY = ("TMPDIR", "TEMP", "TMP")
STOPS = system.STOPS


def watch(command: list[str], environment: Mapping[str, str], kind: type[View] = View) -> int:
    """Run Snakemake in the working directory and show how the run goes.

    Returns what :func:`run` returns. ``kind`` is the class of the view.
    """
    log = Path(f".snakemake/log/{datetime.now():%Y-%m-%dT%H%M%S.%f}.{os.getpid()}.everypoint.log")
    make_folder(log.parent, "start everypoint in a folder of yours")
    view = kind(Console(), time.time())
    warned: set[str] = set()
    with (
        _temporary_folder() as temporary,
        contextlib.closing(events.Reader(temporary / "events.jsonl")) as reader,
        log.open("xb") as output,
        view,
    ):

        def look() -> None:
            for event in reader.new():
                if event["event"] == "warning":  # every job may have the same one
                    if event["text"] in warned or event["text"].startswith(UNMEASURED):
                        continue
                    warned.add(event["text"])
                view.take(event)
            view.refresh(time.time())

        environment = {**environment, events.VARIABLE: str(reader.path), **dict.fromkeys(TEMPORARY, str(temporary))}
        code = run(command, look, env=environment, stdout=output, stderr=subprocess.STDOUT)
        if code < STOPPED:  # after a signal the last events are about jobs that were stopped, not about failures
            look()
    if code >= STOPPED:
        for job in view.status.in_state("running"):  # a job that is killed leaves a note that it lacked memory
            record_path(job.log).unlink(missing_ok=True)
        if code == STOPPED + system.KILLED:
            view.say("Snakemake was killed, most often for lack of memory.")
    elif code and not view.status.in_state("failed"):
        Console(stderr=True).print(_reason(log), highlight=False, markup=False, soft_wrap=True)
    else:
        view.summarise(time.time())
    if code and (full := _full(".", view.status.results)):
        view.say(f"The disk of {full} is full. Free some space, then run the same command again.")
    view.say(f"The log of Snakemake is {log}")
    return code


@contextlib.contextmanager
def _temporary_folder() -> Iterator[Path]:
    """The folder for the temporary files of a run, which also goes if the run is stopped."""
    with contextlib.suppress(OSError):
        if free_bytes(folder := os.environ.get("TMPDIR") or tempfile.gettempdir()) < FULL:
            cure = "free some space, or set TMPDIR to another folder"
            raise ResourceError(f"the disk of the temporary folder {folder} is full", cure=cure)
    with scratch_folder() as scratch:
        yield scratch


def _full(*folders: str) -> str:
    """The first of these folders whose disk is full, as an absolute path; else nothing."""
    there = [os.path.abspath(folder) for folder in folders if os.path.exists(folder)]
    return next((folder for folder in there if shutil.disk_usage(folder).free < FULL), "")


def _reason(log: Path) -> str:
    """Why Snakemake ended without a failed job: our own sentence if there is one, else the end of its log."""
    lines = log.read_text("utf-8", errors="replace").splitlines()
    if held := re.search(
        r"^PermissionError: \[WinError (?:5|32)\] .*?: ['\"](.+)['\"]$", "\n".join(lines), re.MULTILINE
    ):
        return f"everypoint: cannot replace {held[1]}; close the program that has it open, then run again."
    return "\n".join([line for line in lines if line.startswith("everypoint: ")] or lines[-TAIL:])


def run(command: list[str], look: Callable[[], None] = lambda: None, **options: Any) -> int:
    """Run a command with all that it starts as one group, and ``look`` every now and then.

    SIGINT (Ctrl-C), SIGTERM and SIGHUP end the whole group within seconds. Returns the exit code of the command, or
    128 + N if signal N ended it.
    """
    with _signals() as seen:
        group = system.Group(command, **options)
        process = group.process
        try:
            with group.pausing(lambda: Console().show_cursor()):  # which a live table hides
                while process.poll() is None and not seen:
                    look()
                    with contextlib.suppress(subprocess.TimeoutExpired):
                        process.wait(TURN)
        finally:
            _end(group, seen)
    code = process.returncode
    if seen and code:
        return STOPPED + seen[0]
    if code > 255:  # a crash on Windows
        return 1
    return code if code >= 0 else STOPPED - code


def _end(group: system.Group, seen: list[int]) -> None:
    """End what is left of the group: Snakemake at once, its jobs after they had time to save their state.

    Snakemake's own way to stop waits for ever if a signal meets its scheduler at work. Nothing is lost without it: the
    next run finds out what is finished. A second signal ends the jobs at once, too.
    """
    asked, until = len(seen), time.monotonic() + GRACE
    group.process.kill()
    group.process.wait()
    group.interrupt()
    while group.lives() and len(seen) == asked and time.monotonic() < until:
        time.sleep(0.05)
    group.kill()


@contextlib.contextmanager
def _signals() -> Iterator[list[int]]:
    """Note the signals that ask for an end. Those that are ignored (nohup, a script's ``&``) stay without effect.

    Children start with the default actions, since a handler is not inherited as an ignored signal would be.
    """
    seen: list[int] = []
    ignored = [number for number in STOPS if signal.getsignal(number) == signal.SIG_IGN]
    with handling(STOPS, lambda number, _: number in ignored or seen.append(number)):
        yield seen
