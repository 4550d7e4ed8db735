"""Forwards SLURM's SIGTERM from a Snakemake process to the Python of each of our jobs.

By default SLURM signals only the task of a step, which is Snakemake, and Snakemake merely waits for its jobs. Other
descendants must not get the signal: Apptainer's helpers would end, and take the image away from a job that is saving.
"""

import contextlib
import functools
import signal
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

import psutil
from snakemake.scheduling.job_scheduler import JobScheduler

from everypoint.base.host import system
from everypoint.pipeline.jobs import slurm

SEARCH_SECONDS = 0.2  # between two searches for a job whose Python has not started yet

_senders: set[Callable[[], bool]] = set()  # one per running job that has not been signalled


def forward_signals() -> None:
    """In a job of SLURM, let Snakemake's handler of SIGTERM signal our jobs too. SIGUSR1 then has the same effect."""
    exit_gracefully = JobScheduler.exit_gracefully
    if not slurm.is_job() or hasattr(exit_gracefully, "__wrapped__"):
        return

    def stop(scheduler: Any) -> None:
        exit_gracefully(scheduler)
        while True:  # the scheduler may be about to start another job
            _senders.difference_update([send for send in _senders.copy() if send()])
            time.sleep(SEARCH_SECONDS)

    @functools.wraps(exit_gracefully)
    def stop_in_thread(scheduler: Any, *_: object) -> None:
        """Run Snakemake's handler in a new thread, since it takes a lock that the interrupted thread may hold."""
        threading.Thread(target=stop, args=[scheduler], daemon=True).start()

    JobScheduler.exit_gracefully = stop_in_thread  # type: ignore[method-assign,assignment]
    if threading.current_thread() is threading.main_thread():
        # Signals that only request a checkpoint, such as SIGUSR1, are treated as SIGTERM.
        for number in set(system.SAVES) - set(system.STOPS):
            signal.signal(number, lambda *_: signal.raise_signal(signal.SIGTERM))


@contextlib.contextmanager
def forwarding(send: Callable[[], bool]) -> Iterator[None]:
    """Once this process has been signalled, call ``send`` during the block until it returns True."""
    _senders.add(send)
    try:
        yield
    finally:
        _senders.discard(send)


def terminate(pid: int) -> bool:
    """Send SIGTERM to a process, unless it has ended. Returns True, as :func:`forwarding` expects."""
    with contextlib.suppress(psutil.Error):
        psutil.Process(pid).terminate()
    return True


def terminate_command(words: list[str]) -> bool:
    """Send SIGTERM to the descendant whose command ends with these words, but not to its forks. False if none."""
    for process in psutil.Process().children(recursive=True):  # a parent comes before its children
        with contextlib.suppress(psutil.Error):
            if process.cmdline()[-len(words) :] == words:
                return terminate(process.pid)
    return False
