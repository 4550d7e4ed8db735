# From correspondences to tracks, one preset at a time.


use rule torch_stage as window with:
    """Fit the motion model of one temporal window of a long video, or of several short shots.

    Reads frames; objects, if some are marked; optimize of another preset, with start_from.
    """
    input:
        unpack(inputs_of("window", besides=["meta"])),
        meta="<results>/{video}/frames/video.json",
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
        **params_of("window"),


use rule torch_stage as optimize with:
    """Fit the motion model of one video, or join those of its temporal windows.

    Reads frames, and long_tracks or matches; depth, features and objects, if it uses them; optimize of another preset,
    with start_from. Of a long video, only each window.
    """
    input:
        unpack(inputs_of("optimize", besides=["meta"])),
        meta="<results>/{video}/frames/video.json",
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
        **params_of("optimize"),


use rule torch_stage as appearance with:
    """Fit a network to the labels of one video, and find their points in every frame.

    Reads frames and queries.
    """
    input:
        unpack(inputs_of("appearance", besides=["meta", "queries"])),
        meta="<results>/{video}/frames/video.json",
        queries="<results>/{video}/queries/queries.npz",
    output:
        "<results>/{video}/appearance/{preset}/peaks.npz",
    pathvars:
        job="appearance.{preset}",
    threads: 1
    resources:
        **needs.of("appearance"),
    params:
        **params_of("appearance"),


use rule torch_stage as tracks with:
    """Follow the queries through all frames with one preset.

    Reads frames and queries; optimize, flow and features, as the preset chooses; objects, geometry and appearance, if
    made.
    """
    input:
        unpack(inputs_of("tracks", besides=["meta", "queries"])),
        meta="<results>/{video}/frames/video.json",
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
        **params_of("tracks"),


use rule torch_stage as pseudo_depth with:
    """Small pictures of a model's depth, for the report.

    Reads optimize.
    """
    input:
        unpack(inputs_of("pseudo_depth", besides=["model"])),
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
        **params_of("pseudo_depth"),


use rule torch_stage as propagate with:
    """Carry the mask or paint beside a video through all its frames.

    Reads frames; optimize, flow and features, as the preset chooses; objects, if some are marked.
    """
    input:
        unpack(inputs_of("propagate", besides=["meta"])),
        meta="<results>/{video}/frames/video.json",
    output:
        directory("<results>/{video}/propagate/{preset}"),
    pathvars:
        job="propagate.{preset}",
    threads: 2
    resources:
        **needs.of("propagate"),
    params:
        **params_of("propagate"),
