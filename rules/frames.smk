# From sources to frames and queries. The user's own files are no inputs, but part of the key of a result: their
# times do not matter, and Snakemake would read < and { in their names as something else.


checkpoint shots:
    """Where a video is cut; only for on_cut: split. Each shot is a video of its own from here on."""
    input:
        unpack(inputs_of("shots")),
    output:
        "<results>/{video}/shots/shots.json",
    log:
        "<results>/{video}/logs/shots.log",
    benchmark:
        "<results>/{video}/logs/shots.jsonl"
    conda:
        "../envs/base.yaml"
    resources:
        **needs.of("shots"),
    params:
        **params_of("shots"),
    script:
        "../scripts/stage.py"


use rule stage as frames with:
    """Decode a video into its working frames.

    Reads shots, if the video is split.
    """
    input:
        unpack(inputs_of("frames")),
    output:
        frames="<results>/{video}/frames/frames.npy",
        meta="<results>/{video}/frames/video.json",
    pathvars:
        job="frames",
    group:
        placement.group("frames")
    resources:
        **needs.of("frames"),
    params:
        **params_of("frames"),


# A long video is read in windows, so its two files have a rule each, and frames.npy is made only if a stage needs it.
use rule frames as scan with:
    """Describe a long video without storing its frames."""
    input:
        unpack(inputs_of("scan")),
    output:
        meta="<results>/{video}/frames/video.json",
    wildcard_constraints:
        video=plan.videos.streamed_pattern,
    params:
        **params_of("scan"),


use rule frames as extract with:
    """Store the frames of a long video, if some stage needs all of them."""
    input:
        unpack(inputs_of("extract")),
    output:
        frames="<results>/{video}/frames/frames.npy",
    pathvars:
        job="extract",
    wildcard_constraints:
        video=plan.videos.streamed_pattern,
    params:
        **params_of("extract"),


ruleorder: scan > extract > frames


use rule torch_stage as objects with:
    """Segment the objects that are marked beside a video.

    Reads frames.
    """
    input:
        unpack(inputs_of("objects", besides=["meta"])),
        meta="<results>/{video}/frames/video.json",
    output:
        "<results>/{video}/objects/objects.json",
    pathvars:
        job="objects",
    threads: 4
    resources:
        **needs.of("objects"),
    params:
        **params_of("objects"),


use rule torch_stage as geometry with:
    """Solve the cameras and the depth of every shot.

    Reads frames; objects, if some are marked.
    """
    input:
        unpack(inputs_of("geometry", besides=["meta"])),
        meta="<results>/{video}/frames/video.json",
    output:
        cameras="<results>/{video}/geometry/geometry.npz",
        depth="<results>/{video}/geometry/depth.npy",
        moving="<results>/{video}/geometry/moving.npy",
    pathvars:
        job="geometry",
    threads: 2
    resources:
        **needs.of("geometry"),
    params:
        **params_of("geometry"),


use rule stage as queries with:
    """The points to track: a grid, the user's points, or those of the ground truth.

    Reads frames; objects, if the grid lies on them.
    """
    input:
        unpack(inputs_of("queries")),
    output:
        queries="<results>/{video}/queries/queries.npz",
        annotations="<results>/{video}/queries/annotations.npz",
        query_frames="<results>/{video}/queries/query_frames.json",
    pathvars:
        job="queries",
    localrule: True
    params:
        **params_of("queries"),
