"""The inputs and the first tracks of ``everypoint demo``. The workflow's folder ``demo`` has its options."""

import argparse
import importlib.util
import logging
from pathlib import Path

import cv2
import numpy as np

from everypoint.api import track
from everypoint.base.artifacts import atomic
from everypoint.config.load import read_yaml
from everypoint.data.assets.fetch import fetch
from everypoint.data.scenes import cli as scenes

CLIP, MASK, OBJECTS, PAINT = (f"bikes.{suffix}" for suffix in ("mp4", "mask.png", "objects.csv", "propagate.png"))
FRAME_SIZE = (272, 640)
CYCLIST = "object,t,x,y,x2,y2\ncyclist,76,372,45,515,272\n"
# The corners of a polygon around him in that frame, which saves the short demo from running SAM 2.
OUTLINE_X = (422, 452, 455, 486, 490, 478, 476, 508, 500, 462, 452, 438, 425, 415, 430)
OUTLINE_Y = (60, 56, 92, 104, 125, 135, 175, 205, 222, 200, 262, 262, 190, 115, 98)


def has_full_demo(folder: Path) -> bool:
    """Whether ``--all`` has prepared this folder. The short demo would replace its models."""
    return (folder / PAINT).exists()


def prepare_demo(folder: Path, *, full: bool = True) -> None:
    """Write the sample clip with its cyclist marked, and a rendered scene with exact truth.

    The ``full`` demo marks him as an object instead, deletes the mask, and adds a painted word. Without the
    package transformers, it only adds the word.
    """
    files = {CLIP: lambda: fetch("bikes").read_bytes()}
    files |= {PAINT: _painted_word} if full else {MASK: _cyclist_mask}
    if full and importlib.util.find_spec("transformers"):
        files[OBJECTS] = CYCLIST.encode
        (folder / MASK).unlink(missing_ok=True)
    elif full:
        logging.getLogger(__name__).warning("the demo makes no cut-out: objects need everypoint[all]")
    for name, content in files.items():
        if not (folder / name).exists():
            atomic.write_bytes(folder / name, content())
    if not (folder / "occluder.annotations.npz").exists():
        scenes.run(argparse.Namespace(name="occluder", out=folder, size="192x256", frames=10, seed=0, points=256))


def draw_first_tracks(folder: Path, config: Path, output: Path) -> None:
    """Draw a grid on the configured frames of the clip, unless ``output`` exists.

    ``draft`` downloads nothing, and the workflow later reuses the loops that numba compiles for it.
    """
    if not output.exists():
        frames = read_yaml(config)["per_video"]["bikes"]["frames"]
        track(folder / CLIP, grid=24, preset="draft", **frames).draw(output, trail=4)


def _cyclist_mask() -> bytes:
    mask = cv2.fillPoly(np.zeros(FRAME_SIZE, np.uint8), [np.column_stack([OUTLINE_X, OUTLINE_Y])], 255)
    return cv2.imencode(".png", mask)[1].tobytes()


def _painted_word() -> bytes:
    word = np.zeros(FRAME_SIZE, np.uint8)
    cv2.putText(word, "HELLO", (490, 70), cv2.FONT_HERSHEY_DUPLEX, 1.3, 255, 3, cv2.LINE_AA)
    paint = np.dstack([np.full((*FRAME_SIZE, 3), (0, 215, 255), np.uint8), word])
    return cv2.imencode(".png", paint)[1].tobytes()
