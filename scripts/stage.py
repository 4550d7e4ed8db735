"""Every rule: the stage that has its name."""

import everypoint.pipeline.jobs.startup  # noqa: F401

# isort: split
from everypoint.pipeline.jobs import job
from everypoint.pipeline.stages.framework import keyed
from everypoint.pipeline.stages.framework.declaration import stage_module

snakemake.rule = snakemake.config["runtime"]["rules"][snakemake.rule]  # an importing workflow may have renamed it
name = snakemake.rule.removesuffix("_part")
key = snakemake.wildcards.get("key", snakemake.wildcards.get("preset"))
runtime = snakemake.config["runtime"]["options"].get(name, {}).get(key, {})
stage = keyed.run if name.startswith("restore_") else stage_module(name).run
job.run(snakemake, stage, **job.arguments_of(snakemake, stage, runtime))
