"""A process that imports once what runs of the workflow need, and forks itself in place of each new interpreter.

Importing Snakemake, and torch in each of its jobs, takes most of the time of a small run. :func:`forking_python` gives
a program that stands in for ``python``. It is also ``sys.executable`` of the forks, so their children are forked too.
Killing it kills its fork. Tests of other signals, and of how an interpreter starts, need the real one.
Limits on a decoder's memory reach only the stand-in; tests/unit/data/video/test_hostile.py has real ones.
"""

import atexit
import contextlib
import functools
import gc
import importlib
import json
import os
import runpy
import select
import shlex
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import traceback
import weakref
from pathlib import Path
from typing import Any, BinaryIO, NoReturn

JOB = Path(__file__).with_name("job.py")
REAL_JOBS = "EVERYPOINT_TEST_REAL_JOBS"  # if this variable is set, a fork starts its children as new interpreters
PRELUDE = "EVERYPOINT_TEST_PRELUDE"  # code that every fork runs first, such as the fork server of a run's jobs
# Unless this variable is set, the files of figures stay blank, and the report draws no supervision.
RENDERS = "EVERYPOINT_TEST_RENDERS"
OTHERS = (
    *("PIL.Image", "cv2", "matplotlib.backends.backend_agg", "multiprocessing.spawn", "nbformat", "requests"),
    *("scipy.ndimage", "smart_open", "snakemake.benchmark", "snakemake.cli", "snakemake.report", "torch"),
    *("matplotlib.figure", "torchvision"),  # timm and transformers import torchvision, and that torch's compiler
)
OURS = (
    *(
        "correspondences.flow.live",
        "pipeline.jobs.job",
        "motion.fit",
        "motion.inference.tracker",
        "interfaces.commands.stage",
        "pipeline.plan.snakefile",
    ),
    *("data.points.reading", "applications.report.html", "trackers.clip", "trackers.quick.step_tracker"),
    *("applications.report.overlay", "correspondences.flow.agreement", "data.video.decoding.libav"),
)


@functools.cache
def forking_python() -> str:
    """The path of the program. The process behind it ends with this one, when its stdin closes."""
    place = Path(tempfile.mkdtemp())
    command = shlex.join([sys.executable, "-ISE", str(JOB), str(place / "socket")])
    (python := place / "python").write_text(f'#!/bin/sh\nexec {command} "$@"\n')
    python.chmod(0o755)
    with socket.socket(socket.AF_UNIX) as server:
        server.bind(str(place / "socket"))
        server.listen(64)
        command = [sys.executable, __file__, str(server.fileno()), str(python)]
        process = subprocess.Popen(command, stdin=subprocess.PIPE, pass_fds=[server.fileno()])
    atexit.register(shutil.rmtree, place)
    atexit.register(process.communicate)
    return str(python)


def prepare() -> None:
    """Do once what every call of Snakemake and every job would do first."""
    gc.disable()  # imports leave little garbage
    for name in (*OTHERS, *(f"everypoint.{name}" for name in OURS)):
        importlib.import_module(name)
    sys.modules["snakemake.cli"].get_argument_parser()  # finds all plug-ins, which takes a third of planning
    sys.modules["everypoint.pipeline.stages.framework.declaration"].all_stages()
    presets = sys.modules["everypoint.config.presets"]
    all_presets = map(presets.load_preset, presets.preset_names())  # builds the validators of the options
    for code in sys.modules["everypoint.config.extensions.method_code"].code_of_presets(all_presets):
        code.digests()
    sys.modules["everypoint.applications.report.html"].page_template()
    sys.modules["PIL.Image"].preinit()
    cv2, numpy = sys.modules["cv2"], sys.modules["numpy"]
    cv2.cvtColor(numpy.zeros((1, 1, 3), numpy.uint8), cv2.COLOR_RGB2Lab)  # builds its tables, for the cut detector
    importlib.import_module("numba.core.registry").cpu_target.target_context.refresh()  # as before its first loop
    sys.modules["everypoint.base.host.system"].allow_forks()  # OpenCV has started threads for its tables
    os.fsync = os.fstat  # as in tests/conftest.py
    # Snakemake measures a young job's memory twice per second, and each time the kernel walks through all our pages.
    commands = sys.modules["everypoint.pipeline.plan.patches.commands"]
    sys.modules["snakemake.benchmark"].BENCHMARK_INTERVAL_SHORT = commands.SAMPLING
    for finalizer in list(weakref.finalize._registry):
        finalizer.atexit = False  # else each fork would unregister torch's operators when it ends
    gc.freeze()  # else a child's garbage collector touches, and so copies, all memory
    gc.set_threshold(20_000)
    gc.enable()


def serve(server: socket.socket, python: str) -> None:
    """Fork a child for every call, until stdin closes."""
    children = set()
    while sys.stdin not in select.select([server, sys.stdin], [], [])[0]:
        connection, _ = server.accept()
        children.add(os.fork())
        if 0 in children:
            try:
                server.close()
                answer(connection, python)
            finally:
                os._exit(0)
        connection.close()
        children -= {child for child in children if os.waitpid(child, os.WNOHANG)[0]}


def answer(connection: socket.socket, python: str) -> None:
    """Run one call in a process group of its own, and send its exit code. Kill that group if the caller dies."""
    head, files, _, _ = socket.recv_fds(connection, 8, 3)
    with connection.makefile("rb") as stream:
        call = json.loads(stream.read(int.from_bytes(head, "big")))
    process = os.fork()
    with contextlib.suppress(ProcessLookupError):
        os.setpgid(process, process)  # in both, since either may come first
    if process == 0:
        connection.close()
        become(call, files, python)

    def kill_with_caller() -> None:
        with contextlib.suppress(OSError):
            connection.recv(1)
            if not ended.is_set():
                os.killpg(process, signal.SIGKILL)

    ended = threading.Event()
    threading.Thread(target=kill_with_caller, daemon=True).start()
    _, status = os.waitpid(process, 0)
    ended.set()
    connection.sendall(str(os.waitstatus_to_exitcode(status)).encode())


def save_blank(_figure: Any, file: BinaryIO, **_options: Any) -> None:
    """Stands in for matplotlib's rendering, which takes most of the time of a small experiment."""
    file.write(b"<svg/>")


def become(call: dict[str, Any], files: list[int], python: str) -> NoReturn:
    """Do what a new interpreter with this call's arguments, environment and files (0, 1 and 2) would, and end."""
    code = 1
    try:
        os.chdir(call["cwd"])
        os.environ.clear()
        os.environ.update(call["environment"])
        for number, file in enumerate(files):
            os.dup2(file, number)
            os.close(file)
        if not os.environ.get(REAL_JOBS):
            sys.executable = sys.modules["everypoint.pipeline.plan.patches.commands"].EVERYPOINT[0] = python
        sys.path[1:1] = filter(None, os.environ.get("PYTHONPATH", "").split(os.pathsep))
        sys.argv = call["argv"][call["argv"][0] == "-P" :]
        if not os.environ.get(RENDERS):
            sys.modules["matplotlib.figure"].Figure.savefig = save_blank
            sys.modules["everypoint.applications.report.supervision"].MAX_FITS = 0
        exec(os.environ.get(PRELUDE, ""), {})
        if sys.argv[0] == "-m":
            del sys.argv[0]
            if "." in sys.argv[0]:
                sys.modules.pop(sys.argv[0], None)  # runpy warns of a module that has been imported
            runpy.run_module(sys.argv[0], run_name="__main__", alter_sys=True)
        else:
            sys.path[0] = str(Path(sys.argv[0]).parent)
            runpy.run_path(sys.argv[0], run_name="__main__")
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


if __name__ == "__main__":
    prepare()
    serve(socket.socket(fileno=int(sys.argv[1])), sys.argv[2])
    os._exit(0)  # the interpreter would take a second to clean up
