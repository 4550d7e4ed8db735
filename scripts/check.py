"""A test job of `everypoint check --slurm`."""

from everypoint.interfaces.commands.check.node import check_node

check_node(int(snakemake.wildcards.video))
