"""Runs jobs of a finished workflow again, each disturbed in one way, and tells how each one ended.

Run as a script in the folder of the workflow. ``full`` makes every write fail, as on a
full disk. ``SIGTERM`` or another signal arrives while the job writes its first result; ``preempted`` is SIGTERM in a
job of SLURM. Results are deleted first, so later jobs must not need them.

stdin: JSON, [how, words of its command] per job. stdout: JSON, one answer per job.
"""

import json
import os
import resource
import shutil
import signal
import sys
from pathlib import Path
from typing import Any

from everypoint.__main__ import main
from everypoint.base.host import system


def disturb(how: str, outputs: list[str]) -> None:
    """Let this process meet the disturbance."""
    if how == "full":
        resource.setrlimit(resource.RLIMIT_FSIZE, (0, 0))
        return
    if how == "preempted":
        os.environ["SLURM_JOB_ID"] = "1"
    number = signal.SIGTERM if how == "preempted" else signal.Signals[how]
    sync, folders = os.fsync, {str(Path(path).absolute().parent) for path in outputs}

    def interrupted(file: int) -> None:
        if os.path.dirname(os.readlink(f"/proc/self/fd/{file}")) in folders:
            os.kill(os.getpid(), number)
        sync(file)

    system.os = type("os", (), {**vars(os), "fsync": staticmethod(interrupted)})


def ended(how: str, words: list[str]) -> dict[str, Any]:
    """The exit code of a job, what it printed, and which results it left."""
    outputs = [words[words.index("--output") + 1]]
    shutil.rmtree("results/.store", ignore_errors=True)  # the job would only copy its result from there
    for path in outputs:
        shutil.rmtree(path) if os.path.isdir(path) else Path(path).unlink(missing_ok=True)
    read, write = os.pipe()
    process = os.fork()
    if process == 0:
        os.dup2(write, 2)
        code = 0
        try:
            disturb(how, outputs)
            code = main(words[words.index("stage") :])
        except SystemExit as end:
            code = end.code
        except BaseException as error:  # noqa: BLE001 - told to the test
            sys.stderr.write(f"Traceback: {error!r}")
            code = 99
        finally:
            sys.stderr.flush()
            os._exit(code)
    os.close(write)
    with os.fdopen(read) as stream:
        printed = stream.read()
    code = os.waitstatus_to_exitcode(os.waitpid(process, 0)[1])
    return {"code": code, "printed": printed, "left": [path for path in outputs if os.path.exists(path)]}


if __name__ == "__main__":
    print(json.dumps([ended(*job) for job in json.load(sys.stdin)]))  # noqa: T201
