"""The rules of a run with shards."""

import everypoint.pipeline.jobs.startup  # noqa: F401

# isort: split
import importlib

from everypoint.pipeline.jobs import job

snakemake.rule = snakemake.config["runtime"]["rules"][snakemake.rule]  # an importing workflow may have renamed it
stage = importlib.import_module(
    "everypoint.pipeline.shards.report" if snakemake.rule == "report" else "everypoint.pipeline.shards.job"
).run
job.run(snakemake, stage, **job.arguments_of(snakemake, stage, {}))
