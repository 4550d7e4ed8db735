# What several rules share. A rule names the files that it always reads. Its parameters, and the inputs that depend on
# the preset or the video, come from the declaration at the end of everypoint/pipeline/stages/RULE.py.

import re

from everypoint.pipeline.plan.partial import partial as partial_report
from everypoint.pipeline.plan.resources.placement import Placement
from everypoint.pipeline.plan.rule_names import with_signature


wildcard_constraints:
    video=r"[A-Za-z0-9._][A-Za-z0-9._-]*",
    key=r"[a-z0-9-]+-[0-9a-f]{6}",
    shard=r"\d+of\d+",
    preset="|".join(map(re.escape, plan.presets)),
    kind=r"[a-z-]+",


placement = Placement(workflow, needs)


def products_of(video, outdated=False):
    """The input function for everything of one video that the report shows, or only for what a job must make."""

    def products(wildcards):
        if not state.has_shots(video):  # Snakemake asks again when the shots are known
            checkpoints.shots.get(video=video)
        found = plan.products(plan.videos.parts(video))
        return state.outdated(found) if outdated else found

    return products


def inputs_of(stage, besides=()):
    """The input function for what a stage reads besides the files that its rule names.

    It also tells Snakemake whether the result is current; see everypoint/pipeline/plan/state.py.
    """

    @with_signature
    def inputs(wildcards):
        declared = plan.inputs_of(stage, wildcards)
        others = {name: path for name, path in declared.items() if name not in besides}
        return others | state.trigger(stage, wildcards)

    return inputs


def params_of(stage):
    """The parameters of a stage's rule: its arguments, with the key of its result. A dry run reads no file for them."""

    @with_signature
    def arguments(wildcards):
        if workflow.dryrun:
            return {}
        networks = needs.networks(wildcards) if stage == "long_tracks" else {}
        keyed = state.keyed(stage, wildcards, networks.values())
        return plan.arguments(stage, wildcards) | {"keyed": keyed}

    return {"arguments": arguments}
