"""Read the files beside a video: ground truth and masks, in coordinates of the source.

They count the stored frames from 0. The frames in use are ``start + stride * k`` of :class:`VideoMeta`.
"""

from __future__ import annotations

import numpy as np

from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.video.annotations import load_annotations
from everypoint.data.video.datasets.registry import reader_of, scored_labels
from everypoint.data.video.frame_names import FrameNames
from everypoint.data.video.mask_reading import open_masks
from everypoint.data.video.paths import shown
from everypoint.data.video.sources.badja import is_joints
from everypoint.data.video.sources.discover import Entry
from everypoint.data.video.sources.tapvid import load_item
from everypoint.errors import InputError


def used_frames(meta: VideoMeta) -> np.ndarray:
    """Source frame numbers of the frames in use, int64 [T]."""
    return meta.start + meta.stride * np.arange(meta.frames)


def read_annotations(entry: Entry, meta: VideoMeta) -> tuple[np.ndarray, np.ndarray]:
    """The ground truth at the frames in use.

    Returns:
        points float32 [N, T, 2], raster (x, y) divided by the frame's (width, height), and occluded bool [N, T].
        N is 0 if the entry has no ground truth of every frame.

    Raises:
        InputError: the arrays are damaged, have a wrong shape, or do not cover all frames in use.
    """
    if reader := reader_of(entry):
        return scored_labels(reader, entry, meta.used_range, meta.original_size).annotations(meta.original_size)
    if entry.kind == "tapvid":
        item = load_item(entry.path, entry.key)
        name, points, occluded = f"entry {shown(entry.key)} of {shown(entry.path.name)}", item.points, item.occluded
    elif entry.annotations is not None and not is_joints(entry.annotations):
        name = shown(entry.annotations.name)
        points, occluded = load_annotations(entry.annotations, FrameNames(entry).count)
    else:
        return np.zeros((0, meta.frames, 2), np.float32), np.zeros((0, meta.frames), bool)
    used = used_frames(meta)
    if points.shape[1] <= used[-1]:
        why = f"it covers {points.shape[1]} frames, but frame {used[-1]} of the video is in use"
        raise InputError(f"{name} does not fit its video", why, "annotate every frame of the source")
    return np.ascontiguousarray(points[:, used]), np.ascontiguousarray(occluded[:, used])


def read_mask(entry: Entry, t: int, size: tuple[int, int]) -> np.ndarray | None:
    """The foreground mask at source frame ``t`` (not an index among the frames in use), bool [H, W] of ``size``.

    A single mask image applies to every frame. Returns None if the frame has no mask.
    """
    return None if entry.mask is None else open_masks(entry.mask, FrameNames(entry), size)(t)
