"""Runs the stages of the training as scripts, and corrects how Snakemake 9 starts these, in ``PythonScript``.

It hands the path of Python to a shell without quotes, so every job fails if that path has a space, as the folders of
many users do. On Windows that shell is cmd.exe, which also splits paths at ``&`` and cannot work in a network folder.
"""

import functools
import hashlib
import inspect
import os
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

from everypoint.base.artifacts.read_errors import retried
from everypoint.base.host import system
from everypoint.config.load import deep_merge
from everypoint.pipeline.jobs import job, slurm
from everypoint.pipeline.jobs.device import device_of_job
from everypoint.pipeline.jobs.gpu_requests import NEEDED_GPUS, requested_gpus

UNQUOTED = "{py_exec} {fname:q}"


def run_script(snakemake: Any, stage: Callable[..., None]) -> None:
    """Call a stage with the wildcards, outputs, inputs and parameters of its rule that have the names of its arguments.

    ``inputs`` are all inputs, and ``output`` is the first output.
    """
    run, resources = snakemake.config["runtime"], snakemake.resources
    device = device_of_job(run["device"], resources, submitted=run.get("submitted", False))
    values = {"inputs": list(snakemake.input), "output": snakemake.output[0], "threads": snakemake.threads}
    values |= {"log": snakemake.log[0], "device": device}
    for named in (snakemake.wildcards, snakemake.output, snakemake.input, snakemake.params):
        values |= dict(named.items())
    if options := values.get("options"):  # completed by those that never affect a result, of the sections that it has
        runtime = run["options"].get(snakemake.rule, {})
        known = {name: new for name, new in runtime.items() if name in options or not isinstance(new, Mapping)}
        values["options"] = deep_merge(options, known)
    arguments = {name: values[name] for name in inspect.signature(stage).parameters if name in values}
    inputs = [(str(path), os.stat(path).st_size, os.stat(path).st_mtime_ns) for path in snakemake.input]
    own = job.Job(
        snakemake.rule,
        Path(snakemake.log[0]),
        inputs=list(map(Path, snakemake.input)),
        outputs=list(map(Path, snakemake.output)),
        fingerprint=hashlib.sha256(repr([list(snakemake.params.items()), inputs]).encode()).hexdigest(),
        gpus=(resources.get(NEEDED_GPUS) or requested_gpus(resources)[0])
        if arguments.get("device", "cpu") != "cpu"
        else 0,
        per_gpu=run.get("per_gpu", 1),
        assets=run.get("assets"),
        submitted=run.get("submitted", False),
    )
    job.run(own, functools.partial(retried(stage), **arguments))


@functools.cache
def start_from_any_folder() -> None:
    """Let the scripts of this process start wherever Python is, get SLURM's signals, and explain a start that fails."""
    from snakemake.script import PythonScript  # a script itself needs none of these

    from everypoint.pipeline.plan.cluster.signals import forwarding, terminate_command
    from everypoint.pipeline.plan.driver import job_variables
    from everypoint.pipeline.plan.patches.commands import prepare_process
    from everypoint.pipeline.plan.patches.failed_starts import explaining_failed_start
    from everypoint.pipeline.plan.patches.python_home import unsetting

    execute, evaluate = PythonScript._execute_cmd, PythonScript.evaluate

    def execute_command(script: Any, command: str, /, **values: Any) -> Any:
        if command != UNQUOTED:  # Snakemake asks an environment for its version of Python
            return execute(script, unsetting(script) + command, **values)
        # Where SLURM signals all processes, a shell in between would end at once, and Snakemake with it.
        command = unsetting(script) + ("exec " if slurm.is_job() else "") + _quoted(script, values["py_exec"])
        with forwarding(functools.partial(terminate_command, [values["fname"]])):
            return execute(script, command, **values, additional_envvars=job_variables())

    def evaluate_script(script: Any, edit: bool = False) -> None:
        with explaining_failed_start(script.rulename, Path(script.log[0])):
            evaluate(script, edit)

    PythonScript._execute_cmd = execute_command  # type: ignore[method-assign,assignment]
    PythonScript.evaluate = evaluate_script  # type: ignore[method-assign,assignment]
    prepare_process()


def _quoted(script: Any, python: str) -> str:
    """The template of the command that runs a script. On Windows, Python takes the place of the shell."""
    if system.WINDOWS and script.conda_env is None:
        script.resources = dict(script.resources.items()) | {"shell_exec": python}
        return "{fname}"
    return "{py_exec:q} {fname:q}"
