# For each stage that the store keeps, a rule that copies a result from there. It runs beside the driver, and takes the
# place of the stage's own rule only if the store has the key; see everypoint/pipeline/plan/state.py.
from everypoint.pipeline.plan.plan import STORED

WILDCARDS = {"video": [], "key": ["{key}"], "preset": ["{preset}"]}


def wildcards_of(stage):
    """What follows the stage in the names of its folders and logs. Stages without files write a folder per shard."""
    return WILDCARDS[stage.per] + ([] if stage.outputs else ["{shard}"])


def outputs_of(stage):
    """The outputs of the stage's own rule."""
    folder = "/".join(["<results>/{video}", stage.name, *wildcards_of(stage)])
    whole = temp(directory(folder)) if stage.part_of else directory(folder)
    return [f"{folder}/{name}" for name in stage.outputs.values()] or [whole]


def job_of(stage):
    """The name of the stage's own log and benchmark."""
    return ".".join([stage.name, *wildcards_of(stage)])


def trigger_of(stage):
    """The input function that tells Snakemake whether the result is to be restored."""
    return lambda wildcards: state.trigger(stage.name, wildcards, restoring=True)


def keyed_of(stage):
    """The parameter function for the key of the result."""
    return lambda wildcards: state.keyed(stage.name, wildcards)


for stored in STORED.values():

    rule:
        name:
            f"restore_{stored.name}"
        input:
            unpack(trigger_of(stored)),
        output:
            outputs_of(stored),
        log:
            f"<results>/{{video}}/logs/{job_of(stored)}.log",
        localrule: True
        conda:
            "../envs/base.yaml"
        params:
            keyed=keyed_of(stored),
        script:
            "../scripts/stage.py"
