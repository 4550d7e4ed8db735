# What trackers and models work from: flows, features, depth, matches and long tracks. Presets with equal
# options share them; everypoint/plan/preset_jobs.py tells which job reads which.


use rule torch_stage as flow with:
    """Optical flow between pairs of frames; one shard of them per job."""
    input:
        **plan.frames("{video}"),
    output:
        directory("<results>/{video}/flow/{key}/{shard}"),
    pathvars:
        job="flow.{key}.{shard}",
    threads: 4
    resources:
        **needs.of("flow"),
    params:
        options=plan.of("flow").options,
        version=VERSIONS["flow"],


use rule torch_stage as features_part with:
    """Appearance features of a part of a long video, see jobs.minutes. The rule features joins the parts."""
    input:
        **plan.frames("{video}"),
    output:
        features=temp("<results>/{video}/features/{key}/{shard}/features.npy"),
        meta=temp("<results>/{video}/features/{key}/{shard}/features.json"),
    pathvars:
        job="features_part.{key}.{shard}",
    threads: 2
    resources:
        **needs.of("features"),
    params:
        options=plan.of("features").options,
        version=VERSIONS["features"],


use rule torch_stage as features with:
    """Appearance features of every frame."""
    input:
        unpack(plan.of("features").inputs),
        **plan.frames("{video}"),
    output:
        features="<results>/{video}/features/{key}/features.npy",
        meta="<results>/{video}/features/{key}/features.json",
    pathvars:
        job="features.{key}",
    threads: 2
    resources:
        **needs.of("features"),
    params:
        options=plan.of("features").options,
        version=VERSIONS["features"],


use rule torch_stage as depth with:
    """A depth prior of every frame, from a network or from the user's files."""
    input:
        **plan.frames("{video}"),
    output:
        depth="<results>/{video}/depth/{key}/depth.npy",
        mask="<results>/{video}/depth/{key}/depth.mask.npy",
        meta="<results>/{video}/depth/{key}/depth.json",
    pathvars:
        job="depth.{key}",
    threads: 2
    resources:
        **needs.of("depth"),
    params:
        options=plan.of("depth").options,
        folder=plan.of("depth").file,
        entry=plan.entry,
        content=plan.of("depth").content,
        version=VERSIONS["depth"],


use rule torch_stage as sparse with:
    """Matches of one source besides the flows, such as CoTracker or a file of tracks."""
    input:
        unpack(plan.of("sparse").inputs),
        **plan.frames("{video}"),
    output:
        matches="<results>/{video}/sparse/{key}/matches.npz",
        statistics="<results>/{video}/sparse/{key}/sparse.json",
    pathvars:
        job="sparse.{key}",
    conda:
        placement.environment("sparse")
    threads: 2
    resources:
        **needs.of("sparse"),
    params:
        options=plan.of("sparse").options,
        file=plan.of("sparse").file,
        content=plan.of("sparse").content,
        seed=plan.video_seed,
        version=VERSIONS["sparse"],


use rule torch_stage as matches with:
    """The table of filtered matches from which the published models learn."""
    input:
        unpack(plan.of("matches").inputs),
        **plan.frames("{video}"),
    output:
        matches="<results>/{video}/matches/{key}/matches.npz",
        statistics="<results>/{video}/matches/{key}/filter.json",
    pathvars:
        job="matches.{key}",
    threads: 2
    resources:
        **needs.of("matches"),
    params:
        options=plan.of("matches").options,
        seed=plan.video_seed,
        version=VERSIONS["matches"],


use rule torch_stage as networks with:
    """The part of the long tracks that keeps a GPU busy. Where no GPU pays, the rule long_tracks does it."""
    input:
        **plan.frames("{video}"),
    output:
        temp(directory("<results>/{video}/networks/{key}")),
    pathvars:
        job="networks.{key}",
    conda:
        placement.environment("networks")
    threads: 4
    resources:
        **needs.of("networks"),
    params:
        job=lambda wildcards: plan.job("long_tracks", wildcards),
        options=plan.of("long_tracks").options,
        file=plan.of("long_tracks").file,
        content=plan.of("long_tracks").content,
        seed=plan.video_seed,
        version=VERSIONS["networks"],


use rule torch_stage as long_tracks with:
    """Thousands of long tracks, from which the fast models learn."""
    input:
        unpack(plan.of("long_tracks").inputs),
        unpack(needs.networks),
        **plan.frames("{video}"),
    output:
        "<results>/{video}/long_tracks/{key}/long_tracks.npz",
    pathvars:
        job="long_tracks.{key}",
    group:
        placement.group("long_tracks")
    conda:
        placement.environment("long_tracks")
    threads: 4
    resources:
        **needs.of("long_tracks"),
    params:
        job=lambda wildcards: plan.job("long_tracks", wildcards),
        options=plan.of("long_tracks").options,
        file=plan.of("long_tracks").file,
        content=plan.of("long_tracks").content,
        refusal=plan.refusal,
        seed=plan.video_seed,
        version=VERSIONS["long_tracks"],
