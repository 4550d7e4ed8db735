"""``everypoint render-scene``, ``render-odyssey`` and ``render-heads``: render videos and small data sets."""

from __future__ import annotations

import argparse
import re
from pathlib import Path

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


def register(subparsers: argparse._SubParsersAction) -> None:
    """Add the commands of this package."""
    _register_data_sets(subparsers)
    parser = subparsers.add_parser(
        "render-scene",
        help="render a scene with exact ground truth",
        description="Write OUT/NAME/00000.png, ... and OUT/NAME.annotations.npz (points, occluded). "
        "Equal arguments give equal files.",
    )
    parser.add_argument("name", metavar="NAME", help=f"one of {', '.join(NAMES)}")
    parser.add_argument("out", type=Path, metavar="OUT", help="folder to write to, for example videos/")
    parser.add_argument("--size", default="256x256", metavar="HxW", help="frame size (default 256x256)")
    parser.add_argument("--frames", type=int, default=24, help="number of frames (default 24)")
    parser.add_argument("--seed", type=int, default=0, help="seed of textures and annotated points (default 0)")
    parser.add_argument("--points", type=int, default=64, help="number of annotated points (default 64)")
    parser.set_defaults(run=run)


def _register_data_sets(subparsers: argparse._SubParsersAction) -> None:
    odyssey = subparsers.add_parser(
        "render-odyssey",
        help="render a small data set in the format of PointOdyssey",
        description="Write OUT/{train,val,test}/SEQUENCE/ with pictures, masks and anno.npz. "
        "Equal arguments give equal files.",
    )
    odyssey.add_argument("out", type=Path, metavar="OUT", help="folder to write to")
    odyssey.add_argument("--sequences", type=int, default=6, help="total number of sequences (default 6)")
    odyssey.add_argument("--frames", type=int, default=48, help="frames per sequence (default 48)")
    odyssey.add_argument("--size", default="160x128", metavar="HxW", help="frame size (default 160x128)")
    odyssey.add_argument("--points", type=int, default=512, help="tracks per sequence (default 512)")
    odyssey.add_argument("--seed", type=int, default=0, help="seed of the first sequence (default 0)")
    odyssey.add_argument(
        "--layout", choices=("v1.2", "v1.0"), default="v1.2", help="release whose format to use (default v1.2)"
    )
    odyssey.set_defaults(run=run_odyssey)

    heads = subparsers.add_parser(
        "render-heads",
        help="render a small data set in the format of HT21 (CroHD)",
        description="Write OUT/HT21/train/HT21-01/ ... with img1/ and gt/gt.txt. Equal arguments give equal files.",
    )
    heads.add_argument("out", type=Path, metavar="OUT", help="folder to write to")
    heads.add_argument("--sequences", type=int, default=1, help="number of videos (default 1)")
    heads.add_argument("--frames", type=int, default=140, help="frames per video (default 140)")
    heads.add_argument("--size", default="192x320", metavar="HxW", help="frame size (default 192x320)")
    heads.add_argument("--heads", type=int, default=8, help="heads per video (default 8)")
    heads.add_argument("--seed", type=int, default=0, help="seed of the first video (default 0)")
    heads.set_defaults(run=run_heads)


def run_odyssey(arguments: argparse.Namespace) -> None:
    """Write the data set. Raises :class:`everypoint.errors.InputError` for invalid arguments."""
    from everypoint.data.scenes.odyssey import write_odyssey

    written = write_odyssey(
        arguments.out,
        arguments.sequences,
        arguments.frames,
        frame_size(arguments.size, *SIDES),
        points=arguments.points,
        seed=_at_least(arguments.seed, 0, "--seed"),
        layout=arguments.layout,
    )
    print(f"{arguments.out}: " + ", ".join(f"{len(names)} {split}" for split, names in written.items()))


def run_heads(arguments: argparse.Namespace) -> None:
    """Write the data set. Raises :class:`everypoint.errors.InputError` for invalid arguments."""
    from everypoint.data.scenes.heads import write_heads

    seed, size = _at_least(arguments.seed, 0, "--seed"), frame_size(arguments.size, *SIDES)
    write_heads(arguments.out, arguments.sequences, arguments.frames, size, heads=arguments.heads, seed=seed)
    print(f"{arguments.out / 'HT21'}: {arguments.sequences} videos of {arguments.frames} frames")


def run(arguments: argparse.Namespace) -> None:
    """Render and write a scene. Raises :class:`everypoint.errors.EverypointError` for invalid arguments."""
    import numpy as np

    from everypoint.base.artifacts import atomic
    from everypoint.data.scenes.presets import preset
    from everypoint.data.scenes.render import encoded, render
    from everypoint.data.scenes.truth import annotations

    name = arguments.name.replace("-", "_")
    scene = preset(name, frame_size(arguments.size, *SIDES), arguments.frames, _at_least(arguments.seed, 0, "--seed"))
    points, occluded = annotations(scene, _at_least(arguments.points, 1, "--points"), arguments.seed)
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


def _at_least(value: int, least: int, option: str) -> int:
    if value < least:
        raise InputError(f"{option} must be {least} or more, not {value}")
    return value
