# From sources to frames and queries.


checkpoint shots:
    """Where a video is cut; only for on_cut: split. Each shot is a video of its own from here on."""
    input:
        own=own_files,
    output:
        "<results>/{video}/shots/.{key}/shots.json",
    conda:
        "../envs/base.yaml"
    resources:
        **resources,
    params:
        **parameters,
    shell:
        "{params.everypoint:q} stage shots --output {output:q} --log {log:q} {params.arguments:q}"


rule frames:
    """Decode a video into its working frames."""
    input:
        shots=result("shots"),
        own=own_files,
    output:
        frames="<results>/{video}/frames/.{key}/frames.npy",
        meta="<results>/{video}/frames/.{key}/video.json",
    group:
        placement.group
    conda:
        "../envs/base.yaml"
    resources:
        **resources,
    params:
        **parameters,
    shell:
        "{params.everypoint:q} stage frames --shots {input.shots:q} --output {output.frames:q} --log {log:q} "
        "{params.arguments:q}"


rule scan:
    """Describe a long video. Its frames are stored only if a stage needs all of them."""
    input:
        shots=result("shots"),
        own=own_files,
    output:
        "<results>/{video}/frames/.{key}-scan/video.json",
    conda:
        "../envs/base.yaml"
    resources:
        **resources,
    params:
        **parameters,
    shell:
        "{params.everypoint:q} stage scan --shots {input.shots:q} --output {output:q} --log {log:q} "
        "{params.arguments:q}"


rule objects:
    """Segment the objects that are marked beside a video."""
    input:
        frames=result("frames"),
        meta=result("meta"),
        own=own_files,
    output:
        "<results>/{video}/objects/.{key}/objects.json",
    conda:
        "../envs/torch.yaml"
    threads: jobs.threads(4)
    resources:
        **resources,
    params:
        **parameters,
    shell:
        "{params.everypoint:q} stage objects --frames {input.frames:q} --meta {input.meta:q} --output {output:q} "
        "--log {log:q} {params.arguments:q}"


rule geometry:
    """Solve the cameras and the depth of every shot."""
    input:
        frames=result("frames"),
        meta=result("meta"),
        objects=result("objects"),
        own=own_files,
    output:
        cameras="<results>/{video}/geometry/.{key}/geometry.npz",
        depth="<results>/{video}/geometry/.{key}/depth.npy",
        moving="<results>/{video}/geometry/.{key}/moving.npy",
    conda:
        "../envs/torch.yaml"
    threads: jobs.threads(2)
    resources:
        **resources,
    params:
        **parameters,
    shell:
        "{params.everypoint:q} stage geometry --frames {input.frames:q} --meta {input.meta:q} "
        "--objects {input.objects:q} --output {output.cameras:q} --log {log:q} {params.arguments:q}"


rule queries:
    """The points to track: a grid, the user's points, or those of the ground truth."""
    input:
        frames=result("frames"),
        meta=result("meta"),
        objects=result("objects"),
        own=own_files,
    output:
        queries="<results>/{video}/queries/.{key}/queries.npz",
        annotations="<results>/{video}/queries/.{key}/annotations.npz",
        query_frames="<results>/{video}/queries/.{key}/query_frames.json",
    localrule: True
    conda:
        "../envs/base.yaml"
    params:
        **parameters,
    shell:
        "{params.everypoint:q} stage queries --frames {input.frames:q} --meta {input.meta:q} "
        "--objects {input.objects:q} --output {output.queries:q} --log {log:q} {params.arguments:q}"
