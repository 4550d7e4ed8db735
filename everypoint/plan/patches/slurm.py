"""Corrections of Snakemake's plug-in for SLURM 2.8.0, in how it submits jobs and asks for them.

* After five questions without an answer, as while the controller restarts, it forgets all jobs and waits for ever.
* It pauses for up to 180 s. SLURM forgets a job ``MinJobAge`` after its end, and the plug-in waits for it for ever.
* With a short ``MinJobAge`` it changes to ``sacct``, which knows nothing where accounting is off.
* It does not know sacct's state ``CANCELLED by USER``, and waits for such a job for ever.
* All tasks of an array get the resources of the first.
* It refuses types of GPUs with a hyphen, such as ``a100-80gb``.
"""

from __future__ import annotations

import asyncio
import functools
import math
import shlex
import sys
from collections.abc import AsyncIterator, Awaitable, Callable
from logging import Logger
from typing import Any

PLUG_IN = "snakemake_executor_plugin_slurm"
USUAL_AGE = 300  # s, the default of MinJobAge in slurm.conf
OTHER_CLUSTER = ("cluster", "clusters", "slurm_cluster")  # resources that send a job there
EVERY_JOB = "--all --array"  # squeue then lists hidden partitions too, and each task of an array in its own row
Answer = tuple[dict[str, str] | None, float | None]  # state of jobs by number, seconds; None without an answer
Query = Callable[[str, Logger], Awaitable[Answer]]


def patch_slurm_plugin(plug_in: Any = None) -> None:
    """Correct the plug-in, if this process has loaded it."""
    plug_in = plug_in or sys.modules.get(PLUG_IN)
    query = getattr(plug_in, "query_job_status", None)
    if query is None or hasattr(query, "__wrapped__"):
        return
    executor, submit = plug_in.Executor, plug_in.Executor._submit_array_jobs
    check_active_jobs = executor.check_active_jobs
    longest = (plug_in.get_min_job_age() or USUAL_AGE) / 3
    known: set[str] = set()

    def check_known_jobs(self: Any, active_jobs: list[Any]) -> AsyncIterator[Any]:
        for active in active_jobs:
            if not any(map(active.job.resources.get, OTHER_CLUSTER)):  # squeue lists the local cluster alone
                known.add(active.external_jobid)
        return check_active_jobs(self, active_jobs)

    async def sleep(self: Any) -> None:
        await asyncio.sleep(min(self.next_seconds_between_status_checks, longest))

    def submit_alike(self: Any, jobs: list[Any]) -> None:
        alike: dict[str, list[Any]] = {}
        for job in jobs:  # the plug-in requests no disk, which Snakemake derives from each job's inputs
            asked = sorted(item for item in job.resources.items() if not item[0].startswith("disk"))
            alike.setdefault(repr(asked), []).append(job)
        for some in alike.values():
            submit(self, some) if len(some) > 1 else self._submit_job(some[0])

    plug_in.query_job_status, plug_in.get_min_job_age = keeping(query, known), lambda: math.inf
    executor.sleep, executor._submit_array_jobs = sleep, submit_alike
    executor.check_active_jobs = check_known_jobs
    plug_in.set_gres_string = gpu_arguments


def gpu_arguments(job: Any) -> str:
    """The arguments of sbatch for the resources ``gres``, ``gpu`` and ``gpu_model``. SLURM itself validates them."""
    gres, model = job.resources.get("gres"), job.resources.get("gpu_model")
    count = job.resources.get("gpu", 1 if model else 0)
    arguments = [f"--gres={gres}"] if gres else []
    if count:
        arguments.append(f"--gpus={model}:{count}" if model else f"--gpus={count}")
    return "".join(f" {shlex.quote(argument)}" for argument in arguments)


def keeping(query: Query, known: set[str] | None = None) -> Query:
    """Wrap the status query so that a failed one logs a warning and leaves all jobs active.

    Jobs that ``squeue`` has forgotten, as while the driver was paused, are UNKNOWN: Snakemake judges them by their
    files. ``known`` holds the numbers of submitted jobs, and gains those that ``squeue`` lists.
    """
    known = set() if known is None else known

    @functools.wraps(query)
    async def asked(command: str, logger: Logger) -> Answer:
        is_squeue = command.startswith("squeue")
        states, seconds = await query(f"{command} {EVERY_JOB}" if is_squeue else command, logger)
        if states is None:
            logger.warning("SLURM does not answer (%s): its jobs will be checked again later", command.split()[0])
            return {}, 0.0
        if not is_squeue:  # sacct forgets nothing, but may learn of a job late
            return {number: state.partition(" ")[0] for number, state in states.items()}, seconds
        known.update(states)
        return dict.fromkeys(known, "UNKNOWN") | states, seconds

    return asked
