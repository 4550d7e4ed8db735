"""What every job does around its stage: the log, one sentence on failure, and a record of it for the report."""

from __future__ import annotations

import argparse
import contextlib
import logging
import os
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from everypoint import __version__
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.locks import remove, take, wait_for
from everypoint.base.artifacts.read_errors import is_damage, is_transient
from everypoint.base.artifacts.runs import events, fit_link, removal
from everypoint.base.artifacts.runs.heartbeat import beating, lock_path, wait_for_silence
from everypoint.base.artifacts.runs.records import Records
from everypoint.base.artifacts.runs.result import documented_path, final_failure_path, record_path
from everypoint.base.host import progress
from everypoint.base.numerics import first_use
from everypoint.config.extensions.failures import plugin_failure
from everypoint.errors import EXIT_INTERRUPTED, EXIT_TRY_AGAIN, ArtifactError, EverypointError, ResourceError
from everypoint.pipeline.jobs import devices, memory, slurm

logger = logging.getLogger(__name__)


class Job(NamedTuple):
    """One process of a workflow.

    Attributes:
        rule: its name, for messages.
        log: None runs it without all that this module adds, so that a debugger works.
        video: its name, for messages.
        inputs: the results that it reads.
        outputs: the files that it writes.
        fingerprint: of what it makes, and from what.
        has_key: tells whether its outputs have their key, if they get one.
        device: ``auto``, ``cpu`` or ``cuda``.
        gpus: that it claims.
        per_gpu: how many jobs may share one of these.
        assets: the folder of weights, if it is not the default one.
        submitted: whether the driver has sent it to a cluster.
    """

    rule: str
    log: Path | None
    video: str = ""
    inputs: Sequence[Path] = ()
    outputs: Sequence[Path] = ()
    fingerprint: str = ""
    has_key: Callable[[], bool] = lambda: True
    device: str = "cpu"
    gpus: int = 0
    per_gpu: int = 1
    assets: str | None = None
    submitted: bool = False


def add_job_flags(parser: argparse.ArgumentParser) -> None:
    """Add the flags that every job has. None of them changes a result."""
    parser.add_argument("--log", type=Path, help="without it, an error keeps its traceback and breakpoints work")
    parser.add_argument("--video", default="", help="its name")
    parser.add_argument("--threads", type=int, default=1)
    parser.add_argument("--device", default="cpu", help="auto, cpu or cuda")
    parser.add_argument("--gpus", type=int, default=0, help="that the job claims")
    parser.add_argument("--per-gpu", type=int, default=1, help="how many jobs may share a GPU")
    parser.add_argument("--assets", help="the folder of weights")
    parser.add_argument("--submitted", type=bool, default=False, help="whether a driver has sent it to a cluster")


def job_of(flags: argparse.Namespace, rule: str, **more: Any) -> Job:
    """The job that has these flags."""
    names = "video", "device", "gpus", "per_gpu", "assets", "submitted"
    return Job(rule, flags.log, **{name: getattr(flags, name) for name in names}, **more)


def run(job: Job, work: Callable[[], None]) -> None:
    """Do the work of a job.

    Everything that is logged goes to its log. A failure ends there too, with its traceback when it is a defect; the
    terminal sees one sentence that names the log, and the process ends with code 1. A job that is told to stop ends
    with code 75, see :mod:`everypoint.pipeline.jobs.slurm`.
    """
    devices.share(job.per_gpu)
    work = fit_link.for_job(job.outputs)(work)
    if job.assets:
        os.environ["EVERYPOINT_ASSETS"] = job.assets
    if (log := job.log) is None:
        logging.basicConfig(level=logging.INFO)
        work()
        return
    name = f"{job.video or 'all videos'}, {job.rule}"
    with _alone(log, name, job.fingerprint or ascii(job.outputs)) as waited:
        _start(log, name)
        # A process that the system kills cannot explain that any more, so this is noted before it happens.
        lower = f"lower {memory.LOWER[job.rule]}; or " if job.rule in memory.LOWER else ""
        cure = "raise jobs.memory" if job.submitted else "run fewer jobs at once (--cores)"
        _note(log, job.rule, f"its process was killed, most often for lack of memory; {lower}{cure}.")
        final_failure_path(log).unlink(missing_ok=True)
        try:
            done = waited and all(map(os.path.exists, job.outputs)) and job.has_key()
            failure = None if done else _failure_of(job, log, work)
        finally:
            record_path(log).unlink(missing_ok=True)
        if failure:
            _note(log, job.rule, failure)
            # The line and its end go out in one write, since Snakemake writes to the same terminal.
            sys.stderr.write(f"\n{name}: {failure} (log: {log})\n")
            sys.exit(1)
        logger.info("done by the process that this one has waited for" if done else "done")


@contextlib.contextmanager
def _cleaning(job: Job, log: Path) -> Iterator[None]:
    """Remove old temporary files beside the outputs before a stage runs.

    Also remove results among its inputs that it refuses as damaged: the next run makes them again.
    """
    for folder in {path.parent for path in job.outputs}:
        atomic.sweep_stale(folder)
    try:
        yield
    except ArtifactError as error:
        ours = [path for path in job.inputs if path.is_relative_to(log.parents[1])]
        refused = [path for path in ours if path.as_posix() in error.what.replace(os.sep, "/") and path.exists()]
        if not refused:
            raise
        if shortage := memory.shortage(error, job.rule):
            raise shortage from error
        if not is_damage(error):
            raise ArtifactError(
                f"{refused[0]} cannot be read", error.why, "it may be intact, so it was kept"
            ) from error
        folders = filter(Path.is_dir, refused)  # of which only the damaged files are worth keeping
        removal.remove([*refused, *map(documented_path, refused)], Records.of(*folders), root=log.parents[1])
        cure = "it was removed from the results, so run again to make a new one"
        raise ArtifactError(error.what, error.why, cure) from error


def _failure_of(job: Job, log: Path, work: Callable[[], None]) -> str | None:
    """Do the work; returns the sentence for the user if it fails."""
    try:
        with slurm.back_into_the_queue(submitted=job.submitted), _cleaning(job, log):
            if job.gpus:
                devices.claim(job.gpus)
            work()
    except KeyboardInterrupt:
        logger.warning("interrupted")
        sys.exit(EXIT_INTERRUPTED)
    except Exception as error:  # the last stop of a job: a defect is logged in full and told in one line
        expected = error if isinstance(error, EverypointError) else memory.shortage(error, job.rule)
        expected = expected or plugin_failure(error)
        if expected is None:
            logger.exception("a bug in everypoint, please report it with this log")
            return f"a bug in everypoint ({type(error).__name__}: {_one_line(error)})."
        logger.error("%s", expected)
        logger.debug("where it was raised", exc_info=error)
        if _is_final(expected):
            with contextlib.suppress(ResourceError):
                atomic.write_bytes(final_failure_path(log), b"")
        return str(expected)
    return None


def _is_final(error: EverypointError) -> bool:
    """Whether another try would fail in the same way. Memory, a killed child or the file system may differ."""
    if is_transient(error):
        return False
    return not memory.lacks_host_memory(error) and not isinstance(error.__cause__, subprocess.CalledProcessError)


def _start(log: Path, name: str) -> None:
    """Open the log, and pass on the progress."""
    handler = logging.FileHandler(log, encoding="utf-8")  # it appends, as the job's workers do
    handler.stream.truncate(0)
    logging.basicConfig(
        level=logging.INFO, handlers=[handler], format="%(asctime)s %(levelname)s %(name)s: %(message)s", force=True
    )
    logger.setLevel(logging.DEBUG)
    logging.captureWarnings(True)
    removal.logger.handlers[:] = [_Notices()]
    logging.raiseExceptions = False  # else a full disk prints a traceback for every line of the log
    place = slurm.describe() or f"process {os.getpid()}"
    logger.info("%s, everypoint %s, %s", name, __version__, place)
    if events.wanted():
        progress.listeners[:] = [_teller(log)]
        first_use.listeners[:] = [lambda notice: events.tell("wait", text=notice)]


class _Notices(logging.Handler):
    """Shows a message on the terminal too, because few people read the log of a job that has succeeded."""

    def emit(self, record: logging.LogRecord) -> None:
        events.tell("warning", text=record.getMessage())
        sys.stderr.write(f"{record.getMessage()}\n")


def _teller(log: Path) -> Callable[[float], None]:
    """A function that tells ``everypoint run`` how far the job is, at most once per second."""
    last = 0.0

    def tell(share: float) -> None:
        nonlocal last
        if time.monotonic() - last >= 1.0:
            last = time.monotonic()
            events.tell("progress", job=log.as_posix(), share=round(share, 6))

    return tell


@contextlib.contextmanager
def _alone(log: Path, name: str, fingerprint: str) -> Iterator[bool]:
    """Be the only process at work on this stage; ends the process when there is another one.

    When Snakemake alone is killed, its jobs live on; started again it would put a second writer beside the first. Under
    SLURM, where to be tried again costs a turn in the queue, this process waits for the other one, and the value is
    whether that one did the same. The lock is no log: Snakemake removes logs, open or not, before it starts a job.
    """
    path = lock_path(log)
    path.parent.mkdir(parents=True, exist_ok=True)
    sentence = f"\n{name}: another process is still running this job, see {log}"
    file, waited = take(path), False
    with contextlib.ExitStack() as beat:
        while file is None or beat.enter_context(beating(path)):  # a lock may hold on one node only
            beat.close()
            if file is not None:
                os.close(file)
            if not slurm.is_job():
                print(f"{sentence}; wait for it or stop it, then run again.", file=sys.stderr)  # noqa: T201 - as in run
                sys.exit(EXIT_TRY_AGAIN)
            print(f"{sentence}; waiting for it.", file=sys.stderr, flush=True)  # noqa: T201
            waited = path.exists() and path.read_text() == fingerprint
            if file is not None:
                wait_for_silence(path)
            file = wait_for(path)
        try:
            with contextlib.suppress(OSError):  # a full disk: the stage itself will explain that
                os.truncate(file, 0)
                os.write(file, fingerprint.encode())
            yield waited
        finally:
            remove(path, file)


def _note(log: Path, rule: str, sentence: str) -> None:
    """Record a failure for the report; nothing happens on a full disk, which the terminal explains."""
    with contextlib.suppress(ResourceError):
        atomic.write_json(record_path(log), {"rule": rule, "sentence": sentence, "log": str(log)})


def _one_line(error: BaseException) -> str:
    return " ".join(str(error).split())[:300]
