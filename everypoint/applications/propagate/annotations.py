"""Reads what people have drawn on frames: masks with one or more objects, or paint on a transparent layer."""

import logging
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

import cv2
import numpy as np

from everypoint.applications.propagate.layers import read_layers, rendered
from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.video.decoding.pixels import resize_frame
from everypoint.data.video.frame_names import FrameNames
from everypoint.data.video.mask_colours import PALETTE
from everypoint.data.video.masks import Picture, Stored, check_shape, read_masks, read_stored
from everypoint.data.video.paths import bytes_of, image_files, shown
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import InputError, some

MOST_OBJECTS = 20_000

log = logging.getLogger(__name__)


class PlacedLayer(NamedTuple):
    """Paint that is independent of all other paint."""

    t: int  # frame in use
    image: np.ndarray  # uint8 [H, W, 4]
    changes: Mapping[str, Any]  # of the section paint


class Annotations(NamedTuple):
    """Images of the video's original size, by frame in use."""

    images: dict[int, np.ndarray]  # paint: uint8 [H, W, 4] RGBA; masks: int [H, W], in which 0 is the background
    paint: bool
    palette: np.ndarray = PALETTE  # with which masks are saved
    layers: Sequence[PlacedLayer] = ()  # if there are any, each is carried by itself, instead of the images


def read_painted(folder: Path, meta: VideoMeta, *, shot: bool = False) -> Annotations:
    """The layers of a folder ``NAME.paint``. A ``shot`` takes those of its own frames, and may have none."""
    used = meta.used_range
    layers = [layer for layer in read_layers(folder) if not shot or used[0] <= layer.frame <= used[-1]]
    in_use({layer.frame: Path(layer.name) for layer in layers}, meta)  # which warns of the others
    found = []
    for layer in (layer for layer in layers if layer.frame in used):
        image = rendered(layer, bytes_of(folder / layer.image), meta.original_size)
        found.append(PlacedLayer(used.index(layer.frame), image, layer.changes))
    images = {one.t: one.image for one in found} or {0: np.zeros((*meta.original_size, 4), np.uint8)}
    return Annotations(images, paint=True, layers=found)


def read_annotations(pictures: Mapping[int, Picture], meta: VideoMeta, *, mask: bool = False) -> Annotations:
    """Images with transparent pixels are paint, unless ``mask`` is set; all others are masks.

    Raises :class:`InputError` for an image that is neither, or that does not fit the video.
    """
    return read_images(meta.bounds.by_frame(pictures), meta, mask=mask)


def read_images(pictures: Mapping[int, Picture], meta: VideoMeta, *, mask: bool = False) -> Annotations:
    """As :func:`read_annotations`, without checking that the frames are in use."""
    if not pictures:
        raise InputError("there is nothing to propagate", cure="give an image for one frame")
    stored = {int(frame): read_stored(pictures[frame]) for frame in sorted(pictures)}
    if len(kinds := {image.transparent and not mask for image in stored.values()}) > 1:
        raise InputError("masks and paint cannot be propagated together", "only some of the images have transparency")
    if kinds == {True}:
        return Annotations({t: _paint(image, meta) for t, image in stored.items()}, paint=True)
    labels, palette = read_masks(stored, meta.original_size, meta.pixel_aspect)
    objects = np.count_nonzero(np.unique(np.concatenate([*map(np.unique, labels.values())])))
    if not 0 < objects <= MOST_OBJECTS:
        raise InputError(f"the mask has {objects} objects", f"1 to {MOST_OBJECTS} can be propagated")
    first = labels[min(labels)]
    if objects == 1 and first[[0, -1]].all() and first[:, [0, -1]].all():
        log.warning("the object of %s surrounds the frame; if you mean the rest, invert it", stored[min(labels)].name)
    return Annotations(labels, paint=False, palette=palette)


def by_name(paths: Sequence[Path], meta: VideoMeta, entry: Entry | None) -> dict[int, Path]:
    """Images, or those of one folder, by the frame of the source that each names.

    A single image that is not named after a frame belongs to the first one in use.
    """
    names, single = FrameNames(entry, meta.start + meta.stride * meta.frames), len(paths) == 1
    if single and not paths[0].is_dir() and not names.names_one(paths[0]):
        return {meta.start: paths[0]}
    found, others = names.of_files(image_files(paths[0]) if single and paths[0].is_dir() else paths)
    if others:
        cure = f"name it like its frame, such as {shown(names[meta.start])}.png"
        raise InputError(f"{shown(others[0].name)} names no frame of {meta.name}", cure=cure)
    return found


def in_use(files: Mapping[int, Path], meta: VideoMeta) -> dict[int, Picture]:
    """Files by frame in use instead of by frame of the source. Raises :class:`InputError` if that leaves none."""
    used = meta.used_range
    if unused := [frame for frame in files if frame not in used]:
        steps = f" in steps of {used.step}" if used.step > 1 else ""
        why = f"those from {used[0]} to {used[-1]}{steps} are in use, counted from 0"
        if len(unused) == len(files):
            raise InputError(f"{meta.name} has no frame {unused[0]}", why)
        log.warning("skipped %s: of the frames, %s", shown(some([files[frame].name for frame in unused], 3)), why)
    return {used.index(frame): file for frame, file in files.items() if frame in used}


def _paint(image: Stored, meta: VideoMeta) -> np.ndarray:
    check_shape(image, meta.original_size, meta.pixel_aspect)
    if image.pixels.shape[:2] == meta.original_size:
        return image.pixels
    scaled = resize_frame(cv2.cvtColor(image.pixels, cv2.COLOR_RGBA2mRGBA), meta.original_size)
    return cv2.cvtColor(scaled, cv2.COLOR_mRGBA2RGBA)
