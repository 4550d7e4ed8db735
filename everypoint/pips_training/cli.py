"""``everypoint demo-pips``: PIPs++ from the command line."""

from __future__ import annotations

import argparse
from pathlib import Path

from everypoint.data.scenes.cli import frame_size
from everypoint.errors import InputError


def register(subparsers: argparse._SubParsersAction) -> None:
    """Add the command."""
    demo = subparsers.add_parser(
        "demo-pips",
        help="track a grid of points through a video with PIPs++",
        description="Clips of 48 frames, one after the other, each with a new grid; the last may be shorter. Writes a "
        "video with the tracks and prints the time. For tracks of a folder use the preset pips2.",
    )
    demo.add_argument("video", type=Path, metavar="VIDEO", help="a video file, or a folder of images")
    demo.add_argument("--weights", default="pips2", metavar="FILE", help="a checkpoint (default: the asset pips2)")
    demo.add_argument("--output", type=Path, metavar="MP4", help="default: VIDEO's name with -pips.mp4, here")
    demo.add_argument("--points", type=int, default=256, metavar="N", help="rounded to a square grid (default 256)")
    demo.add_argument("--frames", type=int, default=48, metavar="S", help="frames of a clip (default 48)")
    demo.add_argument("--stride", type=int, default=1, metavar="N", help="use every N-th frame (default 1)")
    demo.add_argument("--iterations", type=int, default=16, metavar="K", help="refinements (default 16)")
    demo.add_argument("--size", default="512x896", metavar="HxW", help="what the network sees (default 512x896)")
    demo.add_argument("--device", choices=("auto", "cpu", "cuda"), default="auto", help="default: auto")
    demo.add_argument("--threads", type=int, default=2, metavar="N", help="CPU threads (default 2)")
    demo.set_defaults(run=run_demo)


def run_demo(arguments: argparse.Namespace) -> None:
    """Track, draw, and say how long it took."""
    size = frame_size(arguments.size, least=32)
    least = {"points": 1, "frames": 2, "stride": 1, "iterations": 1}
    for name, lowest in least.items():
        if getattr(arguments, name) < lowest:
            raise InputError(f"--{name} must be at least {lowest}")
    from everypoint.pips_training.stages.demo import demo

    output = arguments.output or Path(f"{arguments.video.stem}-pips.mp4")
    print(demo(arguments, size, output))
    print(f"wrote {output}")
