"""Tracks from several frames, as Shape of Motion reads TAPIR's: https://github.com/vye16/shape-of-motion

The file ``QUERY_TARGET.npy`` has the tracks of one frame's queries in another frame, float32 [N, 4]: x and y with the
first pixel's centre at 0, the logit of an occlusion, and the logit of being far off. Its loader trusts a position, or
an occlusion, if the product of the two probabilities exceeds one half.
"""

import functools
import logging
import os
from pathlib import Path

import numpy as np

from everypoint.applications.exports.formats import check_replaceable
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.folder import FolderWriter
from everypoint.base.artifacts.stored_tracks import Tracks
from everypoint.config.applications.exports import SHAPE_OF_MOTION
from everypoint.data.video.frame_names import FrameNames
from everypoint.data.video.sources.discover import only_entry
from everypoint.data.video.sources.recording import as_recorded
from everypoint.errors import InputError
from everypoint.geometry import raster_to_index

CERTAIN = 10.0  # the logit of a probability of 1
MAX_FILES = 1_000_000

logger = logging.getLogger(__name__)


def save_shape_of_motion(out: Path, tracks: Tracks, video: str | os.PathLike[str] = "") -> int:
    """Write one file per query frame and target frame, and return their number. ``video`` gives the frames' names."""
    names, starts = _frame_names(tracks, video), np.unique(tracks.queries[:, 0]).astype(int).tolist()
    if not 0 < (count := len(starts) * len(names)) <= MAX_FILES:
        raise InputError(f"{out} would have {count:,} files", f"1 to {MAX_FILES:,} can be written", "use other frames")
    if len(starts) < len(names):
        message = "only %d of the %d frames have queries, but Shape of Motion reads all; track with every=1"
        logger.warning(message, len(starts), len(names))
    check_replaceable(out)
    folder = FolderWriter(out, {"format": SHAPE_OF_MOTION})
    folder.items.clear()  # what a killed export has left may be of other tracks
    for start in starts:
        rows = _rows(tracks.select(np.flatnonzero(tracks.queries[:, 0] == start)))
        for name, array in zip(names, rows, strict=True):
            folder.add(f"{names[start]}_{name}.npy", functools.partial(atomic.save_npy, array=array), resumable=False)
    folder.publish()
    return count


def _rows(tracks: Tracks) -> np.ndarray:
    """The rows float32 [T, N, 4] of some tracks. Our confidence is that of being visible and close."""
    certainty = np.where(tracks.visible, tracks.confidence, 1 - tracks.confidence).clip(0, 1)
    with np.errstate(divide="ignore"):
        far_off = np.log((1 - certainty) / certainty).clip(-CERTAIN, CERTAIN)
    occluded = np.where(tracks.visible, -CERTAIN, CERTAIN)
    return np.dstack([raster_to_index(tracks.xy), occluded, far_off]).astype(np.float32)


def _frame_names(tracks: Tracks, video: str | os.PathLike[str]) -> list[str]:
    names = FrameNames(as_recorded(only_entry(Path(video)), tracks.meta) if video else None)
    if 0 < names.count <= tracks.source_frames[-1]:
        raise InputError(f"{video} is not the video of these tracks", f"it has only {names.count} frames")
    return [names[t] for t in tracks.source_frames.tolist()]
