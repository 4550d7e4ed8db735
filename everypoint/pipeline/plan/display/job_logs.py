"""The logs of jobs and the records of their failures, as the driver reads and completes them."""

import contextlib
import os
import re
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.runs.result import record_path
from everypoint.errors import EverypointError, ResourceError, some
from everypoint.pipeline.jobs import slurm
from everypoint.pipeline.jobs.device import ON_THE_CPU
from everypoint.pipeline.plan.rule_names import rule_of

FALL_BACK = re.compile(rf" WARNING \S+: (.*{ON_THE_CPU}.*)")


def text_of(log: str | os.PathLike[str]) -> str:
    """The text of a log; empty if it cannot be read."""
    try:
        return Path(log).read_text(encoding="utf-8", errors="replace")
    except OSError:
        return ""


def recorded_cause(log: str | os.PathLike[str]) -> str:
    """Why the job with this log has failed; empty without a record."""
    try:
        return str(atomic.read_json(record_path(log))["sentence"])
    except EverypointError, OSError, KeyError:
        return ""


def record_cause(jobs_by_log: dict[Path, Any], sentence: str | None) -> None:
    """Record the cause of a failure. In a group it belongs to the job that has failed, or else to the first."""
    if sentence and jobs_by_log:
        log = max(jobs_by_log, key=lambda log: record_path(log).exists())
        record = {"rule": rule_of(jobs_by_log[log]), "sentence": sentence, "log": str(log)}
        with contextlib.suppress(ResourceError):
            atomic.write_json(record_path(log), record)


def cpu_fall_backs(logs: Iterable[str]) -> list[str]:
    """One sentence per reason for which jobs have computed on the CPU instead of a GPU, with their nodes and logs."""
    nodes_by_log: dict[str, dict[str, str | None]] = {}
    for log in logs:
        if found := FALL_BACK.search(text := text_of(log)):
            nodes_by_log.setdefault(found[1], {})[log] = slurm.node_in(text)
    sentences = []
    for sentence, jobs in nodes_by_log.items():
        nodes = sorted(set(filter(None, jobs.values())))
        place = f"On {some(nodes, 4)}, " if nodes else ""
        sentences.append(f"{place}{sentence} (log: {some(sorted(jobs))})")
    return sentences
