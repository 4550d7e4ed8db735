# Track every point in a folder of videos.
#
#   snakemake                                   the folder named in workflow_config.yaml
#   snakemake -n                                what would be done, how long it takes and how much disk it needs
#   snakemake -n -p                             also the command of every job
#   snakemake --configfile my.yaml --directory elsewhere

import everypoint.pipeline.jobs.startup
from everypoint.pipeline.plan.snakefile import finish_rules, load_plan, start_run
from snakemake.utils import min_version

min_version("9.27")

# plan: the videos and presets of workflow_config.yaml. needs: the time, memory and GPUs of each job.
# jobs: the functions that the rules name. This also sets the path variable <results>.
plan, needs, jobs = load_plan(workflow)
VIDEOS = list(plan.videos.entries)  # for the rules of a Snakefile that includes ours
FORMER_TARGET = workflow.default_target  # of a workflow that imports this one


if plan.config.shards.size:

    include: "rules/shards.smk"

    TARGETS = needs.targets()

else:

    include: "rules/common.smk"
    include: "rules/frames.smk"
    include: "rules/evidence.smk"
    include: "rules/track.smk"
    include: "rules/report.smk"

    TARGETS = [f"<results>/{name}" for name in plan.report_files]


rule all:
    """The report and all that it shows."""
    default_target: True
    input:
        TARGETS,
    localrule: True


rule videos:
    """All but the report, for --batch videos=1/20: Snakemake limits only the inputs of the rule named there."""
    input:
        [products_of(video) for video in plan.videos.entries],
    localrule: True


finish_rules(workflow, needs, FORMER_TARGET)


onstart:
    start_run(workflow, needs)
