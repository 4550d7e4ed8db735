"""``everypoint propagate``: carry a mask or paint through a video."""

from __future__ import annotations

import argparse
from pathlib import Path
from typing import Any

from everypoint.errors import InputError


def register(subparsers: argparse._SubParsersAction[Any]) -> None:
    """Add the command ``propagate``."""
    parser = subparsers.add_parser(
        "propagate",
        help="carry a mask or paint through a video",
        description="Carry a mask, or paint on a transparent layer, from one frame to all. See docs/propagate.md.",
    )
    add = parser.add_argument
    add("video", type=Path, metavar="VIDEO", help="a video file or a folder of images")
    add("images", type=Path, nargs="+", metavar="IMAGE", help="or one folder of images named like 00012.png")
    add("--frame", type=int, nargs="+", metavar="N", help="of each image, counted from 0 (default: the first in use)")
    add("--mask", action="store_true", help="take an image with transparency as a mask")
    add("--out", type=Path, metavar="FOLDER", help="for the images and the video (default NAME-propagated)")
    add("--method", default="motion-model", metavar="NAME", help="quick or a preset with a model (default %(default)s)")
    add("--model", type=Path, metavar="FILE", help="read the motion model from this file, or write it there if new")
    add("--start", type=int, metavar="N", help="first frame of the video to use")
    add("--max-frames", type=int, metavar="N", help="how many frames to use")
    parser.set_defaults(run=run)


def run(arguments: argparse.Namespace) -> int:
    """Check the images before any long work, then propagate them."""
    import everypoint
    from everypoint.config.presets import load_preset
    from everypoint.exports.formats import check_replaceable
    from everypoint.propagate.annotations import frame_in_use, numbered, read_annotations

    video, images, frames, path = arguments.video, arguments.images, arguments.frame, arguments.model
    if len(set(frames or [0])) != len(images):
        raise InputError(f"{len(images)} images need as many different frames", cure="list them after --frame")
    used: dict[str, Any] = {key: vars(arguments)[key] for key in ("start", "max_frames") if vars(arguments)[key]}
    stored = path if path and path.exists() else None
    if not stored and not load_preset(arguments.method, source="--method").propagates:
        raise InputError(f"the preset {arguments.method} cannot propagate", cure="use motion-model or quick")
    clip: Any = everypoint.open_clip(video, "draft", checkpoint=stored, **used)
    meta, out = clip.meta, arguments.out or Path(f"{clip.meta.name}-propagated")
    given = dict(zip((frame_in_use(t, meta) for t in frames), images, strict=True)) if frames else None
    given = given or numbered(images[0], meta)
    kind = "paint" if read_annotations(given, meta, mask=arguments.mask).paint else "masks"
    check_replaceable(out)
    if not stored:
        clip = (everypoint.fit if path else everypoint.open_clip)(video, arguments.method, **used)
        if path:
            clip.save(path)
    clip.propagate(given, mask=arguments.mask).save(out)
    print(f"{out}: {kind} of {meta.frames} frames, and video.mp4")
    return 0
