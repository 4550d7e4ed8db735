"""Corrections of how Snakemake 9 starts the script of a job, in ``PythonScript``.

It hands the path of Python to a shell without quotes, so every job fails if that path has a space, as the folders of
many users do. On Windows that shell is cmd.exe, which also splits paths at ``&`` and cannot work in a network folder.
"""

from __future__ import annotations

import copyreg
import functools
import os
import pkgutil
from pathlib import Path
from typing import Any

from snakemake.script import PythonScript

from everypoint.base.host import system
from everypoint.pipeline.jobs import slurm
from everypoint.pipeline.plan.cluster.signals import forward_signals, forwarding, terminate_script
from everypoint.pipeline.plan.driver import job_variables
from everypoint.pipeline.plan.patches import python_home
from everypoint.pipeline.plan.patches.apptainer import apptainer_arguments
from everypoint.pipeline.plan.patches.failed_starts import explaining_failed_start, redirect_shell_errors
from everypoint.pipeline.plan.rule_names import our_name, rule_of

UNQUOTED = "{py_exec} {fname:q}"


class _PathClass:
    """Stands for ``Path`` in the pickle of a job's parameters, whose module differs in Python 3.13."""

    __call__ = Path

    def __reduce__(self) -> tuple[Any, ...]:
        return pkgutil.resolve_name, ("pathlib:Path",)


def start_from_any_folder() -> None:
    """Let the jobs of this process start wherever Python and the working directory are.

    Ours also start with any version of Python, get SLURM's signals, and explain a start that fails.
    """
    from snakemake.dag import ScriptProcessor  # only now: Snakemake's modules import each other

    execute, evaluate = PythonScript._execute_cmd, PythonScript.evaluate
    if hasattr(execute, "__wrapped__"):
        return

    @functools.wraps(execute)
    def execute_command(script: Any, command: str, /, **values: Any) -> Any:
        if command != UNQUOTED:  # Snakemake asks an environment for its version of Python
            return execute(script, _prefix(script) + command, **values)
        if not our_name(script.rulename):
            return execute(script, _quoted(script, values["py_exec"]), **values)
        values["additional_envvars"] = job_variables()
        if script.container_img:
            script.singularity_args = apptainer_arguments(script)
        # Where SLURM signals all processes, a shell in between would end at once, and Snakemake with it.
        command = _prefix(script) + ("exec " if slurm.is_job() else "") + _quoted(script, values["py_exec"])
        with forwarding(functools.partial(terminate_script, values["fname"])):
            return execute(script, command, **values)

    @functools.wraps(evaluate)
    def evaluate_script(script: Any, edit: bool = False) -> None:
        if not (rule := our_name(script.rulename)):
            evaluate(script, edit)
            return
        with explaining_failed_start(rule, Path(script.log[0])):
            evaluate(script, edit)

    PythonScript._execute_cmd = execute_command  # type: ignore[method-assign,assignment]
    PythonScript.evaluate = evaluate_script  # type: ignore[method-assign,assignment]
    # Snakemake would also read the script once per job that it plans, which is an eighth of the planning.
    check = ScriptProcessor.process_job
    ScriptProcessor.process_job = lambda self, job: None if rule_of(job) else check(self, job)  # type: ignore[method-assign,assignment]
    python_home.drop_needless_python_home()
    copyreg.pickle(type(Path()), lambda path: (_PathClass(), (str(path),)))  # type: ignore[arg-type,return-value]
    redirect_shell_errors()
    forward_signals()


def _quoted(script: Any, python: str) -> str:
    """The template of the command that runs a script. On Windows, Python takes the place of the shell."""
    if system.WINDOWS and script.conda_env is None:
        script.resources = dict(script.resources.items()) | {"shell_exec": python}
        return "{fname}"
    return "{py_exec:q} {fname:q}"


def _prefix(script: Any) -> str:
    """The command that removes ``PYTHONHOME`` for one of our jobs, unless it may belong to the job's Python."""
    if system.WINDOWS or script.env_modules or not our_name(script.rulename):
        return ""
    is_needed = python_home.VARIABLE in os.environ and not (script.conda_env or script.container_img)
    return "" if is_needed else f"unset {python_home.VARIABLE}; "
