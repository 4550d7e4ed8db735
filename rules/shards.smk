# A run with shards, in place of all other rules: one job tracks many clips. See everypoint/pipeline/plan/shards/__init__.py.
# The rules keep the names tracks and report, so the resources that a profile sets for these still apply.

import json
import re

from everypoint.pipeline.plan.patches.commands import EVERYPOINT
from everypoint.pipeline.plan.patches.wildcards import constrain_wildcards
from everypoint.pipeline.plan.rules import job_flags
from everypoint.pipeline.plan.weights import every_stage, packages_of
from everypoint.pipeline.stages.framework.declaration import all_stages

PACKAGES = packages_of(plan, every_stage(plan))


constrain_wildcards(
    workflow, preset="|".join(map(re.escape, plan.presets)), number=r"\d+"
)


rule tracks:
    """Track the new and changed clips of one shard, and write its Parquet files."""
    output:
        (needs.folder / "{preset}.{number}.done").as_posix(),
    log:
        "<results>/logs/{preset}.{number}.log",
    conda:
        f"../envs/{PACKAGES[0].module if PACKAGES else 'torch'}.yaml"
    threads: lambda wildcards: needs.demand(wildcards).threads
    resources:
        **needs.resources(),
    params:
        everypoint=EVERYPOINT,
        results=lambda wildcards: plan.results,
        arguments=lambda wildcards, threads, resources: job_flags(
            plan, workflow, threads, resources
        ),
    shell:
        "{params.everypoint:q} stage shard --results {params.results:q} --output {output:q} --log {log:q} "
        "{params.arguments:q}"


rule report:
    """One page of bounded size for all clips."""
    input:
        needs.markers(),
    output:
        (needs.folder / "report.done").as_posix(),
    log:
        "<results>/logs/report.log",
    localrule: True
    conda:
        "../envs/base.yaml"
    params:
        everypoint=EVERYPOINT,
        results=lambda wildcards: plan.results,
        report=lambda wildcards: json.dumps(needs.report_options()),
    shell:
        "{params.everypoint:q} stage shard --results {params.results:q} --output {output:q} --log {log:q} "
        "--report {params.report:q}"


# The other stages run inside the rule tracks. These empty rules let --forcerun name them, as without shards.
for stage in sorted(all_stages().keys() - {"tracks"}):

    rule:
        name:
            stage
        localrule: True


onsuccess:
    needs.end(failed=False)


onerror:
    from everypoint.dataset.report import write_partial_report

    write_partial_report(needs.results, needs.report_options())
    needs.end(failed=True)
