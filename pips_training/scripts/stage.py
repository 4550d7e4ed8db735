"""Every rule: its function of everypoint/pips_training/stages."""

from everypoint.pipeline.jobs import job
from everypoint.pips_training.stages import export as pips_export
from everypoint.pips_training.stages import measure as pips_test
from everypoint.pips_training.stages import train as pips_train

STAGES = {
    "index": pips_export.index,
    "clips": pips_export.clips,
    "export": pips_export.summary,
    "train": pips_train.run,
    "finetune": pips_train.run,
    "measure": pips_test.measure,
    "test": pips_test.summary,
}
if __name__ == "__main__":  # workers that are not forked import this file, without the name snakemake
    stage = STAGES[snakemake.rule]
    runtime = snakemake.config["runtime"]["options"].get(snakemake.rule, {})
    job.run(snakemake, stage, **job.arguments_of(snakemake, stage, runtime))
