"""A table of matches that ``everypoint convert-omnimotion`` wrote, as a sparse source."""

from __future__ import annotations

from pathlib import Path

import numpy as np

from everypoint.base.artifacts.matches import Matches, load_matches, to_fixed
from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.video.sidecars import used_frames
from everypoint.errors import InputError
from everypoint.geometry import scale_index


def read_table(place: Path, meta: VideoMeta) -> Matches:
    """The matches between the frames in use, in pixels of the working frame.

    The table counts all frames of the source. Raises :class:`InputError` when it has fewer than are in use.
    """
    table, used = load_matches(place), used_frames(meta)
    if used[-1] >= table.frames:
        why = f"it covers {table.frames} frames and frame {used[-1]} of the video is in use"
        raise InputError(f"{place} does not fit the video", why, "convert the folder of this video")
    working = np.full(table.frames, -1, np.int32)
    working[used] = np.arange(len(used))
    pairs = working[table.pairs]
    keep = (pairs >= 0).all(axis=1)
    rows = np.repeat(keep, np.diff(table.offsets))

    def placed(xy: np.ndarray) -> np.ndarray:
        return to_fixed(scale_index(xy[rows], table.size, meta.size), meta.size)

    area = np.prod(meta.size) / np.prod(table.size)  # samplers compare valid_count with the pixels of the frame
    return Matches(
        pairs=pairs[keep],
        offsets=np.concatenate([[0], np.cumsum(np.diff(table.offsets)[keep])]).astype(np.int64),
        fixed_i=placed(table.xy_i),
        fixed_j=placed(table.xy_j),
        flags=table.flags[rows],
        score=table.score[rows],
        valid_count=np.ceil(table.valid_count[keep] * area).astype(np.int64),
        size=meta.size,
        frames=meta.frames,
    )
