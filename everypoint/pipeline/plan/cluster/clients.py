"""Runs the commands of SLURM, and decides for how long the driver repeats one that fails."""

import os
import subprocess
import time

from everypoint.pipeline.plan.cluster.messages import is_outage

ANSWER_SECONDS = 60
FILTERS = ("SQUEUE_", "SCANCEL_", "SINFO_", "SACCT_")  # variables with a user's default options
# How long a command may keep failing. Ending a run cancels its jobs, so one that has worked before gets much longer.
PATIENCE_SECONDS, FIRST_OUTAGE_SECONDS, FIRST_ERROR_SECONDS = 30 * 60, 40, 10


def run_client(program: str, *options: str, cluster: str = "") -> subprocess.CompletedProcess[str]:
    """Run a command of SLURM without the user's default filters. One that is missing or hangs counts as failed.

    It goes to the default cluster, unless ``cluster`` names another.
    """
    command = [program, *([f"--clusters={cluster}"] if cluster else []), *options]
    environment = {name: value for name, value in os.environ.items() if not name.startswith(FILTERS)}
    if clusters := environment.get("SBATCH_CLUSTERS"):  # where the jobs have gone
        environment["SLURM_CLUSTERS"] = clusters
    try:
        return subprocess.run(
            command, capture_output=True, text=True, errors="replace", timeout=ANSWER_SECONDS, env=environment
        )
    except subprocess.TimeoutExpired:
        return subprocess.CompletedProcess(command, 1, "", f"{program} timed out after {ANSWER_SECONDS} s")
    except OSError as error:
        return subprocess.CompletedProcess(command, 1, "", f"{program}: {error.strerror}")


class Outage:
    """The time since one command of SLURM began to fail."""

    def __init__(self) -> None:
        self.has_worked = False
        self._start: float | None = None

    def end(self) -> None:
        """Note that the command has succeeded."""
        self.has_worked, self._start = True, None

    def seconds_left(self, message: str) -> float:
        """Note a failure with this message; returns for how much longer the command is worth repeating."""
        now = time.monotonic()
        self._start = start = now if self._start is None else self._start
        at_first = FIRST_OUTAGE_SECONDS if is_outage(message) else FIRST_ERROR_SECONDS
        return start + (PATIENCE_SECONDS if self.has_worked else at_first) - now
