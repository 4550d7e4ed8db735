"""STMaps: images that tell a compositor from where to take each pixel of a warped picture.

Red and green are the position in the source as a fraction of its width and height, from the lower left corner, so the
first pixel's centre lies at half a pixel. Blue is 1 where the position is known, else 0.
"""

from __future__ import annotations

import os
from pathlib import Path

import numpy as np

from everypoint import geometry
from everypoint.applications.exports.crop import warn_of_crop
from everypoint.applications.exports.formats import check_replaceable
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.folder import FolderWriter
from everypoint.base.artifacts.stored_dense import Dense
from everypoint.errors import require


def save_stmaps(folder: str | os.PathLike[str], dense: Dense, *, first: int = 1, stabilise: bool = False) -> None:
    """Write a folder with one map per frame, ``stmap.0001.exr`` and so on.

    Args:
        folder: an earlier export in it is replaced.
        dense: where every pixel of one frame goes.
        first: number of the source's first frame in the names of the files.
        stabilise: the maps bring every frame to the tracked one. Otherwise they bring the tracked one, with what was
            painted on it, to every frame.

    Raises :class:`everypoint.errors.MissingPackageError` without the package OpenEXR, and
    :class:`everypoint.errors.InputError` for a folder that contains other files.
    """
    check_stmaps(folder)
    warn_of_crop(dense.meta, dense.size)
    numbers = (first + dense.source_frames).tolist()
    writer = FolderWriter(folder, {"format": "stmap", "numbers": numbers})
    for t, number in enumerate(numbers):
        positions = dense.at(t) if stabilise else geometry.inverted(*dense.at(t))
        image = stmap(*positions, dense.size)
        writer.add(f"stmap.{number:04d}.exr", lambda path, image=image: save_exr(path, image))
    writer.publish()


def check_stmaps(folder: str | os.PathLike[str]) -> None:
    """Raise what :func:`save_stmaps` would raise, before minutes are spent on tracking."""
    check_replaceable(Path(folder))
    require("OpenEXR", "an STMap")


def stmap(xy: np.ndarray, known: np.ndarray, frame_size: tuple[int, int]) -> np.ndarray:
    """The map float32 [H, W, 3] that takes each pixel from the raster position ``xy`` [H, W, 2].

    Args:
        xy: positions in a frame of ``frame_size`` (H, W), whose size may differ from that of the map.
        known: bool [H, W].
        frame_size: of the source.
    """
    height, width = frame_size
    return np.dstack([xy[..., 0] / width, 1 - xy[..., 1] / height, known]).astype(np.float32)


def save_exr(path: str | os.PathLike[str], image: np.ndarray) -> None:
    """Write an image float32 [H, W, 3] as OpenEXR, without loss.

    Raises :class:`everypoint.errors.MissingPackageError` without the package OpenEXR.
    """
    exr = require("OpenEXR", "an STMap")
    header = {"compression": exr.ZIP_COMPRESSION, "type": exr.scanlineimage}
    with atomic.atomic_path(path) as temporary:
        exr.File(header, {"RGB": np.ascontiguousarray(image, np.float32)}).write(str(temporary))
