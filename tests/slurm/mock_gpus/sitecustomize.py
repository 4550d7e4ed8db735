"""Python imports this in the jobs of the SLURM tests, so that a job which holds a mock GPU computes on the CPU.

Otherwise it would fail, as a job does whose real GPU is unusable.
"""

import sys

if ".snakemake/scripts/" in sys.orig_argv[-1]:  # a stage, and not Snakemake
    from everypoint.jobs import slurm

    slurm.has_gpu = lambda: False
