"""Python imports this in the jobs of the SLURM tests, so that a job which holds a mock GPU computes on the CPU.

Otherwise it would fail, as a job does whose real GPU is unusable. That still happens on the node that the variable
BROKEN_GPU_NODE names. A job of ``everypoint check`` gets the mock CUDA device instead.

Where the cluster cannot track processes by cgroup, this also imitates that: the job gets SIGKILL, but no other signal.
"""

import ctypes
import os
import signal
import sys
from pathlib import Path

PR_SET_PDEATHSIG = 1

words = " ".join(sys.orig_argv)
is_broken = os.environ.get("BROKEN_GPU_NODE") == os.environ.get("SLURMD_NODENAME")
is_script = " -m everypoint stage " in words or ".snakemake/scripts/" in words  # a rule's command, and not Snakemake
if is_script and "SLURM_STEP_ID" in os.environ and ":freezer:/slurm" not in Path("/proc/self/cgroup").read_text():
    os.setpgid(0, 0)  # SLURM signals the process group of the step's task
    ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGKILL)
if is_script and not is_broken:
    from everypoint.pipeline.jobs import slurm
    from tests.slurm.slow_steps import slow_down

    if " stage check " in words and slurm.has_gpu():
        import atexit

        from tests.fakes.gpu_machine import gpu_machine

        (machine := gpu_machine()).__enter__()
        atexit.register(machine.__exit__, None, None, None)
    slurm.has_gpu = lambda: False
    slow_down()
