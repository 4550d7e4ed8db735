"""The frames from which tracks were made, read again at their own size, and held still."""

import contextlib
import os
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import cv2
import numpy as np

from everypoint import geometry
from everypoint.applications.measure.plane import Plane
from everypoint.applications.measure.units import pixel_aspect
from everypoint.base.artifacts.stored_tracks import Tracks
from everypoint.base.artifacts.video import hashes_conflict
from everypoint.config.sections import FramesOptions
from everypoint.data.video.reader import Reader
from everypoint.data.video.sources.discover import only_entry
from everypoint.data.video.sources.identity import as_hashed
from everypoint.data.video.sources.recording import as_recorded
from everypoint.data.video.writing.encode import write_like_source
from everypoint.errors import InputError


@contextlib.contextmanager
def footage(video: str | os.PathLike[str], tracks: Tracks) -> Iterator[Reader]:
    """The tracked frames of a video; raises :class:`InputError` if it is not the tracked one."""
    used = {name: tracks.meta[name] for name in ("start", "stride") if name in tracks.meta}
    options = FramesOptions.model_validate(used | {"max_frames": len(tracks.xy), "max_side": None, "on_cut": "ignore"})
    entry = as_hashed(as_recorded(only_entry(Path(video)), tracks.meta), tracks.meta.get("source_hash", ""))
    with contextlib.closing(Reader(entry, options, megabytes=200)) as frames:
        if (len(frames), frames.meta.size) != (len(tracks.xy), tracks.frame_size):
            height, width = tracks.frame_size
            raise InputError(
                f"{video} is not the video of these tracks", f"they have {len(tracks.xy)} frames of {width}x{height}"
            )
        from_array = tracks.meta.get("video") == "frames" != frames.meta.name  # whose hash is that of its pixels
        known = tracks.meta.get("source_hash")
        if known and not from_array and hashes_conflict(known, frames.meta.source_hash):
            why = "it is another video of the same size, or has been changed or converted since"
            raise InputError(f"{video} is not the video of these tracks", why, "name the file that was tracked")
        yield frames


def save_stabilised(path: Path, plane: Plane, video: str | os.PathLike[str], perspective: bool = False) -> None:
    """Write an MP4 in which the surface stays as it is in the reference frame. What the camera missed is black."""
    tracks, to_raster = plane.tracks, np.eye(3)
    to_raster[:2, 2] = geometry.index_to_raster(np.zeros(2))
    matrices = np.linalg.inv(to_raster) @ (plane.homographies if perspective else plane.similarities) @ to_raster
    with footage(video, tracks) as frames:
        still = (_warped(frames[t], matrices[t], tracks.meta.get("picture")) for t in range(len(frames)))
        meta = replace(frames.meta, pixel_aspect=pixel_aspect(tracks))
        write_like_source(path, still, meta, as_recorded(only_entry(Path(video)), tracks.meta), crf=16)


def _warped(frame: np.ndarray, matrix: np.ndarray, picture: list[float] | None) -> np.ndarray:
    """A frame whose pixel p shows what was at ``matrix`` p. Bars around the picture stay in place, with their text."""
    left, top, right, bottom = map(round, picture or (0, 0, *frame.shape[1::-1]))
    corner, moved = np.array([[1, 0, left], [0, 1, top], [0, 0, 1]]), frame.copy()
    inner, flags = np.linalg.inv(corner) @ matrix @ corner, cv2.INTER_CUBIC | cv2.WARP_INVERSE_MAP
    size = right - left, bottom - top
    moved[top:bottom, left:right] = cv2.warpPerspective(frame[top:bottom, left:right], inner, size, flags=flags)
    return moved
