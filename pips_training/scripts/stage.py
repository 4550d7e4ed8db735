"""Every rule: its function of everypoint/pips_training/stages."""

from everypoint.pips_training.scripts import run_script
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
    run_script(snakemake, STAGES[snakemake.rule])
