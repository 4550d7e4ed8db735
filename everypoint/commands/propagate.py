"""``everypoint propagate``: carry a mask or paint through a video."""

from __future__ import annotations

import argparse
import os
from pathlib import Path
from typing import Any

from everypoint.errors import AssetError, InputError, MissingPackageError, some
from everypoint.plan.cli import core_count

SEGMENTED = 10  # objects at most, because SAM 2 takes its time for each
THREADS = "PYTHON_CPU_COUNT", "OMP_NUM_THREADS", "OPENBLAS_NUM_THREADS", "MKL_NUM_THREADS"


def register(subparsers: argparse._SubParsersAction[Any]) -> None:
    """Add the command ``propagate``."""
    parser = subparsers.add_parser(
        "propagate",
        help="carry a mask or paint through a video",
        description="Carry a mask, or paint on a transparent layer, from one frame to all. See docs/propagate.md.",
    )
    add = parser.add_argument
    add("video", type=Path, metavar="VIDEO", help="a video file or a folder of images")
    add(
        "images", type=Path, nargs="+", metavar="IMAGE", help="or one folder of images that are named like their frames"
    )
    add(
        "--frame",
        type=int,
        nargs="+",
        metavar="N",
        help="of each image, counted from 0 (default: by name, or the first)",
    )
    add("--mask", action="store_true", help="take an image with transparency as a mask")
    add("--warp", choices=("auto", "planar", "free"), default="auto", help="of paint (default: the stiffest that fits)")
    add("--no-shading", action="store_true", help="keep the colours of paint under shadows and highlights")
    add("--out", type=Path, metavar="FOLDER", help="for the images and the video (default NAME-propagated)")
    add("--method", metavar="NAME", help="quick or a preset with a model (default: SAM 2 for masks, else motion-model)")
    add("--model", type=Path, metavar="FILE", help="read the motion model from this file, or write it there if new")
    add("--start", type=int, metavar="N", help="first frame of the video to use")
    add("--max-frames", type=int, metavar="N", help="how many frames to use")
    add("--stride", type=int, metavar="N", help="use every Nth frame")
    add("--cores", type=core_count, metavar="N", help="CPU cores to use (default: up to 4)")
    parser.set_defaults(run=run)


def run(arguments: argparse.Namespace) -> int:
    """Check the images before any long work, then propagate them."""
    if arguments.cores:  # before the libraries that read these are loaded
        os.environ.update(dict.fromkeys(THREADS, str(arguments.cores)))
    import everypoint
    from everypoint.config.presets import load_preset
    from everypoint.config.sections import PaintOptions
    from everypoint.exports.formats import check_replaceable
    from everypoint.jobs.device import prepare
    from everypoint.propagate.annotations import by_name, in_use, read_annotations
    from everypoint.propagate.result import propagate
    from everypoint.video.frame_names import FrameNames
    from everypoint.video.paths import shown

    video, images, frames, path = arguments.video, arguments.images, arguments.frame, arguments.model
    if arguments.cores:
        prepare("cpu", arguments.cores)
    if frames and not len(set(frames)) == len(frames) == len(images):
        raise InputError(f"{len(images)} images need as many different frames", cure="list them after --frame")
    used: dict[str, Any] = {key: vars(arguments)[key] for key in ("start", "stride", "max_frames")}
    used = {key: value for key, value in used.items() if value is not None}
    method = arguments.method or "motion-model"
    stored = path if path and path.exists() else None
    if not stored and not load_preset(method, source="--method").propagates:
        raise InputError(f"the preset {method} cannot propagate", cure="use motion-model or quick")
    clip: Any = everypoint.open_clip(video, "draft", checkpoint=stored, **used)
    meta, out = clip.meta, arguments.out or Path(f"{clip.meta.name}-propagated")
    files = dict(zip(frames, images, strict=True)) if frames else by_name(images, meta, clip.entry)
    given = read_annotations(in_use(files, meta), meta, mask=arguments.mask)
    check_replaceable(out)
    if given.paint or arguments.method or path or not _segmented(clip, given, out):
        objects = _objects_beside(clip) if given.paint else None
        if path and not stored:
            everypoint.fit(video, method, objects=objects, **used).save(path)
        if not stored:
            clip = everypoint.open_clip(video, method, checkpoint=path, **used)
        options = PaintOptions(warp=arguments.warp, shading=not arguments.no_shading)
        propagate(clip, clip.model, given, clip.entry, options, objects).save(out)
    names = FrameNames(clip.entry)
    origins = shown(some([names[meta.start + meta.stride * t] for t in given.images], 3))
    print(f"{out}: {'paint' if given.paint else 'masks'} of {meta.frames} frames from frame {origins}, and video.mp4")
    return 0


def _objects_beside(clip: Any) -> Any:
    """The objects that are marked beside the video; None, after saying why, if they cannot be segmented."""
    try:
        return clip.segment() if clip.entry.objects or clip.entry.drawn_objects else None
    except (AssetError, InputError, MissingPackageError) as error:
        print(f"The paint does without the marked objects: {error}")
        return None


def _segmented(clip: Any, given: Any, out: Path) -> bool:
    """Write the masks that SAM 2 finds. Returns False, after saying why, if it cannot or should not be used."""
    import numpy as np

    from everypoint.exports.layers import save_layers
    from everypoint.propagate.result import completed

    if len(np.unique(np.concatenate([[0], *map(np.unique, given.images.values())]))) > SEGMENTED + 1:
        print(f"A motion model carries the masks, because SAM 2 is slow for more than {SEGMENTED} objects.")
        return False
    try:
        found = clip.segment(masks=given.images)
    except (AssetError, MissingPackageError) as error:
        print(f"A motion model carries the masks. SAM 2 is more accurate, but {error}")
        return False
    layers = (completed(given.images[t], labels) if t in given.images else labels for t, labels in enumerate(found))
    save_layers(out, layers, clip.original_frames(), clip.meta, clip.entry, given.palette)
    return True
