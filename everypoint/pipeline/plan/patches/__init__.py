"""Uses private parts of Snakemake. Each module names what Snakemake does without it.

No computed value depends on them. Those for SLURM are in :mod:`everypoint.pipeline.plan.cluster`.
"""
