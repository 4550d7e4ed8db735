"""Corrections of Snakemake's plug-ins for SLURM (2.8.0) and for its job steps (0.6.1).

* Both remove ``SLURM_CONF`` from the environment, without which the clients of some sites find no cluster.
* They let the user's defaults, such as ``SQUEUE_PARTITION``, hide jobs from the driver.
* They look for a job on the default cluster, even if sbatch has sent it to another.
* They refuse types of GPUs with a hyphen, and do not know that a share of a GPU needs a partition with GPUs.
* They start Python without quotes, and below a shell that SLURM's signals would end.
* They give a step a source cache in the home folder, which may be read-only on a node.
* A step that ends during its preemption fails its job.
"""

import asyncio
import functools
import math
import os
import subprocess
import sys
from types import SimpleNamespace
from typing import Any

from everypoint.pipeline.jobs import slurm
from everypoint.pipeline.jobs.gpu_requests import gpu_arguments, requested_gpus
from everypoint.pipeline.plan.cluster.clients import run_client
from everypoint.pipeline.plan.cluster.session import Session
from everypoint.pipeline.plan.cluster.signals import forwarding
from everypoint.pipeline.plan.cluster.submitter import tolerant_validation
from everypoint.pipeline.plan.patches.python_home import python_on_node

PLUG_IN = "snakemake_executor_plugin_slurm"
CONNECTION = ("SLURM_CONF", "SLURM_CONF_SERVER", "SLURM_JWT")  # with these, the clients reach the controller
SHARED_WITH_STEP = "persistence input-output software-deployment software-deployment-cache sources storage-local-copies"


def patch_slurm_plugin() -> None:
    """Correct the plug-ins, if this process has loaded them. Call this while the Snakefile is read."""
    plug_in: Any = sys.modules.get(PLUG_IN)
    if plug_in is None or plug_in.set_gres_string is gpu_arguments:
        return
    set_up, min_job_age = plug_in.Executor.__post_init__, plug_in.get_min_job_age
    submit_command, python_of = plug_in.get_submit_command, plug_in.Executor.get_python_executable
    job_number = plug_in.validate_or_get_slurm_job_id

    def set_up_with_session(executor: Any, *arguments: Any, **options: Any) -> None:
        set_up(executor, *arguments, **options)
        executor.session = session = Session(executor, min_job_age())
        plug_in.query_job_status = session.monitor.query
        plug_in.get_submit_command = functools.partial(session.submitter.command, submit_command)
        plug_in.validate_or_get_slurm_job_id = functools.partial(session.submitter.job_number, job_number)

    plug_in.Executor.__post_init__ = set_up_with_session
    plug_in.Executor.sleep = lambda _: asyncio.sleep(1)  # its thread for polls starts before the session exists
    plug_in.get_min_job_age = lambda: math.inf  # else it changes to sacct, which knows nothing without accounting
    plug_in.validate_account = tolerant_validation(plug_in.validate_account)
    plug_in.delete_slurm_environment = _leave_allocation
    plug_in.set_gres_string = gpu_arguments
    plug_in.partitions.parse_gpu_requirements = lambda job: requested_gpus(job.resources)
    # Python replaces the shell of the batch script, whose end on a signal would end the whole job.
    plug_in.Executor.get_python_executable = lambda executor: f"exec {python_on_node(python_of(executor))}"
    job_step: Any = sys.modules[f"{PLUG_IN}_jobstep"]
    job_step.Executor.get_python_executable = _python_of_step
    job_step.Executor.additional_general_args = lambda _: f"--shared-fs-usage {SHARED_WITH_STEP}"
    job_step.subprocess = SimpleNamespace(Popen=_Step, PIPE=subprocess.PIPE)


def _python_of_step(executor: Any) -> str:
    """The words that start Python in a step. If ``srun`` starts a shell first, Python replaces it."""
    has_shell = executor.workflow.executor_settings.pass_command_as_script
    return ("exec " if has_shell else "") + python_on_node(sys.executable)


def _leave_allocation() -> None:
    """Remove the variables of the driver's own job, which its jobs would inherit."""
    for name in list(os.environ):
        if name.startswith("SLURM_") and name not in (*CONNECTION, "SLURM_CLUSTERS"):
            del os.environ[name]


class _Step(subprocess.Popen[str]):
    """The plug-in's ``srun``, with the variables that lead it to the controller."""

    def __init__(self, command: str, *, env: dict[str, str], **options: Any) -> None:
        connection = {name: os.environ[name] for name in CONNECTION if name in os.environ}
        super().__init__(command, env=env | connection, **options)

    def wait(self, timeout: float | None = None) -> int:
        """Wait for the step, and forward a signal that only the batch script gets.

        Requeue the job if the step was preempted. The step may have lacked the time or ``scontrol`` to do so.
        """
        with forwarding(_terminate_steps):
            code = super().wait(timeout)
        if code:
            slurm.requeue_if_preempted()
        return code


def _terminate_steps() -> bool:
    """Let SLURM send SIGTERM to the steps of this job. If ``srun`` itself got the signal, it would kill them."""
    run_client("scancel", "--signal=TERM", os.environ[slurm.JOB_ID])
    return True
