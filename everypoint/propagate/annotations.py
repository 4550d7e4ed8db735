"""Reads what people have drawn on frames: masks with one or more objects, or paint on a transparent layer."""

from __future__ import annotations

import io
import os
import re
from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple

import cv2
import numpy as np
from PIL import Image

from everypoint.artifacts.video import VideoMeta
from everypoint.errors import InputError
from everypoint.video.images import read_image
from everypoint.video.paths import image_files, shown
from everypoint.video.sidecars import JPEG_NOISE

Picture = str | os.PathLike[str] | np.ndarray
MOST_OBJECTS = 32
PLAIN = 0.7  # share of a mask's pixels whose neighbours have their colour, at least
# The colours of DAVIS and PASCAL VOC: the bits of an index go to red, green and blue in turn, from the highest bit down
PALETTE = (np.arange(256)[:, None, None] >> np.arange(9).reshape(3, 3).T & 1).dot([128, 64, 32]).astype(np.uint8)


class Annotations(NamedTuple):
    """Images of the video's original size, by frame in use."""

    images: dict[int, np.ndarray]  # paint: uint8 [H, W, 4] RGBA; masks: uint8 [H, W], in which 0 is the background
    paint: bool


def read_annotations(pictures: Mapping[int, Picture], meta: VideoMeta, *, mask: bool = False) -> Annotations:
    """Images with transparent pixels are paint, unless ``mask`` is set; all others are masks.

    Raises :class:`InputError` for an image that is neither, or that does not fit the video.
    """
    if not pictures:
        raise InputError("there is nothing to propagate", cure="give an image for one frame")
    for frame in pictures:
        if not isinstance(frame, (int, np.integer)) or not 0 <= frame < meta.frames:
            raise InputError(f"{meta.name} has no frame {frame}", f"{meta.frames} are in use, counted from 0")
    images = {int(frame): _read(pictures[frame], meta.original_size, mask) for frame in sorted(pictures)}
    if len(kinds := {image.ndim for image in images.values()}) > 1:
        raise InputError("masks and paint cannot be propagated together", "only some of the images have transparency")
    if kinds == {3}:
        return Annotations(images, paint=True)
    keys = np.unique(np.concatenate([[0], *map(np.unique, images.values())]))
    if not 1 < len(keys) <= MOST_OBJECTS + 1:
        raise InputError(f"the mask has {len(keys) - 1} objects", f"1 to {MOST_OBJECTS} can be propagated")
    numbers = (keys if keys[-1] < 255 else np.arange(len(keys))).astype(np.uint8)
    return Annotations({t: numbers[np.searchsorted(keys, image)] for t, image in images.items()}, paint=False)


def numbered(path: Path, meta: VideoMeta) -> dict[int, Picture]:
    """By frame in use: one image, for the first; or those of a folder, whose names end with a frame of the source."""
    found: dict[int, Picture] = {}
    for file in image_files(path) if path.is_dir() else []:
        if not (number := re.search(r"[0-9]+$", file.stem)):
            raise InputError(f"{shown(file.name)} names no frame", cure="call the image of frame 12 00012.png")
        if found.setdefault(frame_in_use(int(number[0]), meta), file) != file:
            raise InputError(f"{shown(path.name)} has two images of frame {int(number[0])}", cure="remove one")
    return found if path.is_dir() else {0: path}


def frame_in_use(source: int, meta: VideoMeta) -> int:
    """The number of a frame of the source among those in use; raises :class:`InputError` if it is not one of them."""
    used = range(meta.start, meta.start + meta.stride * meta.frames, meta.stride)
    if source not in used:
        steps = f" in steps of {used.step}" if used.step > 1 else ""
        raise InputError(f"{meta.name} has no frame {source}", f"those from {used[0]} to {used[-1]}{steps} are in use")
    return used.index(source)


def _read(picture: Picture, size: tuple[int, int], mask: bool) -> np.ndarray:
    """Paint uint8 [H, W, 4], or a mask int [H, W] with one key per object."""
    path = Path(picture) if isinstance(picture, (str, os.PathLike)) else None
    image, name = (read_image(path), shown(path.name)) if path else (np.asarray(picture), "the array")
    if image.shape[:2] != size:
        sizes = ["x".join(map(str, of[1::-1])) for of in (image.shape, size)]
        raise InputError(f"{name} has {sizes[0]} pixels, and the video {sizes[1]}", cure="draw on a full-size frame")
    if image.ndim == 2 and image.dtype.kind in "bui":
        return image.astype(np.int64)
    if image.ndim != 3 or image.shape[2] not in (1, 3, 4) or image.dtype not in (np.uint8, np.uint16):
        raise InputError(f"{name} is {image.dtype} {list(image.shape)}", cure="pass int [H, W] or uint8 [H, W, 4]")
    if image.dtype == np.uint16:
        image = (image // 257 if image.max() > 255 else image).astype(np.uint8)
    if image.shape[2] == 4 and image[..., 3].min() < 255:
        if not mask:
            return image
        image = np.where(image[..., 3:] > 127, image[..., :3] if image[image[..., 3] > 127, :3].any() else 255, 0)
    data = path.read_bytes() if path else b""
    if data[1:4] == b"PNG" and data[25] == 3 and (indices := np.array(Image.open(io.BytesIO(data)))).shape == size:
        keys = indices.astype(np.int64)  # of a palette
        if not image[keys == 0, :3].any() and _interior(keys).mean() >= PLAIN:
            return keys
    return _objects(np.broadcast_to(image[..., :3], (*size, 3)).astype(np.int64), name, lossy=data[:2] == b"\xff\xd8")


def _objects(colours: np.ndarray, name: str, *, lossy: bool) -> np.ndarray:
    """One key [H, W] per plain colour [H, W, 3]. Blended pixels at edges go to the most similar one."""
    if lossy:  # one object
        level = colours.max(2, keepdims=True)
        top = np.median(level[level > level.max() // 2]) if level.max() > JPEG_NOISE else 255
        colours = np.where(level <= JPEG_NOISE, 0, np.where(abs(level - top) <= JPEG_NOISE, 255, colours))
    packed = colours @ [65536, 256, 1]
    inside = _interior(packed)
    plain, counts = np.unique(packed[inside], return_counts=True)
    if inside.mean() < PLAIN or len(plain) > 256:
        cure = "save the paint alone on a transparent layer, or a mask in plain colours on black"
        raise InputError(f"{name} is neither paint nor a mask", "it has no transparency, and too many colours", cure)
    plain = np.array([0, 0xFFFFFF]) if lossy else plain
    rgb = plain[:, None] >> [16, 8, 0] & 255
    packed[~inside] = plain[np.abs(colours[~inside][:, None] - rgb).sum(-1).argmin(1)]
    of_davis = (rgb[:, None] == PALETTE[:MOST_OBJECTS]).all(-1)
    keys = np.where(of_davis.any(1), of_davis.argmax(1), np.where(np.ptp(rgb, axis=1), plain + 256, rgb[:, 0]))
    keys[0 if plain[0] == 0 else counts.argmax()] = 0  # without black, the largest area is the background
    return keys[np.searchsorted(plain, packed)]


def _interior(keys: np.ndarray) -> np.ndarray:
    """Where the eight neighbours of a pixel have its key, which is below 2^24."""
    values = keys.astype(np.float32)
    return cv2.dilate(values, np.ones((3, 3))) == cv2.erode(values, np.ones((3, 3)))
