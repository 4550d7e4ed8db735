"""All workarounds for Snakemake 9.27 on SLURM, and for its plug-in. Each module names the faults that it corrects.

plugin       attaches the others to the plug-in, also under a user's profile with ``executor: slurm``
requests     fits GPUs, memory and time to the site and its ``partitions``
notation     reads SLURM's times and sizes, for the ``partition_file`` and the ``resource_settings`` of profiles
session      ends a run without leaving jobs; its ``submitter`` handles ``sbatch``, and its ``monitor`` the queue
bundles      submits fits that share a GPU as one job
retries      repeats only the jobs that may succeed
signals      passes SLURM's SIGTERM on to a job
clients      runs SLURM's commands, and ``messages`` names the setting behind an error
"""
