"""Decodes the frames of a data set's clip again, which the data set does not store."""

from __future__ import annotations

import os
import re
from pathlib import Path

import numpy as np

from everypoint.artifacts.stored_tracks import Tracks
from everypoint.artifacts.video import VideoMeta
from everypoint.config.sections import FramesOptions
from everypoint.errors import InputError, shown
from everypoint.video.decode import read_frames
from everypoint.video.discover import Entry
from everypoint.video.paths import is_image_name
from everypoint.video.tiff import is_stack


def entry_of(name: str, source: str) -> Entry:
    """The source that the table names; raises :class:`InputError` if it is gone."""
    path = Path(source)
    if not os.path.exists(path):  # the table has escapes in place of bytes that are not UTF-8
        path = Path(re.sub(r"\\u(dc[89a-f][0-9a-f])", lambda match: chr(int(match[1], 16)), source))
    if not os.path.exists(path):
        why = f"{shown(source)} has been moved or deleted"
        raise InputError(f"the frames of {name} cannot be read", why, "run everypoint on the clips where they are now")
    is_images = path.is_dir() or (is_image_name(path.name) and not is_stack(path))
    return Entry(name, "images" if is_images else "video", path)


def frames_options(tracks: Tracks) -> FramesOptions:
    """The options that read the frames of these tracks at their working size."""
    used = {"start": tracks.meta["start"], "stride": tracks.meta["stride"], "max_frames": len(tracks.xy)}
    return FramesOptions.model_validate(used | {"resize": tracks.meta["working_size"], "on_cut": "ignore"})


def frames_of(entry: Entry, tracks: Tracks) -> np.ndarray:
    """The frames uint8 [T, H, W, 3] that were tracked; raises :class:`InputError` if the source has changed."""
    frames, meta = read_frames(entry, frames_options(tracks))
    check_unchanged(entry, tracks, meta)
    return frames


def check_unchanged(entry: Entry, tracks: Tracks, meta: VideoMeta) -> None:
    """Raise :class:`InputError` unless the video that was just read is the one that was tracked."""
    if (meta.source_hash, meta.frames) != (tracks.meta["source_hash"], len(tracks.xy)):
        why = f"{shown(entry.path)} has changed since it was tracked"
        raise InputError(f"the frames of {entry.name} do not fit its tracks", why, "run the workflow again")
