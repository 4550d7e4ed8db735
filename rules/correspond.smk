# Correspondences: stages that presets with equal options share.


use rule torch_stage as flow with:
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
        options=plan.method_options("flow"),
        version=VERSIONS["flow"],


use rule torch_stage as features_part with:
    # Only of long videos, see jobs.minutes: their parts are joined by the rule features.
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
        options=plan.method_options("features"),
        version=VERSIONS["features"],


use rule torch_stage as features with:
    input:
        unpack(plan.features_inputs),
    output:
        features="<results>/{video}/features/{key}/features.npy",
        meta="<results>/{video}/features/{key}/features.json",
    pathvars:
        job="features.{key}",
    threads: 2
    resources:
        **needs.of("features"),
    params:
        options=plan.method_options("features"),
        version=VERSIONS["features"],


use rule torch_stage as depth with:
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
        options=plan.method_options("depth"),
        folder=plan.depth_folder,
        content=plan.depth_content,
        version=VERSIONS["depth"],


use rule torch_stage as sparse with:
    input:
        unpack(plan.sparse_inputs),
    output:
        matches="<results>/{video}/sparse/{key}/matches.npz",
        statistics="<results>/{video}/sparse/{key}/sparse.json",
    pathvars:
        job="sparse.{key}",
    threads: 2
    resources:
        **needs.of("sparse"),
    params:
        options=plan.sparse_options,
        file=plan.track_file,
        content=plan.track_content,
        seed=plan.config.seed,
        version=VERSIONS["sparse"],


use rule torch_stage as matches with:
    input:
        unpack(plan.matches_inputs),
    output:
        matches="<results>/{video}/matches/{key}/matches.npz",
        statistics="<results>/{video}/matches/{key}/filter.json",
    pathvars:
        job="matches.{key}",
    threads: 2
    resources:
        **needs.of("matches"),
    params:
        options=plan.matches_options,
        seed=plan.config.seed,
        version=VERSIONS["matches"],


use rule torch_stage as long_tracks with:
    input:
        unpack(plan.long_tracks_inputs),
    output:
        "<results>/{video}/long_tracks/{key}/long_tracks.npz",
    pathvars:
        job="long_tracks.{key}",
    threads: 4
    resources:
        **needs.of("long_tracks"),
    params:
        options=plan.long_tracks_options,
        file=plan.track_file,
        content=plan.track_content,
        refusal=plan.refusal,
        seed=plan.config.seed,
        version=VERSIONS["long_tracks"],
