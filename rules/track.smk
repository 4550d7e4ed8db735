# From correspondences to tracks, one preset at a time.


use rule torch_stage as window with:
    """Fit the motion model of one temporal window of a long video, or of several short shots."""
    input:
        unpack(lambda wildcards: plan.windows(wildcards.video)),
        unpack(plan.fitted_objects),
        unpack(plan.start_model),
    output:
        temp(directory("<results>/{video}/window/{preset}/{shard}")),
    pathvars:
        job="window.{preset}.{shard}",
    conda:
        placement.environment("window")
    threads: 1
    resources:
        **needs.of("window"),
    params:
        entry=plan.entry,
        job=plan.window_job,
        options=plan.of("optimize").options,
        seed=plan.run_seed,
        version=VERSIONS["window"],


use rule torch_stage as optimize with:
    """Fit the motion model of one video, or join those of its temporal windows."""
    input:
        unpack(plan.of("optimize").inputs),
    output:
        model="<results>/{video}/optimize/{preset}/model.pt",
        training="<results>/{video}/optimize/{preset}/train.jsonl",
    pathvars:
        job="optimize.{preset}",
    conda:
        placement.environment("optimize")
    threads: 1
    resources:
        **needs.of("optimize"),
    params:
        annotated=plan.entry,
        job=lambda wildcards: plan.job("optimize", wildcards),
        options=plan.of("optimize").options,
        seed=plan.run_seed,
        version=VERSIONS["optimize"],


use rule torch_stage as tracks with:
    """Follow the queries through all frames with one preset."""
    input:
        unpack(plan.of("tracks").inputs),
        unpack(lambda wildcards: plan.objects(wildcards.video)),
        unpack(lambda wildcards: plan.geometry(wildcards.video)),
        queries="<results>/{video}/queries/queries.npz",
    output:
        tracks=report(
            "<results>/{video}/tracks/{preset}/tracks.npz",
            caption="../report/tracks.rst",
            category="Tracks",
            labels={"video": "{video}", "preset": "{preset}"},
        ),
        table="<results>/{video}/tracks/{preset}/tracks.csv",
    pathvars:
        job="tracks.{preset}",
    group:
        placement.group("tracks")
    conda:
        placement.environment("tracks")
    threads: 4
    resources:
        **needs.of("tracks"),
    params:
        entry=plan.entry,
        original=plan.original,
        options=plan.of("tracks").options,
        seed=plan.run_seed,
        version=VERSIONS["tracks"],


use rule torch_stage as pseudo_depth with:
    """Small pictures of a model's depth, for the report."""
    input:
        model="<results>/{video}/optimize/{preset}/model.pt",
    output:
        "<results>/{video}/pseudo_depth/{preset}/pseudo_depth.npy",
    pathvars:
        job="pseudo_depth.{preset}",
    group:
        placement.group("pseudo_depth")
    threads: 1
    resources:
        **needs.of("pseudo_depth"),
    params:
        version=VERSIONS["pseudo_depth"],


use rule torch_stage as propagate with:
    """Carry the mask or paint beside a video through all its frames."""
    input:
        unpack(plan.of("tracks").inputs),
        unpack(lambda wildcards: plan.objects(wildcards.video)),
    output:
        directory("<results>/{video}/propagate/{preset}"),
    pathvars:
        job="propagate.{preset}",
    threads: 2
    resources:
        **needs.of("propagate"),
    params:
        entry=plan.entry,
        original=plan.original,
        options=plan.of("tracks").options,
        shot=plan.shot,
        beside=plan.propagate_content,
        paint=plan.paint_options(),
        version=VERSIONS["propagate"],
