"""What works around Snakemake and its SLURM plug-in. ``tested`` names the releases that this is known to fit."""
