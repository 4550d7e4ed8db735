"""Gives each failed job a cause, and passes the failure on to ``everypoint run``.

A job records its own cause, and ``RetryPolicy`` those of SLURM. If neither has, Snakemake's message is the cause.
"""

import logging
import re
import threading
from pathlib import Path
from typing import Any

from everypoint.base.artifacts.runs import events
from everypoint.pipeline.plan.cluster.messages import WAS_STOPPED, one_line
from everypoint.pipeline.plan.display.job_logs import record_cause, recorded_cause, text_of
from everypoint.pipeline.plan.rule_names import rule_of

# The lines around the text of an exception: its class and place, and the indented stack.
DECORATION = re.compile(r'^(\w+(Error|Exception)( in .*, line \d+)?:|  (File ".*|  .*))$', re.MULTILINE)

_stopped: dict[Path, bool] = {}  # by log: whether a signal has ended the job's last try


class FailureCauses(logging.Handler):
    """Follows Snakemake's errors, and wraps the scheduler's handling of failed jobs. Create it after ``RetryPolicy``.

    Snakemake logs an exception without its job. The same thread then reports or handles that job's failure.
    """

    def __init__(self, scheduler: Any) -> None:
        super().__init__(logging.ERROR)
        self._scheduler, self._handle_error = scheduler, scheduler._handle_error
        self._by_thread: dict[int, str] = {}  # the last exception
        self._by_job: dict[int, str] = {}  # by Snakemake's number
        scheduler._handle_error = self._handle
        logging.getLogger("snakemake.logging").addHandler(self)

    def emit(self, record: logging.LogRecord) -> None:
        match getattr(record, "event", None):
            case "error":
                self._by_thread[threading.get_ident()] = record.getMessage()
            case "job_error":
                self._by_job[vars(record)["jobid"]] = self._by_thread.pop(threading.get_ident(), "")

    def _handle(self, job: Any, postprocess_job: bool = True) -> None:
        """Call Snakemake's handler, record a missing cause if the failure is final, and emit the event ``failed``.

        Without ``postprocess_job``, the job has succeeded, but Snakemake has found fault with its outputs.
        """
        members = list(job) if job.is_group() else [job]
        ours = {Path(member.log[0]): member for member in members if member.log and rule_of(member)}
        if ours and not postprocess_job:
            job.log_error()  # Snakemake logs no failure of the job then
        exception = "".join(self._by_job.pop(member.jobid, "") for member in members)
        self._handle_error(job, postprocess_job=postprocess_job)
        was_stopped = WAS_STOPPED in exception
        _stopped.update(dict.fromkeys(ours, was_stopped))
        is_final = job in self._scheduler.failed and not (self._scheduler._user_kill or was_stopped)
        if is_final and not any(map(recorded_cause, ours)):
            output = "".join(map(text_of, ours)) if postprocess_job else ""
            record_cause(ours, _cause(exception, output))
        for log, member in ours.items():
            events.tell("failed", job=str(member.log[0]), sentence=why_it_ended(log))


def why_it_ended(log: Path) -> str:
    """The recorded cause of a job's failure. A job that was stopped has no record, so that it counts as waiting."""
    return recorded_cause(log) or (f"it {WAS_STOPPED}; run again to continue." if _stopped.get(log) else "")


def _cause(exception: str, output: str) -> str:
    """The text of Snakemake's exception and the last line of the job's output; empty if there is neither."""
    text = "\n".join([DECORATION.sub("", exception), *output.strip().splitlines()[-1:]])
    return f"{one_line(text)}." if text.strip() else ""
