"""Reads the argument ``mask`` in all its forms. Each image passes :func:`foreground`, as a file does."""

import os
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

import cv2
import numpy as np

from everypoint.base.numerics.conversion import to_numpy
from everypoint.data.video.masks import MAX_CHANNELS, foreground
from everypoint.data.video.paths import is_image_name
from everypoint.errors import InputError
from everypoint.geometry import resize_nearest
from everypoint.pipeline.clip.footage import Footage
from everypoint.pipeline.clip.queries import Masks, masks_of


def asked_masks(footage: Footage, mask: Any) -> Masks:
    """The masks of a folder, a video, a sequence or a dictionary by frame, or the same image for every frame."""
    frames = range(footage.meta.frames)
    if mask is None:
        return lambda _: None
    if isinstance(mask, (str, os.PathLike)) and (os.path.isdir(mask) or not is_image_name(os.path.basename(mask))):
        return masks_of(Path(mask), footage.entry, footage.meta)
    if isinstance(mask, Mapping):
        mask = footage.meta.bounds.by_frame(mask)
        return lambda t: foreground(mask[t]) if t in mask else np.zeros((1, 1), bool)
    images = _images_in(mask)
    if len(images) == 1:
        single = foreground(images[0])
        return lambda _: single
    if len(images) != len(frames):
        raise InputError(f"there are {len(images)} masks for {len(frames)} frames", cure="pass one per frame in use")
    return lambda t: foreground(images[t])


def _images_in(mask: Any) -> Any:
    """The sequence of one or more images that the argument is."""
    if isinstance(mask, (str, os.PathLike)):
        return [mask]
    mask = list(mask) if isinstance(mask, Iterator) else mask
    try:
        if not isinstance(mask, (list, tuple)):
            mask = to_numpy(mask)
        elif not mask or isinstance(mask[0], (str, os.PathLike)):
            return mask
        shape = mask.shape[1:] if isinstance(mask, np.ndarray) else to_numpy(mask[0]).shape
        is_sequence = len(shape) > 2 or (len(shape) == 2 and shape[1] > MAX_CHANNELS)  # else it has one image's rows
        return mask if is_sequence else [to_numpy(mask)]
    except ValueError as error:
        raise InputError("the mask is neither an image nor a sequence of images") from error


def cells_in_mask(mask: np.ndarray, cells: tuple[int, ...]) -> np.ndarray:
    """Which of the cells [h, w] that tile a frame have any pixel of its mask."""
    rows, columns = cells
    mask = resize_nearest(mask, (max(rows, mask.shape[0]), max(columns, mask.shape[1])))
    return np.asarray(cv2.resize(mask.astype(np.float32), (columns, rows), interpolation=cv2.INTER_AREA) > 0)
