# What several rules share.

import re

from everypoint.plan.partial import partial as partial_report
from everypoint.plan.placement import Placement
from everypoint.plan.plan import stage_versions


wildcard_constraints:
    video=r"[A-Za-z0-9._][A-Za-z0-9._-]*",
    key=r"[a-z0-9-]+-[0-9a-f]{6}",
    shard=r"\d+of\d+",
    preset="|".join(map(re.escape, plan.presets)),
    kind=r"[a-z-]+",


# What every job carries besides its options: raised when a stage would write something else, see everypoint/stages.
VERSIONS = stage_versions()

placement = Placement(workflow, needs)


def products_of(video):
    """The input function for everything of one video that the report shows."""

    def products(wildcards):
        if plan.videos.is_split(video):  # Snakemake asks again when the shots are known
            checkpoints.shots.get(video=video)
        return plan.products(plan.videos.parts(video))

    return products


def source_of(wildcards):
    """The parameter source. A dry run does not read a new video, for there is no result to compare it with."""
    if workflow.dryrun and plan.videos.is_new(wildcards.video):
        return []
    return plan.source(wildcards)
