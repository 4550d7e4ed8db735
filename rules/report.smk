# What people look at: overlays, measures, one page.


use rule stage as overlay with:
    """Two videos with the tracks drawn on the frames.

    Reads frames and tracks.
    """
    input:
        unpack(inputs_of("overlay", besides=["meta", "tracks"])),
        meta="<results>/{video}/frames/video.json",
        tracks="<results>/{video}/tracks/{preset}/tracks.npz",
    output:
        overlay=report(
            "<results>/{video}/overlay/{preset}/overlay.mp4",
            caption="../report/overlay.rst",
            category="Overlays",
            labels={"video": "{video}", "preset": "{preset}", "kind": "tracks"},
        ),
        trails=report(
            "<results>/{video}/overlay/{preset}/trails.mp4",
            caption="../report/overlay.rst",
            category="Overlays",
            labels={"video": "{video}", "preset": "{preset}", "kind": "trails"},
        ),
    pathvars:
        job="overlay.{preset}",
    group:
        placement.group("overlay")
    resources:
        **needs.of("overlay"),
    params:
        **params_of("overlay"),


use rule stage as export with:
    """The tracks in the format of another program.

    Reads tracks.
    """
    input:
        unpack(inputs_of("export", besides=["tracks"])),
        tracks="<results>/{video}/tracks/{preset}/tracks.npz",
    output:
        directory("<results>/{video}/export/{preset}/{kind}"),
    pathvars:
        job="export.{preset}.{kind}",
    localrule: True
    params:
        **params_of("export"),


use rule stage as measure with:
    """Distances, speeds and angles along the tracks.

    Reads tracks.
    """
    input:
        unpack(inputs_of("measure", besides=["tracks"])),
        tracks="<results>/{video}/tracks/{preset}/tracks.npz",
    output:
        "<results>/{video}/measure/{preset}/measures.csv",
    pathvars:
        job="measure.{preset}",
    localrule: True
    params:
        **params_of("measure"),


use rule stage as evaluate with:
    """TAP-Vid's metrics against the ground truth.

    Reads tracks, the ground truth from queries, and the description of the frames.
    """
    input:
        unpack(inputs_of("evaluate", besides=["frames", "annotations", "tracks"])),
        frames="<results>/{video}/frames/video.json",
        annotations="<results>/{video}/queries/annotations.npz",
        tracks="<results>/{video}/tracks/{preset}/tracks.npz",
    output:
        report(
            "<results>/{video}/evaluate/{preset}/metrics.json",
            caption="../report/metrics.rst",
            category="Metrics",
            labels={"video": "{video}", "preset": "{preset}"},
        ),
    pathvars:
        job="evaluate.{preset}",
    localrule: True
    params:
        **params_of("evaluate"),


rule report:
    """One page and one table for all videos."""
    input:
        [products_of(video, outdated=True) for video in plan.videos.entries],
        state.report_trigger,
    output:
        page=report(
            "<results>/report.html", caption="../report/report.rst", category="Report"
        ),
        metrics="<results>/metrics.csv",
        summary="<results>/report/summary.json",
        tables=plan.tables(),
    log:
        "<results>/report/report.log",
    benchmark:
        "<results>/report/report.jsonl"
    localrule: True
    conda:
        "../envs/base.yaml"
    params:
        **plan.report_parameters(),
        made=plan.all_made,
        sources=plan.streamed_sources,
        keyed=state.keyed_report,
    script:
        "../scripts/stage.py"


# With keep-going Snakemake does not make the report when a video failed, but people want one of the others. So it is
# made here, and summary.json, an output of the rule, is taken away: the rule runs again as soon as it can.
onerror:
    partial_report(plan)
