"""The inputs of ``everypoint demo``; ``demo/config.yaml`` has its options."""

from __future__ import annotations

import argparse
import importlib.util
import logging
from pathlib import Path

import cv2
import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.data.assets.fetch import fetch
from everypoint.data.scenes import cli as scenes

CYCLIST = "object,t,x,y,x2,y2\ncyclist,76,372,45,515,272\n"


def prepare_demo(folder: Path) -> None:
    """The sample clip with a box around its cyclist and a painted word, and a rendered scene with exact truth."""
    word = cv2.putText(
        np.zeros((272, 640), np.uint8), "HELLO", (490, 70), cv2.FONT_HERSHEY_DUPLEX, 1.3, 255, 3, cv2.LINE_AA
    )
    paint = np.dstack([np.full((*word.shape, 3), (0, 215, 255), np.uint8), word])
    files = {"mp4": lambda: fetch("bikes").read_bytes(), "propagate.png": cv2.imencode(".png", paint)[1].tobytes}
    if importlib.util.find_spec("transformers"):
        files["objects.csv"] = CYCLIST.encode
    else:
        logging.getLogger(__name__).warning("the demo tracks the whole frame: objects need everypoint[all]")
    for suffix, content in files.items():
        if not (path := folder / f"bikes.{suffix}").exists():
            atomic.write_bytes(path, content())
    scenes.run(argparse.Namespace(name="occluder", out=folder, size="192x256", frames=10, seed=0, points=256))
