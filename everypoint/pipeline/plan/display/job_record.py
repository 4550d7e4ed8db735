"""The driver's record of the jobs of its run, for ``everypoint status``. No other file tells which jobs are waiting.

Each line is a JSON object that updates the former ones. It maps logs, relative to the results, to their jobs' states.
A run with shards adds its ``totals`` of clips by preset, and a sentence on its ``clips``.
"""

import contextlib
import json
import logging
import os
from collections.abc import Callable
from pathlib import Path
from typing import Any

from everypoint.pipeline.plan.rule_names import rule_of

RECORD = ".jobs.jsonl"
STATES = {"job_info": "started", "job_finished": "done", "job_error": "failed"}  # by Snakemake's event


class JobRecord(logging.Handler):
    """Starts a new record, and follows Snakemake's log. The caller must hold the lock of the results."""

    def __init__(self, dag: Any, results: Path, after_checkpoint: Callable[[], None] = lambda: None) -> None:
        super().__init__()
        self._after_checkpoint = after_checkpoint
        self._dag, self._results = dag, results.absolute()
        self._logs: dict[int, str] = {}  # by Snakemake's number; empty for the jobs of other workflows
        self._states: dict[str, str | None] = {}  # by log
        with contextlib.suppress(OSError):
            (results / RECORD).unlink()
        self._list_jobs()
        logging.getLogger("snakemake.logging").addHandler(self)

    def emit(self, record: logging.LogRecord) -> None:
        if state := STATES.get(getattr(record, "event", "")):
            number = vars(record).get("jobid", vars(record).get("job_id", -1))
            if number not in self._logs and state == "started":  # a checkpoint has changed the jobs
                self._after_checkpoint()
                self._list_jobs()
            if log := self._logs.get(number):
                self._record({log: state})

    def _list_jobs(self) -> None:
        """Record new jobs as waiting, and remove the waiting ones that the run no longer has."""
        jobs = {self._dag.jobid(job): job for job in self._dag.needrun_jobs()}
        self._logs |= {number: self._log_of(jobs[number]) for number in jobs.keys() - self._logs.keys()}
        logs = {self._logs[number] for number in jobs} - {""}
        new, dropped = logs - self._states.keys(), {log for log, of in self._states.items() if of == "waiting"} - logs
        self._record(dict.fromkeys(dropped) | dict.fromkeys(new, "waiting"))

    def _log_of(self, job: Any) -> str:
        return Path(os.path.relpath(job.log[0], self._results)).as_posix() if job.log and rule_of(job) else ""

    def _record(self, states: dict[str, str | None]) -> None:
        self._states |= states
        add_to_record(self._results, states)


def add_to_record(results: Path, changes: dict[str, Any]) -> None:
    """Append a line. A full disk must not stop the driver."""
    with contextlib.suppress(OSError), open(results / RECORD, "ab", buffering=0) as file:
        file.write(f"{json.dumps(changes)}\n".encode())


def read_record(results: Path) -> tuple[dict[str, Any], float]:
    """The present values of a record, and when it was last written; empty and 0 if there is none."""
    values: dict[str, Any] = {}
    with contextlib.suppress(OSError), open(results / RECORD, "rb") as file:
        for line in file:
            with contextlib.suppress(ValueError, TypeError):  # it is being written, or was cut off
                values.update(json.loads(line))
        return {name: value for name, value in values.items() if value}, os.fstat(file.fileno()).st_mtime
    return {}, 0.0
