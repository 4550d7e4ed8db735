"""Two processes that import once what every run of the workflow needs, and fork a child for each call.

Importing Snakemake, and torch in each of its jobs, takes most of the time of a small run. The process that pytest
starts forks itself for every call of Snakemake. A second one forks itself for their jobs, which ask it through
``job.py``. Runs that are killed, and those with ``forks = False``, start a new interpreter for every job.

Read from stdin: one JSON object per line, ``{"argv", "cwd", "environment", "output", "fork"}``. Written to stdout: the
exit code.
"""

from __future__ import annotations

import atexit
import functools
import gc
import importlib
import json
import os
import runpy
import select
import shlex
import shutil
import socket
import sys
import tempfile
import traceback
from collections.abc import Callable
from pathlib import Path
from typing import Any, NoReturn

JOB = Path(__file__).with_name("job.py")
DRIVER = (  # imported by every call of Snakemake
    *("PIL.Image", "nbformat", "requests", "smart_open", "snakemake.benchmark", "snakemake.cli", "snakemake.report"),
    *(
        "everypoint.plan.patches.slurm",
        "everypoint.plan.announce",
        "everypoint.plan.driver",
        "everypoint.plan.estimate",
    ),
    *("everypoint.plan.needs", "everypoint.plan.partial", "everypoint.plan.plan", "everypoint.plan.patches.records"),
    "everypoint.plan.results",
)
JOBS = (  # by the jobs, most of them through torch
    *("cv2", "matplotlib.backends.backend_agg", "scipy.ndimage", "torch"),
    *("everypoint.flow.live", "everypoint.jobs.job", "everypoint.motion.fit", "everypoint.report.html"),
    *("everypoint.tracking.clip", "everypoint.tracking.quick_and_best"),
)


def become(call: dict[str, Any], files: list[int], work: Callable[[], None]) -> NoReturn:
    """Do ``work`` as a new interpreter with this call's environment and files (0, 1 and 2) would, and end."""
    code = 1
    try:
        os.chdir(call["cwd"])
        os.environ.clear()
        os.environ.update(call["environment"])
        for number, file in enumerate(files):
            os.dup2(file, number)
        sys.argv = call["argv"]
        sys.path[1:1] = filter(None, os.environ.get("PYTHONPATH", "").split(os.pathsep))
        work()
        code = 0
    except SystemExit as end:
        code = end.code if isinstance(end.code, int) else int(end.code is not None)
        if isinstance(end.code, str):
            sys.stderr.write(end.code + "\n")
    except BaseException:  # noqa: BLE001 - printed, as an interpreter would
        traceback.print_exc()
    finally:
        atexit._run_exitfuncs()
        sys.stdout.flush()
        sys.stderr.flush()
        os._exit(code)


# ------------------------------------------------------------------------------------------------------ Snakemake


def run_snakemake(call: dict[str, Any], address: str) -> None:
    """Snakemake with the arguments of a call; its jobs are forked if the call allows it."""
    from snakemake.cli import main
    from snakemake.script import PythonScript

    def execute(script: PythonScript, name: str, edit: bool = False) -> None:
        command = shlex.join([sys.executable, "-ISE", str(JOB), address])
        script._execute_cmd("{starter} {name:q}", starter=command, name=name, is_python_script=True)

    if call["fork"]:
        PythonScript.execute_script = execute
    main(sys.argv[1:])


def prepare_calls() -> None:
    """Do once what every call of Snakemake would do first. Jobs need much of it too."""
    for name in DRIVER:
        importlib.import_module(name)
    sys.modules["snakemake.cli"].get_argument_parser()  # finds all plug-ins, which takes a third of planning
    sys.modules["everypoint.plan.plan"].stage_versions()  # imports all stages
    sys.modules["everypoint.config.presets"].load_preset("quick")  # builds the validators of the options


def serve_calls(address: str) -> None:
    """Answer pytest until it closes stdin."""
    gc.freeze()  # else a child's garbage collector touches, and so copies, all memory
    gc.enable()
    for line in sys.stdin:
        call = json.loads(line)
        process = os.fork()
        if process == 0:
            output = os.open(call["output"], os.O_WRONLY | os.O_CREAT | os.O_TRUNC)
            call["argv"] = ["snakemake", *call["argv"]]
            files = [os.open(os.devnull, os.O_RDONLY), output, output]
            become(call, files, functools.partial(run_snakemake, call, address))
        _, status = os.waitpid(process, 0)
        print(os.waitstatus_to_exitcode(status), flush=True)  # noqa: T201


# ----------------------------------------------------------------------------------------------------------- jobs


def serve_jobs(server: socket.socket, alive: int) -> None:
    """Fork a child for every job, until the other process has ended."""
    for name in JOBS:
        importlib.import_module(name)
    importlib.import_module("numba.core.registry").cpu_target.target_context.refresh()  # as before its first loop
    gc.freeze()
    gc.enable()
    children = set()
    while alive not in select.select([server, alive], [], [])[0]:
        connection, _ = server.accept()
        children.add(os.fork())
        if 0 in children:
            _answer(connection)
        connection.close()
        children -= {child for child in children if os.waitpid(child, os.WNOHANG)[0]}
    for child in children:
        os.waitpid(child, 0)


def _answer(connection: socket.socket) -> NoReturn:
    """Run one job in a child and send its exit code."""
    head, files, _, _ = socket.recv_fds(connection, 8, 3)
    with connection.makefile("rb") as stream:
        call = json.loads(stream.read(int.from_bytes(head, "big")))
    process = os.fork()
    if process == 0:
        script = call["argv"][0]
        sys.path[0] = str(Path(script).parent)
        become(call, files, lambda: runpy.run_path(script, run_name="__main__"))
    _, status = os.waitpid(process, 0)
    connection.sendall(str(os.waitstatus_to_exitcode(status)).encode())
    os._exit(0)


if __name__ == "__main__":
    gc.disable()  # imports leave little garbage
    prepare_calls()
    place = Path(tempfile.mkdtemp())  # not TemporaryDirectory, which the first child to end would remove
    ends = os.pipe()
    with socket.socket(socket.AF_UNIX) as listening:
        listening.bind(str(place / "jobs"))
        listening.listen(64)
        jobs = os.fork()
        if jobs == 0:
            os.close(ends[1])
            serve_jobs(listening, ends[0])
            os._exit(0)
    try:
        serve_calls(str(place / "jobs"))
    finally:
        os.close(ends[1])
        os.waitpid(jobs, 0)
        shutil.rmtree(place)
