"""Keeps ``PYTHONHOME``, which environment modules set, away from the Pythons that it does not belong to.

With the home of another version, Python cannot start. That concerns conda itself, its environments and images.
"""

import os
import shlex
import subprocess
import sys
from typing import Any

from everypoint.base.host import system

VARIABLE = "PYTHONHOME"


def drop_needless_python_home() -> None:
    """Remove the variable for all children of this process, if our Python finds Snakemake without it."""
    if VARIABLE in os.environ:
        environment = {name: value for name, value in os.environ.items() if name != VARIABLE}
        command = [sys.executable, "-P", "-c", "import snakemake"]
        if subprocess.run(command, env=environment, capture_output=True, check=False).returncode == 0:
            del os.environ[VARIABLE]


def python_on_node(python: str) -> str:
    """The words with which a shell starts this Python, without a ``PYTHONHOME`` that only the node has set."""
    if VARIABLE in os.environ or "=" in python:  # env would take such a path for a variable
        return shlex.quote(python)
    return shlex.join(["env", "-u", VARIABLE, python])


def unsetting(job: Any) -> str:
    """The shell's command that removes the variable for a job, unless it may belong to the job's Python."""
    is_needed = VARIABLE in os.environ and not (job.conda_env or job.container_img)
    return "" if system.WINDOWS or job.env_modules or is_needed else f"unset {VARIABLE}; "
