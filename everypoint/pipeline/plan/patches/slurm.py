"""Corrections of Snakemake's plug-ins for SLURM (2.8.0) and for its job steps (0.6.1).

* Both remove ``SLURM_CONF`` from the environment, without which the clients of some sites find no cluster.
* They let the user's defaults, such as ``SQUEUE_PARTITION``, hide jobs from the driver.
* They refuse types of GPUs with a hyphen, and do not know that a share of a GPU needs a partition with GPUs.

:mod:`everypoint.pipeline.plan.cluster` corrects how the driver submits, follows and cancels its jobs.
"""

from __future__ import annotations

import asyncio
import functools
import math
import os
import subprocess
import sys
from types import SimpleNamespace
from typing import Any

from everypoint.pipeline.jobs.gpu_requests import gpu_arguments, requested_gpus
from everypoint.pipeline.plan.cluster.session import Session
from everypoint.pipeline.plan.cluster.submitter import tolerant_validation

PLUG_IN = "snakemake_executor_plugin_slurm"
CONNECTION = ("SLURM_CONF", "SLURM_CONF_SERVER", "SLURM_JWT")  # with these, the clients reach the controller


def patch_slurm_plugin() -> None:
    """Correct the plug-ins, if this process has loaded them. Call this while the Snakefile is read."""
    plug_in: Any = sys.modules.get(PLUG_IN)
    if plug_in is None or plug_in.set_gres_string is gpu_arguments:
        return
    set_up, min_job_age = plug_in.Executor.__post_init__, plug_in.get_min_job_age
    submit_command = plug_in.get_submit_command

    def set_up_with_session(executor: Any, *arguments: Any, **options: Any) -> None:
        set_up(executor, *arguments, **options)
        executor.session = session = Session(executor, min_job_age())
        plug_in.query_job_status = session.monitor.query
        plug_in.get_submit_command = functools.partial(session.submitter.command, submit_command)

    plug_in.Executor.__post_init__ = set_up_with_session
    plug_in.Executor.sleep = lambda _: asyncio.sleep(1)  # its thread for polls starts before the session exists
    plug_in.get_min_job_age = lambda: math.inf  # else it changes to sacct, which knows nothing without accounting
    plug_in.validate_account = tolerant_validation(plug_in.validate_account)
    plug_in.delete_slurm_environment = _leave_allocation
    plug_in.set_gres_string = gpu_arguments
    plug_in.partitions.parse_gpu_requirements = lambda job: requested_gpus(job.resources)
    vars(sys.modules[f"{PLUG_IN}_jobstep"])["subprocess"] = SimpleNamespace(Popen=_start_step, PIPE=subprocess.PIPE)


def _leave_allocation() -> None:
    """Remove the variables of the driver's own job, which its jobs would inherit."""
    for name in list(os.environ):
        if name.startswith("SLURM_") and name not in (*CONNECTION, "SLURM_CLUSTERS"):
            del os.environ[name]


def _start_step(command: str, *, env: dict[str, str], **options: Any) -> subprocess.Popen[str]:
    """Start the plug-in's ``srun`` with the variables that lead it to the controller."""
    connection = {name: os.environ[name] for name in CONNECTION if name in os.environ}
    return subprocess.Popen(command, env=env | connection, **options)
