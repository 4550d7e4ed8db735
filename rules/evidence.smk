# What trackers and models work from: flows, features, depth, the filter, matches and long tracks. Presets with
# equal options share them.


rule flow:
    """Optical flow between pairs of frames; one part of them per job."""
    input:
        frames=result("frames"),
        own=own_files,
    output:
        directory("<results>/{video}/flow/{method}-{key}/{part}"),
    conda:
        "../envs/torch.yaml"
    threads: jobs.threads(4)
    resources:
        **resources,
    params:
        **parameters,
    shell:
        "{params.everypoint:q} stage flow --frames {input.frames:q} --output {output:q} --log {log:q} "
        "{params.arguments:q}"


rule features_part:
    """Appearance features of a part of a long video, see jobs.minutes."""
    input:
        frames=result("frames"),
        own=own_files,
    output:
        features=temp("<results>/{video}/features/{method}-{key}/{part}/features.npy"),
        meta=temp("<results>/{video}/features/{method}-{key}/{part}/features.json"),
    conda:
        "../envs/torch.yaml"
    threads: jobs.threads(2)
    resources:
        **resources,
    params:
        **parameters,
    shell:
        "{params.everypoint:q} stage features --frames {input.frames:q} --output {output.features:q} "
        "--log {log:q} {params.arguments:q}"


rule features:
    """Appearance features of every frame, computed or joined from their parts."""
    input:
        frames=result("frames"),
        parts=result("parts"),
        descriptions=result("descriptions"),
        own=own_files,
    output:
        features="<results>/{video}/features/{method}-{key}/features.npy",
        meta="<results>/{video}/features/{method}-{key}/features.json",
    conda:
        "../envs/torch.yaml"
    threads: jobs.threads(2)
    resources:
        **resources,
    params:
        **parameters,
    shell:
        "{params.everypoint:q} stage features --frames {input.frames:q} --parts {input.parts:q} "
        "--output {output.features:q} --log {log:q} {params.arguments:q}"


rule depth:
    """A depth prior of every frame, from a network or from the user's files."""
    input:
        frames=result("frames"),
        own=own_files,
    output:
        depth="<results>/{video}/depth/{method}-{key}/depth.npy",
        mask="<results>/{video}/depth/{method}-{key}/depth.mask.npy",
        meta="<results>/{video}/depth/{method}-{key}/depth.json",
    conda:
        "../envs/torch.yaml"
    threads: jobs.threads(2)
    resources:
        **resources,
    params:
        **parameters,
    shell:
        "{params.everypoint:q} stage depth --frames {input.frames:q} --output {output.depth:q} --log {log:q} "
        "{params.arguments:q}"


rule sparse:
    """Matches of one source besides the flows, such as CoTracker or a file of tracks."""
    input:
        frames=result("frames"),
        features=result("features"),
        depth=result("depth"),
        own=own_files,
    output:
        matches="<results>/{video}/sparse/{method}-{key}/matches.npz",
        statistics="<results>/{video}/sparse/{method}-{key}/sparse.json",
    conda:
        placement.environment("sparse")
    threads: jobs.threads(2)
    resources:
        **resources,
    params:
        **parameters,
    shell:
        "{params.everypoint:q} stage sparse --frames {input.frames:q} --features {input.features:q} "
        "--depth {input.depth:q} --output {output.matches:q} --log {log:q} {params.arguments:q}"


rule matches:
    """The table of filtered matches from which the published models learn."""
    input:
        frames=result("frames"),
        flow=result("flow"),
        features=result("features"),
        depth=result("depth"),
        sparse=result("sparse"),
        objects=result("objects"),
        own=own_files,
    output:
        matches="<results>/{video}/matches/{method}-{key}/matches.npz",
        statistics="<results>/{video}/matches/{method}-{key}/filter.json",
    conda:
        "../envs/torch.yaml"
    threads: jobs.threads(2)
    resources:
        **resources,
    params:
        **parameters,
    shell:
        "{params.everypoint:q} stage matches --frames {input.frames:q} --flow {input.flow:q} "
        "--features {input.features:q} --depth {input.depth:q} --sparse {input.sparse:q} "
        "--objects {input.objects:q} --output {output.matches:q} --log {log:q} {params.arguments:q}"


rule source_tracks:
    """Whole tracks of one source besides the flows, such as CoTracker or a file, for long tracks."""
    input:
        frames=result("frames"),
        own=own_files,
    output:
        "<results>/{video}/source_tracks/{method}-{key}/tracks.npz",
    conda:
        placement.environment("source_tracks")
    threads: jobs.threads(2)
    resources:
        **resources,
    params:
        **parameters,
    shell:
        "{params.everypoint:q} stage source_tracks --frames {input.frames:q} --output {output:q} --log {log:q} "
        "{params.arguments:q}"


rule filter:
    """Which flows and tracks pass the checks of cycle consistency and appearance, before long tracks."""
    input:
        meta=result("meta"),
        flow=result("flow"),
        source_tracks=result("source_tracks"),
        features=result("features"),
        own=own_files,
    output:
        masks="<results>/{video}/filter/{method}-{key}/masks.npz",
        statistics="<results>/{video}/filter/{method}-{key}/filter.json",
    conda:
        "../envs/torch.yaml"
    threads: jobs.threads(2)
    resources:
        **resources,
    params:
        **parameters,
    shell:
        "{params.everypoint:q} stage filter --meta {input.meta:q} --flow {input.flow:q} "
        "--source-tracks {input.source_tracks:q} --features {input.features:q} --output {output.masks:q} "
        "--log {log:q} {params.arguments:q}"


rule networks:
    """The part of the long tracks that keeps a GPU busy. Where no GPU pays, the rule long_tracks does it."""
    input:
        frames=result("frames"),
        own=own_files,
    output:
        temp(directory("<results>/{video}/networks/{method}-{key}")),
    conda:
        "../envs/torch.yaml"
    threads: jobs.threads(4)
    resources:
        **resources,
    params:
        **parameters,
    shell:
        "{params.everypoint:q} stage networks --frames {input.frames:q} --output {output:q} --log {log:q} "
        "{params.arguments:q}"


rule long_tracks:
    """Thousands of long tracks, from which the fast models learn."""
    input:
        frames=result("frames"),
        flow=result("flow"),
        source_tracks=result("source_tracks"),
        masks=result("masks"),
        features=result("features"),
        networks=result("networks"),
        own=own_files,
    output:
        "<results>/{video}/long_tracks/{method}-{key}/long_tracks.npz",
    group:
        placement.group
    conda:
        "../envs/torch.yaml"
    threads: jobs.threads(4)
    resources:
        **resources,
    params:
        **parameters,
    shell:
        "{params.everypoint:q} stage long_tracks --frames {input.frames:q} --flow {input.flow:q} "
        "--source-tracks {input.source_tracks:q} --masks {input.masks:q} --features {input.features:q} "
        "--networks {input.networks:q} --output {output:q} --log {log:q} {params.arguments:q}"
