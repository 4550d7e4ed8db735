"""``everypoint render-scene``, ``render-odyssey`` and ``render-heads``: render videos and small data sets."""

from __future__ import annotations

import argparse
import re
from collections.abc import Callable
from pathlib import Path
from typing import Any

from everypoint.base.host import system
from everypoint.errors import InputError, some

SIDES = 16, 4096  # least and largest side of frames, in pixels
NAMES = (
    "two_planes",
    "occluder",
    "parallax",
    "rotation",
    "plain_wall",
    *("rods4", "rods8", "rods16", "foot", "hand", "wheel", "cables"),
)  # the keys of PRESETS and THIN, whose modules would import OpenCV


COUNTS = {  # the meaning and the least value of each whole number that a renderer may take
    "sequences": ("number of videos", 1),
    "frames": ("frames per video", 2),
    "points": ("annotated points per video", 1),
    "heads": ("heads per video", 1),
    "seed": ("seed of textures and points", 0),
}


def register(subparsers: argparse._SubParsersAction) -> None:
    """Add the commands of this package."""
    odyssey = _add(subparsers, "render-odyssey", run_odyssey, "160x128", sequences=6, frames=48, points=512)
    odyssey.add_argument("--layout", choices=("v1.2", "v1.0"), default="v1.2", help="its release (default v1.2)")
    heads = _add(subparsers, "render-heads", run_heads, "192x320", sequences=1, frames=140, heads=8)
    scene = _add(subparsers, "render-scene", run, "256x256", frames=24, points=64)
    scene.add_argument("name", metavar="NAME", help=f"one of {', '.join(NAMES)}")
    for parser in (odyssey, heads, scene):
        parser.add_argument("out", type=Path, metavar="OUT", help="folder to write to")


def _add(subparsers: Any, name: str, command: Callable[..., None], size: str, **counts: int) -> argparse.ArgumentParser:
    """Add a renderer with its default size and ``COUNTS``. The docstring of its ``command`` is the help."""
    parser = subparsers.add_parser(name, help=str(command.__doc__).splitlines()[0], description=command.__doc__)
    parser.add_argument("--size", default=size, metavar="HxW", help=f"frame size (default {size})")
    for option, default in (counts | {"seed": 0}).items():
        parser.add_argument(f"--{option}", type=int, default=default, help=f"{COUNTS[option][0]} (default {default})")
    parser.set_defaults(run=command)
    return parser


def _checked(arguments: argparse.Namespace) -> dict[str, Any]:
    """The size and the ``COUNTS`` of a command. Raises :class:`InputError` if one is out of range."""
    counts = {option: value for option, value in vars(arguments).items() if option in COUNTS}
    for option, value in counts.items():
        if value < COUNTS[option][1]:
            raise InputError(f"--{option} must be {COUNTS[option][1]} or more, not {value}")
    return counts | {"size": frame_size(arguments.size, *SIDES)}


def run_odyssey(arguments: argparse.Namespace) -> None:
    """Render a small data set in the format of PointOdyssey.

    It writes OUT/{train,val,test}/SEQUENCE/ with pictures, masks and anno.npz.
    """
    from everypoint.data.scenes.odyssey import write_odyssey

    written = write_odyssey(arguments.out, layout=arguments.layout, **_checked(arguments))
    print(f"{arguments.out}: " + ", ".join(f"{len(names)} {split}" for split, names in written.items()))


def run_heads(arguments: argparse.Namespace) -> None:
    """Render a small data set in the format of HT21 (CroHD).

    It writes OUT/HT21/train/HT21-01/ and so on, with img1/ and gt/gt.txt.
    """
    from everypoint.data.scenes.heads import write_heads

    write_heads(arguments.out, **_checked(arguments))
    print(f"{arguments.out / 'HT21'}: {arguments.sequences} videos of {arguments.frames} frames")


def run(arguments: argparse.Namespace) -> None:
    """Render a scene with exact ground truth.

    It writes OUT/NAME/00000.png and so on, and OUT/NAME.annotations.npz.
    """
    import numpy as np

    from everypoint.base.artifacts import atomic
    from everypoint.data.scenes.presets import preset
    from everypoint.data.scenes.render import encoded, render
    from everypoint.data.scenes.truth import annotations

    name = arguments.name.replace("-", "_")
    scene = preset(name, _checked(arguments)["size"], arguments.frames, arguments.seed)
    points, occluded = annotations(scene, arguments.points, arguments.seed)
    files = {arguments.out / name / f"{t:05d}.png": encoded(picture, ".png") for t, picture in enumerate(render(scene))}
    _refuse_others(arguments.out / name, {path.name for path in files})
    for path, data in files.items():
        atomic.write_bytes(path, data)
    atomic.save_npz(
        arguments.out / f"{name}.annotations.npz", points=points, occluded=occluded, rendered=np.array(True)
    )
    print(f"{arguments.out / name}: {scene.frames} frames, {len(points)} annotated points")


def _refuse_others(folder: Path, ours: set[str]) -> None:
    """Refuse a folder with other files, because they would be read as frames of this video."""
    names = {path.name for path in folder.glob("*")} - ours
    others = sorted(name for name in names if name[0] != "." and not system.is_litter(name))
    if others:
        cure = "delete the folder or choose another one"
        raise InputError(f"{folder} already contains other files", some(others), cure)


def frame_size(text: str, least: int = 1, most: int = 10**9) -> tuple[int, int]:
    """(H, W) of an option ``--size HxW``, whose sides lie between these limits."""
    match = re.fullmatch(r"([0-9]{1,9})x([0-9]{1,9})", text.lower())
    if match is None:
        raise InputError(f"--size {text} is not a frame size", cure="use HEIGHTxWIDTH, for example 256x256")
    size = int(match[1]), int(match[2])
    if not least <= min(size) <= max(size) <= most:
        what = f"--size {text} is too {'small' if min(size) < least else 'large'}"
        raise InputError(what, cure=f"use sides from {least} to {most} pixels")
    return size
