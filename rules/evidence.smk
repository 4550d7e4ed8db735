# What trackers and models work from: flows, features, depth, the filter, matches and long tracks. Presets with
# equal options share them; everypoint/pipeline/plan/preset_jobs.py tells which job reads which.


use rule torch_stage as flow with:
    """Optical flow between pairs of frames; one shard of them per job.

    Reads frames.
    """
    input:
        unpack(inputs_of("flow", besides=["frames", "meta"])),
        frames="<results>/{video}/frames/frames.npy",
        meta="<results>/{video}/frames/video.json",
    output:
        directory("<results>/{video}/flow/{key}/{shard}"),
    pathvars:
        job="flow.{key}.{shard}",
    threads: 4
    resources:
        **needs.of("flow"),
    params:
        **params_of("flow"),


use rule torch_stage as features_part with:
    """Appearance features of a part of a long video, see jobs.minutes. The rule features joins the parts.

    Reads frames.
    """
    input:
        unpack(inputs_of("features", besides=["frames", "meta"])),
        frames="<results>/{video}/frames/frames.npy",
        meta="<results>/{video}/frames/video.json",
    output:
        features=temp("<results>/{video}/features/{key}/{shard}/features.npy"),
        meta=temp("<results>/{video}/features/{key}/{shard}/features.json"),
    pathvars:
        job="features_part.{key}.{shard}",
    threads: 2
    resources:
        **needs.of("features"),
    params:
        **params_of("features"),


use rule torch_stage as features with:
    """Appearance features of every frame.

    Reads frames; of a long video, also its parts.
    """
    input:
        unpack(inputs_of("features", besides=["frames", "meta"])),
        frames="<results>/{video}/frames/frames.npy",
        meta="<results>/{video}/frames/video.json",
    output:
        features="<results>/{video}/features/{key}/features.npy",
        meta="<results>/{video}/features/{key}/features.json",
    pathvars:
        job="features.{key}",
    threads: 2
    resources:
        **needs.of("features"),
    params:
        **params_of("features"),


use rule torch_stage as depth with:
    """A depth prior of every frame, from a network or from the user's files.

    Reads frames.
    """
    input:
        unpack(inputs_of("depth", besides=["frames", "meta"])),
        frames="<results>/{video}/frames/frames.npy",
        meta="<results>/{video}/frames/video.json",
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
        **params_of("depth"),


use rule torch_stage as sparse with:
    """Matches of one source besides the flows, such as CoTracker or a file of tracks.

    Reads frames; features and depth, if the source uses them.
    """
    input:
        unpack(inputs_of("sparse", besides=["frames", "meta"])),
        frames="<results>/{video}/frames/frames.npy",
        meta="<results>/{video}/frames/video.json",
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
        **params_of("sparse"),


use rule torch_stage as matches with:
    """The table of filtered matches from which the published models learn.

    Reads frames; flow, features, depth and sparse, as the preset chooses.
    """
    input:
        unpack(inputs_of("matches", besides=["frames", "meta"])),
        frames="<results>/{video}/frames/frames.npy",
        meta="<results>/{video}/frames/video.json",
    output:
        matches="<results>/{video}/matches/{key}/matches.npz",
        statistics="<results>/{video}/matches/{key}/filter.json",
    pathvars:
        job="matches.{key}",
    threads: 2
    resources:
        **needs.of("matches"),
    params:
        **params_of("matches"),


use rule torch_stage as source_tracks with:
    """Whole tracks of one source besides the flows, such as CoTracker or a file, for long tracks.

    Reads frames.
    """
    input:
        unpack(inputs_of("source_tracks", besides=["frames", "meta"])),
        frames="<results>/{video}/frames/frames.npy",
        meta="<results>/{video}/frames/video.json",
    output:
        "<results>/{video}/source_tracks/{key}/tracks.npz",
    pathvars:
        job="source_tracks.{key}",
    conda:
        placement.environment("source_tracks")
    threads: 2
    resources:
        **needs.of("source_tracks"),
    params:
        **params_of("source_tracks"),


use rule torch_stage as filter with:
    """Which flows and tracks pass the checks of cycle consistency and appearance, before long tracks.

    Reads the description of the frames; flow, source_tracks and features, as the preset chooses.
    """
    input:
        unpack(inputs_of("filter", besides=["meta"])),
        meta="<results>/{video}/frames/video.json",
    output:
        masks="<results>/{video}/filter/{key}/masks.npz",
        statistics="<results>/{video}/filter/{key}/filter.json",
    pathvars:
        job="filter.{key}",
    threads: 2
    resources:
        **needs.of("filter"),
    params:
        **params_of("filter"),


use rule torch_stage as networks with:
    """The part of the long tracks that keeps a GPU busy. Where no GPU pays, the rule long_tracks does it.

    Reads frames.
    """
    input:
        unpack(inputs_of("networks", besides=["frames", "meta"])),
        frames="<results>/{video}/frames/frames.npy",
        meta="<results>/{video}/frames/video.json",
    output:
        temp(directory("<results>/{video}/networks/{key}")),
    pathvars:
        job="networks.{key}",
    threads: 4
    resources:
        **needs.of("networks"),
    params:
        **params_of("networks"),


use rule torch_stage as long_tracks with:
    """Thousands of long tracks, from which the fast models learn.

    Reads frames; flow, source_tracks, filter and features, if they are stored; networks, if that is a job of its own.
    """
    input:
        unpack(inputs_of("long_tracks", besides=["frames", "meta"])),
        unpack(needs.networks),
        frames="<results>/{video}/frames/frames.npy",
        meta="<results>/{video}/frames/video.json",
    output:
        "<results>/{video}/long_tracks/{key}/long_tracks.npz",
    pathvars:
        job="long_tracks.{key}",
    group:
        placement.group("long_tracks")
    threads: 4
    resources:
        **needs.of("long_tracks"),
    params:
        **params_of("long_tracks"),
