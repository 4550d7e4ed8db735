# From correspondences to tracks, one preset at a time.


rule optimize:
    """Fit the motion model of one video."""
    input:
        frames=result("frames"),
        long_tracks=result("long_tracks"),
        matches=result("matches"),
        depth=result("depth"),
        features=result("features"),
        objects=result("objects"),
        start=result("start"),
        own=own_files,
    output:
        model="<results>/{video}/optimize/{preset}/.{key}/model.pt",
        training="<results>/{video}/optimize/{preset}/.{key}/train.jsonl",
    conda:
        placement.environment("optimize")
    threads: jobs.threads(1)
    resources:
        **resources,
    params:
        **parameters,
    shell:
        "{params.everypoint:q} stage optimize --frames {input.frames:q} --long-tracks {input.long_tracks:q} "
        "--matches {input.matches:q} --depth {input.depth:q} --features {input.features:q} "
        "--objects {input.objects:q} --start {input.start:q} --output {output.model:q} --log {log:q} "
        "{params.arguments:q}"


rule window:
    """Fit the motion model of one temporal window of a long video, or of several short shots."""
    input:
        frames=result("frames"),
        meta=result("meta"),
        objects=result("objects"),
        start=result("start"),
        own=own_files,
    output:
        temp(directory("<results>/{video}/window/{preset}/.{key}/{part}")),
    conda:
        placement.environment("window")
    threads: jobs.threads(1)
    resources:
        **resources,
    params:
        **parameters,
    shell:
        "{params.everypoint:q} stage window --frames {input.frames:q} --meta {input.meta:q} "
        "--objects {input.objects:q} --start {input.start:q} --output {output:q} --log {log:q} "
        "{params.arguments:q}"


rule join:
    """Join the models of all temporal windows."""
    input:
        windows=result("windows"),
        meta=result("meta"),
        own=own_files,
    output:
        model="<results>/{video}/optimize/{preset}/.{key}-join/model.pt",
        training="<results>/{video}/optimize/{preset}/.{key}-join/train.jsonl",
    conda:
        "../envs/torch.yaml"
    resources:
        **resources,
    params:
        **parameters,
    shell:
        "{params.everypoint:q} stage join --windows {input.windows:q} --meta {input.meta:q} "
        "--output {output.model:q} --log {log:q} {params.arguments:q}"


rule appearance:
    """Fit a network to the labels of one video, and find their points in every frame."""
    input:
        frames=result("frames"),
        meta=result("meta"),
        queries=result("queries"),
        own=own_files,
    output:
        "<results>/{video}/appearance/{preset}/.{key}/peaks.npz",
    conda:
        "../envs/torch.yaml"
    threads: jobs.threads(1)
    resources:
        **resources,
    params:
        **parameters,
    shell:
        "{params.everypoint:q} stage appearance --frames {input.frames:q} --meta {input.meta:q} "
        "--queries {input.queries:q} --output {output:q} --log {log:q} {params.arguments:q}"


rule tracks:
    """Follow the queries through all frames with one preset."""
    input:
        frames=result("frames"),
        meta=result("meta"),
        queries=result("queries"),
        model=result("model"),
        flow=result("flow"),
        features=result("features"),
        objects=result("objects"),
        geometry=result("geometry"),
        appearance=result("appearance"),
        own=own_files,
    output:
        tracks=report(
            "<results>/{video}/tracks/{preset}/.{key}/tracks.npz",
            caption="../report/tracks.rst",
            category="Tracks",
            labels={"video": "{video}", "preset": "{preset}"},
        ),
        table="<results>/{video}/tracks/{preset}/.{key}/tracks.csv",
    group:
        placement.group
    conda:
        placement.environment("tracks")
    threads: jobs.threads(4)
    resources:
        **resources,
    params:
        **parameters,
    shell:
        "{params.everypoint:q} stage tracks --frames {input.frames:q} --meta {input.meta:q} "
        "--queries {input.queries:q} --model {input.model:q} --flow {input.flow:q} --features {input.features:q} "
        "--objects {input.objects:q} --geometry {input.geometry:q} --appearance {input.appearance:q} "
        "--output {output.tracks:q} --log {log:q} {params.arguments:q}"


rule dense:
    """Follow every pixel of some frames through all frames with one preset."""
    input:
        frames=result("frames"),
        meta=result("meta"),
        model=result("model"),
        flow=result("flow"),
        features=result("features"),
        own=own_files,
    output:
        directory("<results>/{video}/dense/.{key}/{preset}"),
    conda:
        placement.environment("tracks")
    threads: jobs.threads(4)
    resources:
        **resources,
    params:
        **parameters,
    shell:
        "{params.everypoint:q} stage dense --frames {input.frames:q} --meta {input.meta:q} "
        "--model {input.model:q} --flow {input.flow:q} --features {input.features:q} "
        "--output {output:q} --log {log:q} {params.arguments:q}"


rule surfaces:
    """A model's pseudo-depth and canonical space in a few frames, for the figures of an experiment."""
    input:
        model=result("model"),
        own=own_files,
    output:
        "<results>/{video}/surfaces/{preset}/.{key}/surfaces.npz",
    conda:
        "../envs/torch.yaml"
    resources:
        **resources,
    params:
        **parameters,
    shell:
        "{params.everypoint:q} stage surfaces --model {input.model:q} --output {output:q} --log {log:q} "
        "{params.arguments:q}"


rule pseudo_depth:
    """Small pictures of a model's depth, for the report."""
    input:
        model=result("model"),
        own=own_files,
    output:
        "<results>/{video}/pseudo_depth/{preset}/.{key}/pseudo_depth.npy",
    group:
        placement.group
    conda:
        "../envs/torch.yaml"
    resources:
        **resources,
    params:
        **parameters,
    shell:
        "{params.everypoint:q} stage pseudo_depth --model {input.model:q} --output {output:q} --log {log:q} "
        "{params.arguments:q}"


rule propagate:
    """Carry the mask or paint beside a video through all its frames."""
    input:
        frames=result("frames"),
        meta=result("meta"),
        model=result("model"),
        flow=result("flow"),
        features=result("features"),
        objects=result("objects"),
        own=own_files,
    output:
        directory("<results>/{video}/propagate/.{key}/{preset}"),
    conda:
        "../envs/torch.yaml"
    threads: jobs.threads(2)
    resources:
        **resources,
    params:
        **parameters,
    shell:
        "{params.everypoint:q} stage propagate --frames {input.frames:q} --meta {input.meta:q} "
        "--model {input.model:q} --flow {input.flow:q} --features {input.features:q} --objects {input.objects:q} "
        "--output {output:q} --log {log:q} {params.arguments:q}"
