"""Every rule: the stage that has its name."""

import everypoint.pipeline.jobs.startup  # noqa: F401

# isort: split
import importlib

from everypoint.pipeline.jobs import job

snakemake.rule = snakemake.config["runtime"]["rules"][snakemake.rule]  # an importing workflow may have renamed it
snakemake.params = snakemake.params.get("arguments", {}) | dict(snakemake.params.items())
name = snakemake.rule.removesuffix("_part")
key = snakemake.wildcards.get("key", snakemake.wildcards.get("preset"))
runtime = snakemake.config["runtime"]["options"].get(name, {}).get(key, {})
module = "framework.keyed" if name.startswith("restore_") else name
stage = importlib.import_module(f"everypoint.pipeline.stages.{module}").run
job.run(snakemake, stage, **job.arguments_of(snakemake, stage, runtime))
