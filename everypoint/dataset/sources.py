"""Decodes the frames of a data set's clip again, which the data set does not store."""

import json
import os
import re
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any

import numpy as np

from everypoint.base.artifacts.horizons import clip_frames
from everypoint.base.artifacts.stored_tracks import Tracks
from everypoint.base.artifacts.video import VideoMeta, digest_of
from everypoint.config.sections import FramesOptions
from everypoint.data.video.decoding.decode import read_frames
from everypoint.data.video.decoding.tiff import is_stack
from everypoint.data.video.paths import is_image_name
from everypoint.data.video.sources.discover import Entry
from everypoint.data.video.sources.identity import as_hashed, read_hashed_range
from everypoint.data.video.sources.names import Kind
from everypoint.data.video.sources.recording import as_recorded
from everypoint.errors import InputError, shown

MEMBER_KINDS: dict[str, Kind] = {".tar": "tar", ".hdf5": "hdf5", ".h5": "hdf5", ".parquet": "parquet"}


def entry_of(name: str, source: str) -> Entry:
    """The source that the table names; raises :class:`InputError` if it is gone."""
    path = Path(source)
    if not os.path.exists(path):  # the table has escapes in place of bytes that are not UTF-8
        path = Path(_unescaped(source))
    if not os.path.exists(path):
        why = f"{shown(source)} has been moved or deleted"
        raise InputError(f"the frames of {name} cannot be read", why, "run everypoint on the clips where they are now")
    is_images = path.is_dir() or (is_image_name(path.name) and not is_stack(path))
    return Entry(name, "images" if is_images else "video", path)


def _unescaped(text: str) -> str:
    return re.sub(r"\\u(dc[89a-f][0-9a-f])", lambda match: chr(int(match[1], 16)), text)


def entry_of_row(row: Mapping[str, Any]) -> Entry:
    """The source of a tracked clip, which may be a container's member or a range."""
    entry = entry_of(row["name"], row["source"])
    if row.get("member"):
        kind = MEMBER_KINDS.get(entry.path.suffix.lower(), "tapvid")
        entry = replace(entry, kind=kind, key=_unescaped(row["member"]))
    recorded = json.loads(row["meta"])
    return as_hashed(as_recorded(entry, recorded), recorded["source_hash"])


def frames_options(tracks: Tracks) -> FramesOptions:
    """The options that read the frames of these tracks at their working size."""
    used = {"start": tracks.meta["start"], "stride": tracks.meta["stride"], "max_frames": clip_frames(tracks)}
    return FramesOptions.model_validate(used | {"resize": tracks.meta["working_size"], "on_cut": "ignore"})


def frames_of(entry: Entry, tracks: Tracks) -> np.ndarray:
    """The frames uint8 [T, H, W, 3] that were tracked; raises :class:`InputError` if the source has changed."""
    options = frames_options(tracks)
    if (frames := read_hashed_range(entry, tracks.meta["source_hash"], options)) is not None:
        return frames
    frames, meta = read_frames(entry, options)
    check_unchanged(entry, tracks, meta)
    return frames


def check_unchanged(entry: Entry, tracks: Tracks, meta: VideoMeta) -> None:
    """Raise :class:`InputError` unless the video that was just read is the one that was tracked."""
    if (digest_of(meta.source_hash), meta.frames) != (digest_of(tracks.meta["source_hash"]), clip_frames(tracks)):
        why = f"{shown(entry.path)} has changed since it was tracked"
        raise InputError(f"the frames of {entry.name} do not fit its tracks", why, "run the workflow again")
