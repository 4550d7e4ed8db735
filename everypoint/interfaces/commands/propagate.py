"""``everypoint propagate``: carry a mask or paint through a video."""

import argparse
import os
from pathlib import Path
from typing import TYPE_CHECKING, Any

from everypoint.errors import AssetError, InputError, MissingPackageError, some
from everypoint.interfaces.commands.run.cli import core_count

if TYPE_CHECKING:
    from everypoint.applications.propagate.annotations import Annotations
    from everypoint.applications.segmentation.objects import Objects
    from everypoint.config.sections import PaintOptions
    from everypoint.config.trackers import Preset
    from everypoint.pipeline.clip.clip import Clip
    from everypoint.pipeline.clip.footage import Footage

THREADS = "PYTHON_CPU_COUNT", "OMP_NUM_THREADS", "OPENBLAS_NUM_THREADS", "MKL_NUM_THREADS"


def register(subparsers: argparse._SubParsersAction[Any]) -> None:
    """Add the command ``propagate``."""
    parser = subparsers.add_parser(
        "propagate",
        help="carry a mask or paint through a video",
        description="Carry a mask, or paint on a transparent layer, from one frame to all. See docs/propagate.md.",
    )
    add = parser.add_argument
    add("video", type=Path, metavar="VIDEO", help="a video file, a folder of images, or a video's results")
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
    add("--warp", choices=("auto", "planar", "free"), help="of paint (default: the stiffest that fits)")
    add("--no-shading", action="store_true", help="keep the colours of paint under shadows and highlights")
    add("--out", type=Path, metavar="FOLDER", help="for the images and the video (default NAME-propagated)")
    add("--method", metavar="NAME", help="quick or a preset with a model (default: SAM 2 for masks, else motion-model)")
    add(
        "--mask-method",
        choices=("auto", "sam2", "motion"),
        help="what carries a mask (default: motion with --method or --model; else auto, which is SAM 2 if available)",
    )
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
    from everypoint.applications.exports.formats import check_replaceable
    from everypoint.data.video.decoding.decode import STILL_FPS
    from everypoint.data.video.frame_names import FrameNames
    from everypoint.data.video.paths import shown
    from everypoint.pipeline.clip.clip import Clip
    from everypoint.pipeline.clip.models import footage_for, open_model
    from everypoint.pipeline.clip.objects import segmented_masks
    from everypoint.pipeline.clip.opening import open_footage, options_in_force, preset_in_force
    from everypoint.pipeline.clip.runs import finished_model
    from everypoint.pipeline.jobs.device import prepare

    video, images, frames, path = arguments.video, arguments.images, arguments.frame, arguments.model
    if arguments.cores:
        prepare("cpu", arguments.cores)
    if frames and not len(set(frames)) == len(frames) == len(images):
        raise InputError(f"{len(images)} images need as many different frames", cure="list them after --frame")
    used: dict[str, Any] = {key: vars(arguments)[key] for key in ("start", "stride", "max_frames")}
    used = {key: value for key, value in used.items() if value is not None}
    method = arguments.method or "motion-model"
    stored = path or finished_model(video, method)
    saved = open_model(stored, options_in_force(video).device) if stored and stored.exists() else None
    preset = saved.preset if saved else preset_in_force(video, method, None, "--method")
    if not preset.propagates:
        raise InputError(f"the preset {method} cannot propagate", cure="use motion-model or quick")
    if saved:
        footage = footage_for(saved, video, STILL_FPS, used)
    else:
        footage = open_footage(video, STILL_FPS, used, "everypoint propagate", preset)
    meta = footage.meta
    out = arguments.out or Path(f"{meta.name}-propagated")
    given = _read_images(arguments, footage)
    check_replaceable(out)
    mask_method = arguments.mask_method or ("motion" if arguments.method or path else "auto")
    if not (found := segmented_masks(footage, given, mask_method, print)):  # which saves the fit
        fits = not saved and preset.fits_model
        objects = _objects_beside(footage) if given.paint or fits else None
        clip = Clip.of_model(footage, saved) if saved else _new_clip(footage, method, preset, objects, path)
        found = clip.carry(given, _paint_options(arguments, footage.config.paint), objects)
    found.save(out)
    names = FrameNames(footage.entry)
    origins = shown(some([names[meta.start + meta.stride * t] for t in given.images], 3))
    print(f"{out}: {'paint' if given.paint else 'masks'} of {meta.frames} frames from frame {origins}, and video.mp4")
    return 0


def _read_images(arguments: argparse.Namespace, footage: Footage) -> Annotations:
    from everypoint.applications.propagate.annotations import by_name, in_use, read_annotations, read_painted
    from everypoint.data.video.sources.beside import has_layers

    images, frames, meta = arguments.images, arguments.frame, footage.meta
    if len(images) == 1 and has_layers(images[0]):
        return read_painted(images[0], meta)
    files = dict(zip(frames, images, strict=True)) if frames else by_name(images, meta, footage.entry)
    return read_annotations(in_use(files, meta), meta, mask=arguments.mask)


def _paint_options(arguments: argparse.Namespace, in_force: PaintOptions) -> PaintOptions:
    changes = {"warp": arguments.warp or in_force.warp, "shading": in_force.shading and not arguments.no_shading}
    return in_force.model_copy(update=changes | {"mask_method": "motion"})


def _new_clip(footage: Footage, name: str, preset: Preset, objects: Objects | None, path: Path | None) -> Clip:
    """The clip of a preset, whose model is fitted now and saved under ``path``, if there is one."""
    from everypoint.config.trackers import ModelPreset
    from everypoint.motion.files import save_model
    from everypoint.pipeline.clip.clip import Clip
    from everypoint.pipeline.plan import in_process

    if not isinstance(preset, ModelPreset):
        if path:
            raise InputError(f"the preset {name} has no model", cure="leave out --model, or use motion-model")
        return Clip.of(footage, name, preset)
    clip = in_process.fit(footage, name, preset, objects)
    if path:
        save_model(path, clip.model)
    return clip


def _objects_beside(footage: Footage) -> Objects | None:
    """The objects that are marked beside the video; None, after saying why, if they cannot be segmented."""
    from everypoint.pipeline.clip.clip import DRAFT, Clip

    entry = footage.entry
    try:
        return Clip.of(footage, DRAFT).segment() if entry and (entry.objects or entry.drawn_objects) else None
    except (AssetError, InputError, MissingPackageError) as error:
        print(f"The marked objects are left out: {error}")
        return None
