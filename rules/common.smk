# What the rules share. Each runs `everypoint stage NAME`, and writes to a path that has the key of its result.
#
#   result("flow")   the files of the step that everypoint/pipeline/stages/chain.py passes as that argument, if any
#   own_files        the user's videos, labels and weights that the stage reads
#   parameters       the command's first words, and its flags for the options, the source and the key
#
# A job's log is <results>/VIDEO/logs/RULE.PRESET.log, and its benchmark lies beside that.

import re

from everypoint.pipeline.plan.finishing import write_partial_report
from everypoint.pipeline.plan.patches.commands import EVERYPOINT
from everypoint.pipeline.plan.patches.wildcards import constrain_wildcards
from everypoint.pipeline.plan.resources.placement import Placement
from everypoint.pipeline.plan.rule_names import with_signature
from everypoint.pipeline.plan.rules import documented_pattern

constrain_wildcards(
    workflow,
    video=r"[A-Za-z0-9._][A-Za-z0-9._-]*",
    preset="|".join(map(re.escape, plan.presets)),
    method=r"[a-z0-9_-]+-[0-9a-f]{6}",
    key=r"[0-9a-f]{20}",
    part=r"\d+of\d+|[a-z-]+",
)


placement = Placement(workflow, needs)
result, own_files = jobs.result, with_signature(jobs.files)
parameters = {"everypoint": EVERYPOINT, "arguments": with_signature(jobs.arguments)}
resources = needs.resources()


def products_of(video, outdated=False):
    """The input function for everything of one video that the report shows, or only for what jobs must make."""

    def products(wildcards):
        if not jobs.has_shots(video):  # Snakemake asks again when the shots are known
            key = plan.places.key(plan.step(video, "shots"))
            checkpoints.shots.get(video=video, key=key.digest)
        return jobs.products(video, outdated=outdated)

    return products
