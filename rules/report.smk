# What people look at: overlays, measures, the documented paths, and one page.


rule overlay:
    """Two videos with the tracks drawn on the frames."""
    input:
        frames=result("frames"),
        meta=result("meta"),
        tracks=result("tracks"),
        own=own_files,
    output:
        overlay=report(
            "<results>/{video}/overlay/{preset}/.{key}/overlay.mp4",
            caption="../report/overlay.rst",
            category="Overlays",
            labels={"video": "{video}", "preset": "{preset}", "kind": "tracks"},
        ),
        trails=report(
            "<results>/{video}/overlay/{preset}/.{key}/trails.mp4",
            caption="../report/overlay.rst",
            category="Overlays",
            labels={"video": "{video}", "preset": "{preset}", "kind": "trails"},
        ),
    group:
        placement.group
    conda:
        "../envs/base.yaml"
    threads: jobs.threads(1)
    resources:
        **resources,
    params:
        **parameters,
    shell:
        "{params.everypoint:q} stage overlay --frames {input.frames:q} --meta {input.meta:q} "
        "--tracks {input.tracks:q} --output {output.overlay:q} --log {log:q} {params.arguments:q}"


rule export:
    """The tracks in the format of another program."""
    input:
        tracks=result("tracks"),
        own=own_files,
    output:
        directory("<results>/{video}/export/{preset}/.{key}/{part}"),
    localrule: True
    conda:
        "../envs/base.yaml"
    params:
        **parameters,
    shell:
        "{params.everypoint:q} stage export --tracks {input.tracks:q} --output {output:q} --log {log:q} "
        "{params.arguments:q}"


rule measure:
    """Distances, speeds and angles along the tracks."""
    input:
        tracks=result("tracks"),
        own=own_files,
    output:
        "<results>/{video}/measure/{preset}/.{key}/measures.csv",
    localrule: True
    conda:
        "../envs/base.yaml"
    params:
        **parameters,
    shell:
        "{params.everypoint:q} stage measure --tracks {input.tracks:q} --output {output:q} --log {log:q} "
        "{params.arguments:q}"


rule evaluate:
    """TAP-Vid's metrics against the ground truth."""
    input:
        tracks=result("tracks"),
        annotations=result("annotations"),
        meta=result("meta"),
        own=own_files,
    output:
        report(
            "<results>/{video}/evaluate/{preset}/.{key}/metrics.json",
            caption="../report/metrics.rst",
            category="Metrics",
            labels={"video": "{video}", "preset": "{preset}"},
        ),
    localrule: True
    conda:
        "../envs/base.yaml"
    params:
        **parameters,
    shell:
        "{params.everypoint:q} stage evaluate --tracks {input.tracks:q} --annotations {input.annotations:q} "
        "--meta {input.meta:q} --output {output:q} --log {log:q} {params.arguments:q}"


rule publish:
    """Link the results of one video and preset to their documented paths, such as tracks/PRESET/tracks.npz."""
    input:
        results=with_signature(jobs.unpublished),
        others=with_signature(jobs.with_published),
    output:
        "<results>/{video}/logs/publish.{preset}.done",
    log:
        "<results>/{video}/logs/publish.{preset}.log",
    localrule: True
    conda:
        "../envs/base.yaml"
    params:
        everypoint=EVERYPOINT,
        store=plan.store.root,
    shell:
        "{params.everypoint:q} stage publish --results {input.results:q} --output {output:q} --log {log:q} "
        "--store={params.store:q} --video={wildcards.video:q}"


# The same for one documented path, which is a target or the input of a user's rule.
use rule publish as publish_file with:
    output:
        "<results>/{video}/{file}",
    log:
        "<results>/{video}/logs/publish/{file}.log",
    wildcard_constraints:
        file=documented_pattern(),


use rule publish as publish_folder with:
    output:
        directory("<results>/{video}/{file}"),
    log:
        "<results>/{video}/logs/publish/{file}.log",
    wildcard_constraints:
        file="export/[^/]+/[a-z-]+|(?:propagate|dense)/[^/.][^/]*",


rule report:
    """One page and one table for all videos, and the tables and figures of an experiment."""
    input:
        [products_of(video, outdated=True) for video in plan.videos.entries],
        jobs.report_trigger,
    output:
        page=report(
            "<results>/report.html", caption="../report/report.rst", category="Report"
        ),
        others=[f"<results>/{name}" for name in plan.report_files[1:]],
    log:
        "<results>/report/report.log",
    benchmark:
        "<results>/report/report.jsonl"
    localrule: True
    conda:
        "../envs/base.yaml"
    params:
        everypoint=EVERYPOINT,
        arguments=jobs.report_arguments,
    shell:
        "{params.everypoint:q} stage report --output {output.page:q} --log {log:q} {params.arguments:q}"


# With keep-going Snakemake does not make the report when a video failed, but people want one of the others.
onerror:
    write_partial_report(plan)
