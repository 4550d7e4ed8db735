"""How the driver deals with SLURM, around Snakemake's plug-in. It never waits without a word, and leaves no job behind.

A ``session`` attaches itself to the plug-in's executor. Its ``submitter`` handles what ``sbatch`` refuses, and its
``monitor`` follows the queue. ``clients`` runs SLURM's commands, and ``messages`` names the setting behind an error.
"""
