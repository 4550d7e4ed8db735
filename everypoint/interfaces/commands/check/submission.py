"""Lets Snakemake submit the test jobs with the user's profile, and turns what happens to them into findings."""

import contextlib
import re
import signal
import subprocess
import tempfile
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.runs import events
from everypoint.base.host.system import Group, handling
from everypoint.interfaces.commands.check.findings import Finding
from everypoint.interfaces.commands.check.order import VARIABLE, Order
from everypoint.interfaces.commands.check.probes import GPU_JOB_MINUTES, Probe
from everypoint.interfaces.commands.check.profile import Profile, environment_with, error_in
from everypoint.pipeline.plan.cluster.clients import run_client
from everypoint.pipeline.plan.display.job_logs import recorded_cause, text_of

POLL_SECONDS = 0.5
STOP_SECONDS = 150  # for the driver to cancel its jobs
DRIVER_OPTIONS = ("--retries=0", "--keep-going", "--drop-metadata", "--slurm-init-seconds-before-status-checks=3")
ADMITTED = ("Priority", "Resources")  # reasons to wait of a job that is within the site's limits
ROUTINE_OPTION = re.compile(r"^sbatch|--parsable|--export=ALL|(?:--job-name|--output|--comment| -D) (?:'[^']*'|\S+)")
MAX_LOG_CHARACTERS = 20_000


@dataclass
class Progress:
    """What is known about one test job."""

    probe: Probe
    index: int
    command: str = ""
    number: str = ""  # SLURM's
    cluster: str = ""  # empty for the default one
    state: str = ""
    reason: str = ""
    is_reported: bool = False

    def labelled(self, finding: Finding) -> Finding:
        """A finding with this job's name."""
        if finding.status == "failed" and not self.probe.needed:
            finding = finding._replace(status="warning", text=f"{finding.text} (this run has no jobs there)")
        return finding._replace(partition=self.probe.name)


class Submission:
    """One run of ``probes.smk``."""

    def __init__(self, order: Order, probes: Sequence[Probe]) -> None:
        self._order, self._folder = order, Path(order.folder)
        self._jobs = {order.file(index, "log"): Progress(probe, index) for index, probe in enumerate(probes)}
        self._abort = self._output = ""  # why the driver has stopped the run, and the end of its log

    def run(self, profile: Profile, wait_seconds: float) -> Iterator[Finding]:
        """Yield the findings as they arrive. After ``wait_seconds``, give up once only pending jobs are left."""
        deadline, code = time.monotonic() + wait_seconds, None
        reader = events.Reader(self._folder / "events.jsonl")
        with contextlib.closing(reader), self._driver(profile, reader.path) as driver:
            while code is None and not self._is_overdue(deadline):
                with contextlib.suppress(subprocess.TimeoutExpired):
                    code = driver.wait(POLL_SECONDS)
                for event in reader.new():
                    yield from self._apply(event)
                for log, job in self._jobs.items():
                    if not job.is_reported and (recorded_cause(log) or Path(log).with_suffix(".done").exists()):
                        yield from map(job.labelled, self._results(job, recorded_cause(log)))
        yield from self._ending(code)

    @contextlib.contextmanager
    def _driver(self, profile: Profile, events_file: Path) -> Iterator[subprocess.Popen[bytes]]:
        """Start Snakemake. If it still runs at the end, it is interrupted and cancels its jobs."""
        command = [*profile.snakemake("probes.smk"), *DRIVER_OPTIONS, f"--slurm-logdir={self._folder / 'slurm'}"]
        environment = environment_with({VARIABLE: self._order.save(), events.VARIABLE: events_file})
        # With a handler here, the driver receives SIGINT even if a script has started this command in the background.
        with handling([signal.SIGINT, signal.SIGTERM], signal.default_int_handler), tempfile.TemporaryFile() as output:
            driver = Group(command, env=environment, stdin=subprocess.DEVNULL, stdout=output, stderr=output).process
            try:
                yield driver
            finally:
                driver.send_signal(signal.SIGINT)
                with contextlib.suppress(subprocess.TimeoutExpired):
                    driver.wait(STOP_SECONDS)
                driver.kill()
                output.seek(0)
                self._output = output.read().decode(errors="replace")[-MAX_LOG_CHARACTERS:]

    def _is_overdue(self, deadline: float) -> bool:
        """Whether to give up. While any job runs or is not listed yet, all get the time of one more job."""
        states = {job.state for job in self._jobs.values() if not job.is_reported}
        return time.monotonic() >= deadline + (0 if states == {"PENDING"} else 60 * GPU_JOB_MINUTES)

    def _apply(self, event: dict[str, Any]) -> Iterator[Finding]:
        if event["event"] == "aborted":
            self._abort = event["text"]
        for job in (self._jobs[log] for log in event.get("logs", ())):
            if event["event"] == "sbatch":
                job.command = event["command"]
            elif event["event"] == "submitted":
                job.number, job.cluster = event["number"], event["cluster"]
                options = " ".join(ROUTINE_OPTION.sub("", job.command).split())
                yield job.labelled(Finding("ok", "submission", f"job {job.number} with {options}"))
            elif event["event"] == "queue":
                job.state, job.reason = event["state"], event["reason"]
                if job.reason in ADMITTED and job.probe.request.minutes > GPU_JOB_MINUTES:  # it then starts sooner
                    limit = f"TimeLimit={GPU_JOB_MINUTES}"
                    run_client("scontrol", "update", f"JobId={job.number}", limit, cluster=job.cluster)

    def _results(self, job: Progress, failure: str = "") -> Iterator[Finding]:
        """What a job has found, and why it has failed if it has."""
        job.is_reported = True
        if (file := Path(self._order.file(job.index, "findings"))) in self._folder.iterdir():  # refreshes NFS's cache
            yield from (Finding(*row) for row in atomic.read_json(file))
        if failure:
            output = "".join(map(text_of, self._folder.glob(f"slurm/**/{job.number}.log")))
            text = failure.partition(f"; see {self._folder}")[0]  # that log is temporary
            details = f"{job.command}\n{output[-MAX_LOG_CHARACTERS:]}"
            yield Finding("failed", "job" if job.number else "submission", text, details)

    def _ending(self, code: int | None) -> Iterator[Finding]:
        """Findings about the jobs without a result. ``code`` is the driver's, or None if it was interrupted."""
        unfinished = [job for job in self._jobs.values() if not job.is_reported]
        for job in unfinished:
            yield from map(job.labelled, self._results(job))
            if code is None:
                when = f"while it waited ({job.reason})" if job.state == "PENDING" else "before it had finished"
                text = f"not checked: job {job.number} was cancelled {when}; raise --wait"
                yield job.labelled(Finding("failed", "job", text))
        is_explained = not unfinished and any(map(recorded_cause, self._jobs))
        if self._abort or (code and not is_explained):
            yield Finding("failed", "Snakemake", self._abort or error_in(self._output), self._output)
