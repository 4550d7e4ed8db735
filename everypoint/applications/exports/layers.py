"""Write masks or paint from any source: one image per frame, named like the frame, and a video that shows them."""

import functools
import os
from collections.abc import Iterable, Iterator
from pathlib import Path

import cv2
import numpy as np

from everypoint.applications.exports.formats import check_replaceable
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.folder import FolderWriter
from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.video.decoding.pixels import resize_frame
from everypoint.data.video.frame_names import FrameNames
from everypoint.data.video.mask_colours import PALETTE
from everypoint.data.video.masks import encoded
from everypoint.data.video.sources.discover import Entry
from everypoint.data.video.writing.encode import write_like_source

TINTS = np.minimum(2 * PALETTE.astype(int), 255).astype(np.uint8)
OPACITY = 110  # of 255, inside an object's outline


def save_layers(
    folder: str | os.PathLike[str],
    layers: Iterable[np.ndarray],
    frames: Iterable[np.ndarray],
    meta: VideoMeta,
    entry: Entry | None,
    palette: np.ndarray = PALETTE,
) -> None:
    """Write the images and ``video.mp4`` in one pass, with one frame in memory. They replace earlier ones.

    Args:
        folder: appears when it is complete. :class:`InputError` is raised if it contains other files.
        layers: one per frame in use, of the original size: labels [H, W] of one
            :func:`everypoint.data.video.masks.label_type`, or paint uint8 [H, W, 4].
        frames: uint8 [h, w, 3] of any size, for the video.
        meta: describes the frames.
        entry: their source, which has their names and the sound; None for an array.
        palette: of labels with 8 bits.
    """
    check_replaceable(Path(folder))
    writer, names = FolderWriter(folder, "layers"), FrameNames(entry)
    writer.items.clear()

    def pictures() -> Iterator[np.ndarray]:
        for t, (layer, frame) in enumerate(zip(layers, frames, strict=True)):
            data, suffix = encoded(layer, palette)
            name = names[meta.start + meta.stride * t] + suffix
            writer.add(name, functools.partial(atomic.write_bytes, data=data), resumable=False)
            yield over_frame(layer, frame)

    writer.add("video.mp4", lambda path: write_like_source(path, pictures(), meta, entry))
    writer.publish()


def tinted(labels: np.ndarray) -> np.ndarray:
    """Labels [H, W] as translucent objects with outlines, uint8 [H, W, 4]."""
    tint = np.where(labels > 0, (labels.astype(np.int32) - 1) % 254 + 1, 0).astype(np.uint8)
    outline = cv2.morphologyEx(tint, cv2.MORPH_GRADIENT, np.ones((3, 3))) > 0
    return np.dstack([TINTS[tint], np.where(outline, 255, OPACITY).astype(np.uint8) * (tint > 0)])


def over_frame(layer: np.ndarray, frame: np.ndarray) -> np.ndarray:
    """A frame uint8 [H, W, 3] of the layer's size with the paint on it, or with the objects tinted and outlined."""
    layer = tinted(layer) if layer.ndim == 2 else layer
    alpha, frame = layer[..., 3] / np.float32(255), resize_frame(frame, (layer.shape[0], layer.shape[1]))
    return cv2.blendLinear(np.ascontiguousarray(layer[..., :3]), frame, alpha, 1 - alpha)
