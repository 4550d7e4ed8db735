"""Lets Snakemake start the jobs of this machine from a fork server, in ``PythonScript.execute_script``.

Otherwise each job imports torch, numba and scipy again, which is a quarter of the time that a short video takes.
"""

from __future__ import annotations

import atexit
import contextlib
import functools
import os
import subprocess
import sys
from collections.abc import Iterator
from typing import Any

from snakemake.benchmark import BenchmarkRecord, benchmarked
from snakemake.script import PythonScript

from everypoint.pipeline.jobs.forkserver import THREADS, ForkServer
from everypoint.pipeline.plan.cluster.signals import forwarding, terminate
from everypoint.pipeline.plan.driver import job_variables
from everypoint.pipeline.plan.patches.failed_starts import job_stderr
from everypoint.pipeline.plan.rule_names import our_name
from everypoint.pipeline.stages.framework.registry import all_stages

DISABLED = "EVERYPOINT_NO_FORKS"
SAMPLING = 3  # seconds between two measurements of a job's memory, each of which walks through its page tables
OF_ALL = (
    "snakemake.iocontainers",
    "snakemake.logging",
    "everypoint.pipeline.jobs.job",
    "everypoint.pipeline.plan.plan",
    "cv2",
)


def fork_jobs() -> None:
    """Fork the jobs that need neither a GPU nor another software environment. Only Linux forks safely."""
    execute, server = PythonScript.execute_script, ForkServer(job_variables())
    if sys.platform != "linux" or os.environ.get(DISABLED) or hasattr(execute, "__wrapped__"):
        return

    @functools.wraps(execute)
    def forked(script: Any, fname: str, edit: bool = False) -> None:
        rule = our_name(script.rulename)
        if not rule or script.conda_env or script.container_img or script.env_modules or script.resources.get("gpu"):
            execute(script, fname, edit)
            return
        stage = all_stages().get(rule.removesuffix("_part"))
        modules = [*OF_ALL, *(stage.imports if stage else ())]
        if rule == "tracks" and script.params.get("arguments", {}).get("options", {}).get("features"):
            modules.append("torch")
        names = os.environ | job_variables() | dict.fromkeys(THREADS, str(script.threads))
        if folder := script.resources.get("tmpdir"):
            names |= dict.fromkeys(("TMPDIR", "TMP", "TEMPDIR", "TEMP"), folder)
        record = script.bench_record or BenchmarkRecord()
        ended = server.run(str(fname), modules, names, functools.partial(_watching, record), job_stderr())
        record.cpu_time, record.max_rss = ended.seconds, max(ended.megabytes, record.max_rss or 0)
        if ended.code:
            raise subprocess.CalledProcessError(ended.code, f"{sys.executable} {fname}")

    PythonScript.execute_script = forked  # type: ignore[method-assign,assignment]
    atexit.register(server.close)


@contextlib.contextmanager
def _watching(record: BenchmarkRecord, pid: int) -> Iterator[None]:
    """Measure the process of a job, and forward SLURM's signals to it."""
    with benchmarked(pid, record, SAMPLING), forwarding(functools.partial(terminate, pid)):
        yield
