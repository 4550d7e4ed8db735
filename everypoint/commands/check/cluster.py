"""Run the checks in one SLURM job per partition, submitted as the workflow's profile would submit it.

The login node and the jobs talk through files in the working directory, which tests that they share it.
"""

from __future__ import annotations

import os
import shlex
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from types import SimpleNamespace
from typing import Any

from everypoint.artifacts import atomic
from everypoint.commands.check.findings import Finding
from everypoint.config.load import read_yaml
from everypoint.errors import EverypointError, ResourceError, nearest, some
from everypoint.jobs.gpu_requests import gpu_arguments
from everypoint.plan.files import workflow_folder
from everypoint.plan.patches.requests import NEEDED_GPUS, fitted

PROFILE = Path("profiles/slurm")
JOB_MINUTES, MIN_JOB_MINUTES = 30, 10  # the second lets SLURM shorten the job to a partition's limit
GPU_JOB_MB, CPU_JOB_MB = 8000, 2000
POLL_SECONDS = 5.0
ANSWER_SECONDS = 120
CURES = {  # by words in the message of sbatch
    "account": "set slurm_account in the profile, or try --account; `sacctmgr show assoc user=$USER` lists yours",
    "qos": "this partition may need another account or QOS",
    "gres": "set gres or gpu_model in the profile as `sinfo -o %G` shows them",
    "node configuration": "check gres and gpu_model in the profile, and max_gpu in its partitions",
}


@dataclass(frozen=True)
class Profile:
    """What the workflow's SLURM profile specifies about submissions."""

    partitions: Mapping[str, Mapping[str, Any]]
    partitions_file: Path
    resources: Mapping[str, str]  # its default-resources
    latency_seconds: float  # until the files of a job are visible

    @classmethod
    def read(cls, folder: Path | None) -> Profile:
        """The profile in a folder; by default that of the working directory, or else the workflow's own."""
        folder = folder or (PROFILE if PROFILE.is_dir() else workflow_folder() / PROFILE)
        keys = read_yaml(folder / "profile.v9+.yaml")
        file = folder / keys.get("slurm-partition-config", "partitions.yaml")
        partitions = (read_yaml(file).get("partitions") if file.exists() else None) or {}
        given = keys.get("default-resources") or {}
        pairs = given.items() if isinstance(given, Mapping) else (item.split("=", 1) for item in given)
        resources = {key: str(value).strip("'\"") for key, value in pairs}  # Snakemake evaluates quoted text
        limits = {str(name): values or {} for name, values in partitions.items()}
        return cls(limits, file, resources, float(keys.get("latency-wait", 60)))

    def generic_options(self, gpus: int) -> list[str]:
        """The options of sbatch for GPUs and other generic resources, as the workflow's jobs have them."""
        site = {key: self.resources[key] for key in ("gres", "gpu_model") if key in self.resources}
        resources = fitted(site | {"gpu": gpus, NEEDED_GPUS: gpus}, None)
        return shlex.split(gpu_arguments(SimpleNamespace(resources=resources)))


@dataclass
class Job:
    """A submitted check."""

    partition: str
    number: str
    request: Path
    ended: float | None = None  # the time at which it was first missing from the queue


def result_path(request: Path) -> Path:
    """Where the job with this request writes ``findings``, and whether they are ``complete``."""
    return request.with_suffix(".result")


def check_cluster(
    request: Mapping[str, Any], names: Sequence[str], profile: Profile, account: str | None, wait_minutes: float
) -> Iterator[Finding]:
    """Check the named partitions, or else those of the profile. ``request`` tells the jobs what to check."""
    try:
        offered = _partitions()
    except EverypointError as error:
        yield Finding("failed", "SLURM", str(error))
        return
    unknown = [name for name in profile.partitions if name not in offered]
    if unknown:
        text = f"SLURM offers no partition {some(unknown, 4)}; write yours into {profile.partitions_file}"
        yield Finding("warning", "partitions", f"{text}: {', '.join(offered)}")
    jobs: list[Job] = []
    with tempfile.TemporaryDirectory(prefix=".everypoint-check-", dir=Path.cwd(), ignore_cleanup_errors=True) as folder:
        try:
            for number, name in enumerate(
                names or (offered if unknown or not profile.partitions else profile.partitions)
            ):
                if name not in offered:
                    yield Finding(
                        "failed", "submission", f"no such partition is up; {nearest(name, offered)}", "", name
                    )
                    continue
                if offered[name] and name in profile.partitions and "max_gpu" not in profile.partitions[name]:
                    text = f"no job gets its GPUs until you give it a max_gpu in {profile.partitions_file}"
                    yield Finding("warning", "partitions", text, "", name)
                gpu = bool(profile.partitions.get(name, {}).get("max_gpu", offered[name]))
                atomic.write_json(path := Path(folder, f"{number}.json"), {**request, "gpu": gpu})
                yield _submit(name, path, _options(profile, account, gpu), jobs)
            yield from _collect(jobs, 60 * wait_minutes, profile.latency_seconds)
        finally:
            if jobs:
                _slurm("scancel", *(job.number for job in jobs))


def _slurm(*command: str) -> subprocess.CompletedProcess[str]:
    """Run a command of SLURM. One that is missing or hangs counts as failed."""
    try:
        return subprocess.run(command, capture_output=True, text=True, timeout=ANSWER_SECONDS, check=False)
    except (OSError, subprocess.TimeoutExpired) as error:
        return subprocess.CompletedProcess(command, 1, "", str(error))


def _partitions() -> dict[str, bool]:
    """The partitions that are up, and whether each has GPUs."""
    listed = _slurm("sinfo", "--all", "--noheader", "--format=%R|%a|%G")
    rows = [line.split("|") for line in listed.stdout.splitlines() if line.count("|") == 2]
    found: dict[str, bool] = {}
    for name, state, resources in rows:  # one row per kind of node
        if state == "up":
            found[name] = found.get(name, False) or "gpu" in resources
    if not found:
        raise ResourceError("sinfo lists no partition", " ".join(listed.stderr.split()), "run this on a login node")
    return found


def _options(profile: Profile, account: str | None, gpu: bool) -> list[str]:
    """The options of sbatch that depend on the site."""
    account = account or profile.resources.get("slurm_account")
    options = [*profile.generic_options(int(gpu)), f"--mem={GPU_JOB_MB if gpu else CPU_JOB_MB}"]
    options += [f"--account={account}"] if account else []
    return options + ([f"--qos={qos}"] if (qos := profile.resources.get("slurm_qos")) else [])


def _submit(partition: str, request: Path, options: list[str], jobs: list[Job]) -> Finding:
    """Submit a job and add it to ``jobs``."""
    command = shlex.join(
        [sys.executable, "-P", "-X", "faulthandler", "-m", "everypoint", "check", "--job", str(request)]
    )
    log = os.fspath(request.with_suffix(".log")).replace("%", "%%")
    common = ["--job-name=everypoint-check", "--nodes=1", "--ntasks=1", "--cpus-per-task=2", "--no-requeue"]
    common += [f"--time={JOB_MINUTES}", f"--time-min={MIN_JOB_MINUTES}", f"--output={log}", "--export=ALL"]
    done = _slurm("sbatch", "--parsable", f"--partition={partition}", *common, *options, f"--wrap={command}")
    if done.returncode:
        why = " ".join(done.stderr.split())
        cure = next((cure for word, cure in CURES.items() if word in why.lower()), "leave this partition out")
        return Finding("failed", "submission", f"{why}; {cure}", shlex.join(done.args), partition)
    jobs.append(Job(partition, done.stdout.split()[-1].partition(";")[0], request))
    return Finding("ok", "submission", f"job {jobs[-1].number} with {' '.join(options)}", "", partition)


def _collect(jobs: list[Job], wait_seconds: float, latency_seconds: float) -> Iterator[Finding]:
    """Yield the findings of each job as it ends, and remove it from ``jobs``. The caller cancels the rest.

    Polling stops after ``wait_seconds`` if all remaining jobs are pending. Running jobs get their time limit too, and
    ``latency_seconds`` for their files to become visible.
    """
    deadline = time.monotonic() + wait_seconds
    while jobs:
        listed, now = _slurm("squeue", "--all", "--me", "--noheader", "--format=%i|%T|%r"), time.monotonic()
        rows = [line.split("|") for line in listed.stdout.splitlines() if line.count("|") == 2]
        queue = {number: (state, reason) for number, state, reason in rows}
        for job in list(jobs):
            if job.ended is None and not listed.returncode and job.number not in queue:
                job.ended = now
            result = _result_of(job)
            if result.get("complete") or (job.ended is not None and now >= job.ended + latency_seconds):
                jobs.remove(job)
                yield from _findings_of(job, result)
        states = [queue.get(job.number, ("", "SLURM does not answer")) for job in jobs]
        only_waiting = all(state == "PENDING" for state, _ in states)
        if now >= deadline + (0 if only_waiting else 60 * JOB_MINUTES + latency_seconds):
            for job, (state, reason) in zip(jobs, states, strict=True):
                yield from _findings_of_cancelled(job, state, reason)
            return
        time.sleep(POLL_SECONDS if jobs else 0)


def _result_of(job: Job) -> dict[str, Any]:
    """What a job has written so far."""
    path = result_path(job.request)
    return atomic.read_json(path) if path.name in os.listdir(path.parent) else {}  # listing refreshes NFS's cache


def _reported(job: Job, result: Mapping[str, Any]) -> list[Finding]:
    """The findings in a job's result, each with the job's partition."""
    return [Finding(*row)._replace(partition=job.partition) for row in result.get("findings", ())]


def _findings_of_cancelled(job: Job, state: str, reason: str) -> Iterator[Finding]:
    """What a job has reported before it is cancelled, and that the rest is not checked."""
    yield from _reported(job, _result_of(job))
    when = "before it had finished" if state == "RUNNING" else f"while it waited ({reason})"
    yield Finding(
        "warning", "job", f"not checked: job {job.number} was cancelled {when}; raise --wait", "", job.partition
    )


def _findings_of(job: Job, result: Mapping[str, Any]) -> Iterator[Finding]:
    """What a job has reported, and why it has ended early if it has."""
    yield from _reported(job, result)
    if result.get("complete"):
        return
    log = job.request.with_suffix(".log")
    if log.exists():
        output = log.read_text(encoding="utf-8", errors="replace").strip()
        cure = "" if result else f"; the nodes must be able to run {sys.executable}"
        text = f"job {job.number} ended early: {output.splitlines()[-1] if output else 'it printed nothing'}{cure}"
        yield Finding("failed", "job", text, output[-20_000:], job.partition)
    else:
        text = f"job {job.number} wrote nothing into {Path.cwd()}; work in a folder that the nodes share and can write"
        yield Finding("failed", "shared folder", text, "", job.partition)
