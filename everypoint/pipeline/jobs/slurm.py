"""A job under SLURM: where it runs, and how it gets back into the queue when a more urgent one takes its node.

Before it takes a node away, SLURM sends SIGTERM and waits for a while. A job that ends within that while counts as
failed, although nothing was wrong with it, and would use up one of its tries. So it asks for its place in the queue
itself; the driver sees it pending again under the same number. A training does the same shortly before its time limit.
The signal usually comes from Snakemake: see :mod:`everypoint.pipeline.plan.cluster.signals`.
"""

from __future__ import annotations

import contextlib
import logging
import os
import re
import signal
import socket
import subprocess
import sys
import threading
from collections.abc import Iterator

from everypoint.base.host import progress
from everypoint.base.host.system import handling
from everypoint.errors import EXIT_TRY_AGAIN

JOB_ID = "SLURM_JOB_ID"
LIMIT = 30  # s for an answer of SLURM: longer than it takes, shorter than what is left to a job
MARGIN_SECONDS = 60  # before the time limit, in which a training saves its state; at most a quarter of the limit

logger = logging.getLogger(__name__)


def is_job() -> bool:
    """Whether this process belongs to a job of SLURM."""
    return JOB_ID in os.environ


def has_gpu() -> bool:
    """Whether SLURM has given this job one."""
    return is_job() and os.environ.get("CUDA_VISIBLE_DEVICES", "") not in ("", "NoDevFiles")


def describe() -> str:
    """Node, number and devices of the job, for its log; empty elsewhere."""
    if not is_job():
        return ""
    devices = os.environ.get("CUDA_VISIBLE_DEVICES", "none")
    return (
        f"SLURM job {os.environ[JOB_ID]} on {os.environ.get('SLURMD_NODENAME', socket.gethostname())}, GPUs {devices}"
    )


def node_in(log: str) -> str | None:
    """The node that :func:`describe` has named in the text of a log."""
    found = re.search(r"SLURM job \d+ on (\S+), GPUs", log)
    return found[1] if found else None


@contextlib.contextmanager
def back_into_the_queue(*, submitted: bool = False) -> Iterator[None]:
    """Under SLURM let SIGTERM end the body with ``EXIT_TRY_AGAIN``, and a preempted job wait for its next turn.

    A body with a handler of its own (an optimisation that saves first) ends with the same code. ``submitted``: the
    driver has submitted this job. Otherwise the whole workflow runs in it, and its time limit is the user's matter.
    """
    if not is_job():
        yield
        return
    process, is_ending = os.getpid(), False

    def end(number: int, _: object) -> None:
        nonlocal is_ending
        if os.getpid() != process:  # a worker that was forked from here: as if there were no handler
            signal.signal(number, signal.SIG_DFL)
            os.kill(os.getpid(), number)
        if not is_ending:  # SLURM and Snakemake may both send one, and the second must not interrupt the clean-up
            is_ending = True
            sys.exit(EXIT_TRY_AGAIN)

    with handling([signal.SIGTERM], end), _stopped_in_time(submitted) as out_of_time:
        try:
            yield
        except SystemExit as stop:
            if stop.code == EXIT_TRY_AGAIN:
                signal.signal(signal.SIGTERM, signal.SIG_IGN)  # the next one comes from our own request
                if out_of_time.is_set():
                    _requeue("out of time")
                elif not requeue_if_preempted():
                    logger.warning("told to stop; the next attempt resumes from what is finished")
            raise


@contextlib.contextmanager
def _stopped_in_time(wanted: bool) -> Iterator[threading.Event]:
    """Send SIGTERM to this process before its time limit, if it has saved some work. The event tells whether it did.

    At the limit itself the job would count as failed. One that has saved nothing does fail, and gets more time.
    """
    stopped, ended = threading.Event(), threading.Event()

    def watch() -> None:
        while not progress.saved.is_set():
            if ended.wait(1):
                return
        while (left := seconds_left()) is not None:  # asked again, since the limit may have been raised
            if ended.wait(max(left, 0)):
                return
            if left <= 1:
                stopped.set()
                os.kill(os.getpid(), signal.SIGTERM)
                return

    if wanted:
        threading.Thread(target=watch, daemon=True).start()
    try:
        yield stopped
    finally:
        ended.set()


def seconds_left() -> float | None:
    """Until this job should stop; None if it has no time limit, or may not go back into the queue."""
    said = _scontrol("show", "job", os.environ[JOB_ID])
    limit, used = (_seconds(said, field) for field in ("TimeLimit", "RunTime"))
    if limit is None or used is None or not re.search(r"\bRequeue=1\b", said):
        return None
    return limit - used - min(MARGIN_SECONDS, limit / 4)


def _seconds(said: str, field: str) -> int | None:
    if not (found := re.search(rf"\b{field}=(?:(\d+)-)?(\d+):(\d+):(\d+)", said)):
        return None
    days, hours, minutes, seconds = map(int, found.groups("0"))
    return ((days * 24 + hours) * 60 + minutes) * 60 + seconds


def requeue_if_preempted() -> bool:
    """Put this job back into the queue if it is being preempted, and not cancelled. Returns whether it did."""
    said = _scontrol("show", "job", os.environ[JOB_ID])
    if not re.search(r"\bJobState=RUNNING\b", said) or not re.search(r"\bPreemptTime=\d", said):
        return False
    _requeue("preempted")
    return True


def _requeue(why: str) -> None:
    number = os.environ[JOB_ID]
    logger.warning("%s: job %s goes back into the queue and resumes from what is finished", why, number)
    _scontrol("requeue", number)


def _scontrol(*arguments: str) -> str:
    """What ``scontrol`` answers; empty when it is not there or does not answer."""
    try:
        done = subprocess.run(["scontrol", *arguments], capture_output=True, text=True, timeout=LIMIT, check=False)
    except (OSError, subprocess.TimeoutExpired) as error:
        logger.warning("SLURM does not answer: %s", error)
        return ""
    if done.returncode:
        logger.warning("scontrol %s: %s", " ".join(arguments), done.stderr.strip())
    return done.stdout
