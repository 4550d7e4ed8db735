"""The state of each job in a folder of results, from the files that the driver and the jobs write on any host.

It only reads. It lists one folder per video, and opens only the files of jobs that have started and not succeeded.
"""

import os
import re
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any, NamedTuple

from everypoint.base.artifacts.runs.heartbeat import last_beats, lock_path
from everypoint.base.artifacts.runs.result import record_path
from everypoint.pipeline.plan.display.job_logs import text_of

HEARTBEAT = re.compile(r"\.(.+)\.lock\.\d+@.+")
LOG = re.compile(r"([^.].*)(?<!\.try\d)\.(?:log|error\.json)")
SUCCESS = re.compile(r"(.+)\.(?:jsonl|done)")  # Snakemake's benchmark, or a marker
DONE = re.compile(r" INFO \S+\.jobs\.job: done\b.*\n$")


class JobState(NamedTuple):
    """A job, named by its ``log`` relative to the results. Shards and the report have no ``video``."""

    log: str
    state: str  # running, failed, waiting or done
    video: str
    stage: str
    name: str  # of its preset or method
    part: str

    @classmethod
    def from_log_path(cls, log: str, state: str) -> JobState:
        """The job of ``VIDEO/logs/STAGE.NAME.PART.log``, of a shard's ``logs/PRESET.NUMBER.log``, or of the report."""
        video, has_video, stem = log.removesuffix(".log").partition("/logs/")
        if not has_video:
            preset, is_shard, number = (stem := Path(log).stem).rpartition(".")
            return cls(log, state, "", "shard", preset, number) if is_shard else cls(log, state, "", stem, "", "")
        stage, _, rest = stem.replace("/", ".", 1).partition(".")
        found = re.fullmatch(r"(?:(.+)\.)?(\d+of\d+)", rest)
        name, part = found.groups("") if found else (rest, "")
        return cls(log, state, video, stage.removesuffix("_part"), name, part)


def job_states(results: Path, recorded: Mapping[str, Any], written: float, *, is_active: bool) -> list[JobState]:
    """The jobs of the last run, and those of earlier ones that have left a log.

    Args:
        results: the folder.
        recorded: the states that the driver has recorded.
        written: when it last did so.
        is_active: whether the driver lives.
    """
    # A finished job counts only while its log exists, since the user may have deleted its video's folder.
    states = {log: state for log, state in recorded.items() if log.endswith(".log") and state != "done"}
    beating, succeeded = set[str](), set[str]()
    for folder, names in _log_folders(results):
        for name in names:
            if found := LOG.fullmatch(name):
                log = f"{folder}/{found[1]}.log"
                states[log] = recorded.get(log, "")
            elif found := HEARTBEAT.fullmatch(name):
                beating.add(f"{folder}/{found[1]}.log")
            elif (found := SUCCESS.fullmatch(name)) and f"{found[1]}.error.json" not in names:
                succeeded.add(f"{folder}/{found[1]}.log")
    jobs = []
    for log, known in sorted(states.items()):
        since = written if known in ("done", "failed") else 0  # the driver may notice a death before the silence does
        if log in beating and max(last_beats(lock_path(results / log)).values(), default=0) > since:
            state = "running"
        elif known == "done" or (not known and log in succeeded):
            state = "done"
        elif known == "waiting" and is_active:  # its files are those of an earlier run
            state = "waiting"
        else:
            state = _from_files(results / log, known, is_active=is_active)
        jobs += [JobState.from_log_path(log, state)] if state else []
    return jobs


def _from_files(log: Path, known: str, *, is_active: bool) -> str:
    """The state of a job that no process is working on; empty if it is unfinished, but the last run did not want it.

    ``known`` is the state that the driver has recorded, if any.
    """
    if record_path(log).exists():  # the error record, which a job removes last, so a killed one has it too
        return "waiting" if known == "started" and is_active else "failed"  # the driver may have submitted it again
    if known == "waiting":
        return known
    if DONE.search(text := text_of(log)[-2000:]):
        return "done"
    if known == "failed" and not text:  # it could not start; one with a log was interrupted
        return known
    return "waiting" if known else ""


def _log_folders(results: Path) -> Iterator[tuple[str, set[str]]]:
    """Each folder of logs, relative to the results, with the names in it."""
    for folder in ("logs", "report", *(f"{name}/logs" for name in os.listdir(results) if not name.startswith("."))):
        try:
            yield folder, set(os.listdir(f"{results}/{folder}"))
        except OSError:
            continue
