"""Corrections of Snakemake's plug-in for SLURM 2.8.0, in how it submits jobs and asks for them.

* After five questions without an answer, as while the controller restarts, it forgets all jobs and waits for ever.
* It pauses for up to 180 s. SLURM forgets a job ``MinJobAge`` after its end, and the plug-in waits for it for ever.
* With a short ``MinJobAge`` it changes to ``sacct``, which knows nothing where accounting is off.
* All tasks of an array get the resources of the first.
* It refuses types of GPUs with a hyphen, such as ``a100-80gb``.
"""

from __future__ import annotations

import asyncio
import functools
import math
import shlex
import sys
from collections.abc import Awaitable, Callable
from logging import Logger
from typing import Any

PLUG_IN = "snakemake_executor_plugin_slurm"
USUAL_AGE = 300  # s, the default of MinJobAge in slurm.conf
Answer = tuple[dict[str, str] | None, float | None]  # state of jobs by number, seconds; None without an answer
Query = Callable[[str, Logger], Awaitable[Answer]]


def patch_slurm_plugin(plug_in: Any = None) -> None:
    """Correct the plug-in, if this process has loaded it."""
    plug_in = plug_in or sys.modules.get(PLUG_IN)
    query = getattr(plug_in, "query_job_status", None)
    if query is None or hasattr(query, "__wrapped__"):
        return
    executor, submit = plug_in.Executor, plug_in.Executor._submit_array_jobs
    longest = (plug_in.get_min_job_age() or USUAL_AGE) / 3

    async def sleep(self: Any) -> None:
        await asyncio.sleep(min(self.next_seconds_between_status_checks, longest))

    def submit_alike(self: Any, jobs: list[Any]) -> None:
        alike: dict[str, list[Any]] = {}
        for job in jobs:  # the plug-in requests no disk, which Snakemake derives from each job's inputs
            asked = sorted(item for item in job.resources.items() if not item[0].startswith("disk"))
            alike.setdefault(repr(asked), []).append(job)
        for some in alike.values():
            submit(self, some) if len(some) > 1 else self._submit_job(some[0])

    plug_in.query_job_status, plug_in.get_min_job_age = keeping(query), lambda: math.inf
    executor.sleep, executor._submit_array_jobs = sleep, submit_alike
    plug_in.set_gres_string = gpu_arguments


def gpu_arguments(job: Any) -> str:
    """The arguments of sbatch for the resources ``gres``, ``gpu`` and ``gpu_model``. SLURM itself validates them."""
    gres, model = job.resources.get("gres"), job.resources.get("gpu_model")
    count = job.resources.get("gpu", 1 if model else 0)
    arguments = [f"--gres={gres}"] if gres else []
    if count:
        arguments.append(f"--gpus={model}:{count}" if model else f"--gpus={count}")
    return "".join(f" {shlex.quote(argument)}" for argument in arguments)


def keeping(query: Query) -> Query:
    """``query`` that never says that it failed, but tells the log.

    Jobs that ``squeue`` has forgotten, as while the driver was paused, are UNKNOWN: Snakemake judges them by their
    files.
    """
    seen: dict[str, str] = {}

    @functools.wraps(query)
    async def asked(command: str, logger: Logger) -> Answer:
        states, seconds = await query(command, logger)
        if states is None:
            logger.warning("SLURM does not answer (%s): its jobs will be checked again later", command.split()[0])
            return {}, 0.0
        if command.startswith("squeue"):
            seen.update(dict.fromkeys(states, "UNKNOWN"))
        return seen | states, seconds

    return asked
