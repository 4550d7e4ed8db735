# Two templates, which never run. The rules of a video inherit from them, and name their log by the path variable job.
# The rules shots and report do not: a checkpoint cannot inherit, and the report belongs to no video.


rule stage:
    """Template: log, benchmark and script of a job."""
    log:
        "<results>/{video}/logs/<job>.log",
    benchmark:
        "<results>/{video}/logs/<job>.jsonl"
    pathvars:
        job="stage",
    conda:
        "../envs/base.yaml"
    script:
        "../scripts/stage.py"


use rule stage as torch_stage with:
    """Template of the jobs that need torch."""
    conda:
        "../envs/torch.yaml"
