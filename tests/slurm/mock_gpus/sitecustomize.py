"""Python imports this in the jobs of the SLURM tests, so that a job which holds a mock GPU computes on the CPU.

Otherwise it would fail, as a job does whose real GPU is unusable. That still happens on the node that the variable
BROKEN_GPU_NODE names. A job of ``everypoint check`` gets the mock CUDA device instead.
"""

import os
import sys

script = sys.orig_argv[-1]
is_broken = os.environ.get("BROKEN_GPU_NODE") == os.environ.get("SLURMD_NODENAME")
if ".snakemake/scripts/" in script and not is_broken:  # a rule's script, and not Snakemake
    from everypoint.pipeline.jobs import slurm

    if script.endswith(".check.py") and slurm.has_gpu():
        import atexit

        from tests.fakes.gpu_machine import gpu_machine

        (machine := gpu_machine()).__enter__()
        atexit.register(machine.__exit__, None, None, None)
    slurm.has_gpu = lambda: False
