"""Starts the commands of our rules, in place of the rules' own ``run_func``, which hands them to a shell.

On Linux they are forks of one server. Otherwise each job would import torch, numba and scipy again, which is a quarter
of the time that a short video takes. On Windows they get no shell, since Snakemake cannot quote for cmd.exe.
"""

import atexit
import contextlib
import functools
import inspect
import json
import os
import shlex
import subprocess
import sys
import sysconfig
from collections.abc import Callable, Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any

from snakemake.benchmark import BenchmarkRecord, benchmarked
from snakemake.shell import shell
from snakemake.utils import format as fill_in

import everypoint
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.runs.key import KEY_FILE, load_key
from everypoint.base.host import system
from everypoint.base.host.forkserver import THREADS, ForkServer
from everypoint.pipeline.jobs import slurm
from everypoint.pipeline.plan.cluster.signals import forward_signals, forwarding, terminate, terminate_command
from everypoint.pipeline.plan.driver import job_variables
from everypoint.pipeline.plan.files import workflow_folder
from everypoint.pipeline.plan.patches import python_home
from everypoint.pipeline.plan.patches.apptainer import apptainer_arguments
from everypoint.pipeline.plan.patches.failed_starts import explaining_failed_start, job_stderr, redirect_shell_errors
from everypoint.pipeline.plan.rule_names import our_name
from everypoint.pipeline.stages.framework.declaration import all_stages

EVERYPOINT = [sys.executable, "-P", "-m", "everypoint"]  # the parameter with which every command begins
DISABLED = "EVERYPOINT_NO_FORKS"
LIBRARY = str(Path(sysconfig.get_path("stdlib")).parent / "python")  # begins the paths of the standard library
MAX_COMMAND_BYTES = 24_000  # Windows allows 32,767 characters, and Linux 128 kB in the one word that a shell gets
SAMPLING = 3  # seconds between two measurements of a job's memory, each of which walks through its page tables
OF_ALL = ("everypoint.interfaces.commands.stage", "everypoint.pipeline.plan.finishing", "cv2")


def start_commands(workflow: Any) -> None:
    """Call this after the last rule. Our jobs then also get SLURM's signals, and explain a start that fails."""
    prepare_process()
    for rule in workflow.modifier.rules:
        if our_name(rule.name) and rule.shellcmd and rule.run_func.__module__ != __name__:
            rule.run_func = _starter(rule)


def _starter(rule: Any) -> Callable[..., None]:
    """What replaces a rule's ``run_func``. It is a plain function, because ``snakemake --lint`` reads its code."""
    names = list(inspect.signature(rule.run_func).parameters)
    return lambda *values: _start(rule, names, *values)


@functools.cache
def prepare_process() -> None:
    """What a Snakemake that starts jobs of ours needs once."""
    python_home.drop_needless_python_home()
    redirect_shell_errors()
    forward_signals()


def _start(rule: Any, names: list[str], *values: Any) -> None:
    """Run one job. The ``values`` are those that Snakemake gives to a rule's function."""
    job = SimpleNamespace(**dict(zip(names, values, strict=False)))
    words = shlex.split(fill_in(rule.shellcmd, **vars(job)))[len(EVERYPOINT) :]
    is_foreign = job.conda_env or job.container_img or job.env_modules
    may_fork = (
        sys.platform == "linux"
        and rule.workflow.is_main_process
        and not (os.environ.get(DISABLED) or job.resources.get("gpu"))
    )
    with explaining_failed_start(our_name(rule.name), Path(job.log[0])):
        if system.WINDOWS and not is_foreign:
            _without_shell(job, [*EVERYPOINT, *_within_limit(job, words)])
        elif may_fork and not is_foreign:
            _forked(job, words)
        else:
            _in_shell(job, words, is_foreign=is_foreign)
    folder = Path(job.output[0]) if os.path.isdir(job.output[0]) else Path(job.output[0]).parent
    if job.bench_record and (key := load_key(folder / KEY_FILE)):  # a restored result has taken its time earlier
        job.bench_record.running_time = max(job.bench_record.running_time or 0.0, key.seconds)


def _within_limit(job: Any, words: list[str]) -> list[str]:
    """The words of a command. If they are too long for a system, its flags go into a file beside the log."""
    if len(os.fsencode(shlex.join(words))) <= MAX_COMMAND_BYTES:
        return words
    path = Path(job.log[0]).with_suffix(".flags.json")
    atomic.write_text(path, json.dumps(words[2:]))
    return [*words[:2], f"@{path}"]


@functools.cache
def _server() -> ForkServer:
    atexit.register((server := ForkServer(job_variables())).close)
    return server


def _script() -> str:
    return str(workflow_folder() / "scripts" / "command.py")


def _variables(job: Any) -> dict[str, str]:
    """The environment that Snakemake's shell would give to a job."""
    names = os.environ | job_variables() | dict.fromkeys(THREADS, str(job.threads))
    folder = job.resources.get("tmpdir")
    return names | (dict.fromkeys(("TMPDIR", "TMP", "TEMPDIR", "TEMP"), folder) if folder else {})


def _forked(job: Any, words: list[str]) -> None:
    stage = all_stages().get(words[1])
    modules = [*OF_ALL, *((stage.module, *stage.imports) if stage else ())]
    if words[1] == "tracks" and any(word.startswith("--options=") and '"features":{' in word for word in words):
        modules.append("torch")
    record = job.bench_record or BenchmarkRecord()
    watching = functools.partial(_watching, record)
    ended = _server().run([_script(), "", *words], modules, _variables(job), watching, job_stderr())
    record.cpu_time, record.max_rss = ended.seconds, max(ended.megabytes, record.max_rss or 0)
    if ended.code:
        raise subprocess.CalledProcessError(ended.code, shlex.join(["everypoint", *words[:2]]))


@contextlib.contextmanager
def _watching(record: BenchmarkRecord, pid: int) -> Iterator[None]:
    """Measure the process of a job, and forward SLURM's signals to it."""
    with benchmarked(pid, record, SAMPLING), forwarding(functools.partial(terminate, pid)):
        yield


def _without_shell(job: Any, command: list[str]) -> None:
    with (
        subprocess.Popen(command, env=_variables(job), stderr=job_stderr()) as process,
        benchmarked(process.pid, job.bench_record or BenchmarkRecord()),
    ):
        if process.wait():
            raise subprocess.CalledProcessError(process.returncode, " ".join(command[3:6]))


def _in_shell(job: Any, words: list[str], *, is_foreign: bool) -> None:
    """The Python of another environment imports everypoint and the plug-ins from the driver's installation."""
    folders = [str(Path(everypoint.__file__).parents[1]), *sys.path]
    folders = [folder for folder in folders if folder and ("-packages" in folder or not folder.startswith(LIBRARY))]
    python = ["python", "-P", _script(), os.pathsep.join(folders)] if is_foreign else EVERYPOINT
    if job.container_img:
        job.singularity_args = apptainer_arguments(job, [_script(), *folders, *words])
    words = _within_limit(job, words)
    # Where SLURM signals all processes, a shell in between would end at once, and Snakemake with it.
    prefix = python_home.unsetting(job) + ("exec " if slurm.is_job() else "")
    with forwarding(functools.partial(terminate_command, words)):
        shell(prefix + "{words:q}", words=[*python, *words], additional_envvars=job_variables(), **vars(job))
