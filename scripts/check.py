"""A test job of `everypoint check --slurm`."""

from everypoint.commands.check.node import check_node

check_node(int(snakemake.wildcards.video))
