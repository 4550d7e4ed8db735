"""What every job does around its stage: the log, one sentence on failure, and a record of it for the report."""

from __future__ import annotations

import contextlib
import hashlib
import inspect
import logging
import os
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import Any

from everypoint import __version__
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.locks import remove, take, wait_for
from everypoint.base.artifacts.read_errors import is_damage, is_transient, retried
from everypoint.base.artifacts.runs import events
from everypoint.base.artifacts.runs.heartbeat import beating, wait_for_silence
from everypoint.base.artifacts.runs.result import final_failure_path, record_path
from everypoint.base.artifacts.runs.set_aside import set_aside_damaged
from everypoint.base.host import progress
from everypoint.base.numerics import first_use
from everypoint.config.extensions.failures import plugin_failure
from everypoint.config.load import deep_merge
from everypoint.errors import EXIT_INTERRUPTED, EXIT_TRY_AGAIN, ArtifactError, EverypointError, ResourceError
from everypoint.pipeline.jobs import devices, memory, slurm
from everypoint.pipeline.jobs.device import device_of_job
from everypoint.pipeline.jobs.gpu_requests import NEEDED_GPUS, requested_gpus

logger = logging.getLogger(__name__)


def run(snakemake: Any, stage: Callable[..., None], **arguments: Any) -> None:
    """Call ``stage(**arguments)`` as the body of a Snakemake script.

    Everything that is logged goes to the rule's log. A failure ends there too, with its traceback when it is a defect;
    the terminal sees one sentence that names the log, and the process ends with code 1. A job that is told to stop ends
    with code 75, see :mod:`everypoint.pipeline.jobs.slurm`.
    """
    if getattr(snakemake, "alone", False):  # see everypoint.pipeline.plan.alone
        stage(**arguments)
        return
    log, rule = Path(snakemake.log[0]), snakemake.rule
    name = f"{snakemake.wildcards.get('video', 'all videos')}, {snakemake.rule}"
    with _alone(log, name, _fingerprint(snakemake)) as waited:
        _start(log, name, dict(snakemake.config.get("runtime", {})))
        # A process that the system kills cannot explain that any more, so this is noted before it happens.
        lower = f"lower {memory.LOWER[rule]}; or " if rule in memory.LOWER else ""
        submitted = snakemake.config.get("runtime", {}).get("submitted", False)
        cure = "raise jobs.memory" if submitted else "run fewer jobs at once (--cores)"
        _note(log, rule, f"its process was killed, most often for lack of memory; {lower}{cure}.")
        final_failure_path(log).unlink(missing_ok=True)
        try:
            done = waited and _is_finished(snakemake)
            failure = None if done else _failure_of(snakemake, stage, arguments)
        finally:
            record_path(log).unlink(missing_ok=True)
        if failure:
            _note(log, rule, failure)
            # The line and its end go out in one write, since Snakemake writes to the same terminal.
            sys.stderr.write(f"\n{name}: {failure} (log: {log})\n")
            sys.exit(1)
        logger.info("done by the process that this one has waited for" if done else "done")


@contextlib.contextmanager
def _cleaning(snakemake: Any) -> Iterator[None]:
    """Remove old temporary files beside the outputs before a stage runs.

    Also set aside results among its inputs that it refuses as damaged: the next run makes them again.
    """
    for folder in {Path(path).parent for path in snakemake.output}:
        atomic.sweep_stale(folder)
    try:
        yield
    except ArtifactError as error:
        results = Path(snakemake.log[0]).parents[1]
        ours = [path for path in map(Path, snakemake.input) if path.is_relative_to(results)]
        refused = [path for path in ours if path.as_posix() in error.what.replace(os.sep, "/") and path.exists()]
        if not refused:
            raise
        if shortage := memory.shortage(error, snakemake.rule):
            raise shortage from error
        if not is_damage(error):
            raise ArtifactError(
                f"{refused[0]} cannot be read", error.why, "it may be intact, so it was kept"
            ) from error
        places = [set_aside_damaged(path) for path in refused]
        cure = f"it was moved to {places[0].parent}, so run again to make a new one"
        raise ArtifactError(error.what, error.why, cure) from error


def arguments_of(snakemake: Any, stage: Callable[..., None], runtime: Mapping[str, Any]) -> dict[str, Any]:
    """The arguments of a stage: the wildcards, outputs, inputs and parameters of its rule that have their names.

    ``inputs`` are all inputs, and ``output`` is the first output. ``runtime`` completes ``options`` by those that
    never affect a result; sections that the job does not depend on stay absent.
    """
    values = {"inputs": list(snakemake.input), "output": snakemake.output[0], "threads": snakemake.threads}
    values["log"] = next(iter(getattr(snakemake, "log", ())), "")
    run, resources = snakemake.config["runtime"], getattr(snakemake, "resources", {})
    values["device"] = device_of_job(run["device"], resources, submitted=run.get("submitted", False))
    for named in (snakemake.wildcards, snakemake.output, snakemake.input, _parameters(snakemake)):
        values |= dict(named.items())
    if keyed := values.get("keyed"):
        values["digest"] = keyed.key.digest
    return arguments_from(values, stage, runtime)


def _parameters(snakemake: Any) -> dict[str, Any]:
    """A rule's parameters. Ours are bundled as ``arguments``, because each one costs Snakemake time per planned job."""
    given = dict(snakemake.params.items())
    return {**given.pop("arguments", {}), **given}


def arguments_from(values: dict[str, Any], stage: Callable[..., None], runtime: Mapping[str, Any]) -> dict[str, Any]:
    """Those of the values that a stage takes, with ``runtime`` laid over their ``options``."""
    if options := values.get("options"):
        known = {name: new for name, new in runtime.items() if name in options or not isinstance(new, Mapping)}
        values = values | {"options": deep_merge(options, known)}
    return {name: values[name] for name in inspect.signature(stage).parameters if name in values}


def _failure_of(snakemake: Any, stage: Callable[..., None], arguments: dict[str, Any]) -> str | None:
    """Run the stage; returns the sentence for the user if it fails."""
    submitted = snakemake.config.get("runtime", {}).get("submitted", False)
    try:
        with slurm.back_into_the_queue(submitted=submitted), _cleaning(snakemake):
            if arguments.get("device", "cpu") != "cpu":
                _claim_gpus(snakemake.resources)
            if (keyed := _parameters(snakemake).get("keyed")) and "keyed" not in arguments:
                keyed.make(lambda: retried(stage)(**arguments))
            else:
                retried(stage)(**arguments)
    except KeyboardInterrupt:
        logger.warning("interrupted")
        sys.exit(EXIT_INTERRUPTED)
    except Exception as error:  # the last stop of a job: a defect is logged in full and told in one line
        expected = error if isinstance(error, EverypointError) else memory.shortage(error, snakemake.rule)
        expected = expected or plugin_failure(error)
        if expected is None:
            logger.exception("a bug in everypoint, please report it with this log")
            return f"a bug in everypoint ({type(error).__name__}: {_one_line(error)})."
        logger.error("%s", expected)
        logger.debug("where it was raised", exc_info=error)
        if _is_final(expected):
            with contextlib.suppress(ResourceError):
                atomic.write_bytes(final_failure_path(snakemake.log[0]), b"")
        return str(expected)
    return None


def _claim_gpus(resources: Mapping[str, Any]) -> None:
    """Take the GPUs that the plan has given to this job, or else those that a profile has."""
    if count := resources.get(NEEDED_GPUS) or requested_gpus(resources)[0]:
        devices.claim(count)


def _is_final(error: EverypointError) -> bool:
    """Whether another try would fail in the same way. Memory, a killed child or the file system may differ."""
    if is_transient(error):
        return False
    return not memory.lacks_host_memory(error) and not isinstance(error.__cause__, subprocess.CalledProcessError)


def _start(log: Path, name: str, runtime: dict[str, Any]) -> None:
    """Open the log, and apply what the job needs but does not depend on."""
    handler = logging.FileHandler(log, encoding="utf-8")  # it appends, as the job's workers do
    handler.stream.truncate(0)
    logging.basicConfig(
        level=logging.INFO, handlers=[handler], format="%(asctime)s %(levelname)s %(name)s: %(message)s", force=True
    )
    logger.setLevel(logging.DEBUG)
    logging.captureWarnings(True)
    logging.raiseExceptions = False  # else a full disk prints a traceback for every line of the log
    place = slurm.describe() or f"process {os.getpid()}"
    logger.info("%s, everypoint %s, %s", name, __version__, place)
    if events.wanted():
        progress.listeners[:] = [_teller(log)]
        first_use.listeners[:] = [lambda notice: events.tell("wait", text=notice)]
    devices.share(int(runtime.get("per_gpu", 1)))
    if runtime.get("assets"):
        os.environ["EVERYPOINT_ASSETS"] = str(runtime["assets"])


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
    path = log.with_name(f".{log.stem}.lock")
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


def _is_finished(snakemake: Any) -> bool:
    """Whether a job's outputs exist, with their key if they have one. A killed process may have written only them."""
    keyed = _parameters(snakemake).get("keyed")
    return all(map(os.path.exists, snakemake.output)) and (keyed is None or keyed.is_finished())


def _fingerprint(snakemake: Any) -> str:
    """Of what a job makes and from what: its parameters, and path, size and time of each input."""
    inputs = [(str(path), os.stat(path).st_size, os.stat(path).st_mtime_ns) for path in snakemake.input]
    return hashlib.sha256(repr([list(snakemake.params.items()), inputs]).encode()).hexdigest()


def _note(log: Path, rule: str, sentence: str) -> None:
    """Record a failure for the report; nothing happens on a full disk, which the terminal explains."""
    with contextlib.suppress(ResourceError):
        atomic.write_json(record_path(log), {"rule": rule, "sentence": sentence, "log": str(log)})


def _one_line(error: BaseException) -> str:
    return " ".join(str(error).split())[:300]
