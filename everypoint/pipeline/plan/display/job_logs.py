"""What the driver reads in the logs and records that its jobs have left."""

import os
import re
from collections.abc import Iterable
from pathlib import Path

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.runs.result import record_path
from everypoint.errors import EverypointError, some
from everypoint.pipeline.jobs import slurm
from everypoint.pipeline.jobs.device import ON_THE_CPU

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
