"""Tracks with a horizon: row k of their arrays [h, N] is k frames after each point's own query.

Their ``meta`` has the ``horizon`` h and the ``clip_frames``. Rows beyond the clip's end repeat the last position, and
are occluded.
"""

from dataclasses import replace
from typing import Any

import numpy as np

from everypoint.base.artifacts.stored_tracks import Tracks, bounds_of
from everypoint.errors import InputError

MAX_POSITIONS = 100_000_000  # of one clip: 1.7 GB
MAX_SHOWN_POSITIONS = 10_000_000


def clip_frames(tracks: Tracks) -> int:
    """The number of frames of the clip that any tracks belong to."""
    return bounds_of(tracks).frames


def frame_numbers(tracks: Tracks) -> np.ndarray:
    """The frame of each position of any tracks, int32 with the shape of ``visible``."""
    first = tracks.queries[:, 0] if "horizon" in tracks.meta else np.zeros(len(tracks.queries))
    return (np.arange(len(tracks.xy))[:, None] + first).astype(np.int32)


def inside_clip(tracks: Tracks) -> np.ndarray:
    """Which positions are no padding."""
    return frame_numbers(tracks) < clip_frames(tracks)


def padded[AnyTracks: Tracks](tracks: AnyTracks, is_known: np.ndarray) -> AnyTracks:
    """The same tracks, occluded and without confidence wherever they are not known."""
    error = np.where(is_known, tracks.error, np.float32(np.nan))
    return replace(tracks, visible=tracks.visible & is_known, confidence=tracks.confidence * is_known, error=error)


def unrolled[AnyTracks: Tracks](tracks: AnyTracks) -> AnyTracks:
    """Ordinary tracks [T, N], which stand still and are occluded outside their horizon."""
    if "horizon" not in tracks.meta:
        return tracks
    if clip_frames(tracks) * len(tracks.queries) > MAX_POSITIONS:
        why = f"they would have more than {MAX_POSITIONS:,} positions"
        raise InputError("these tracks cannot be extended to all frames", why, "select some of them in Python")
    steps = np.arange(clip_frames(tracks))[:, None] - tracks.queries[:, 0].astype(int)
    nearest = steps.clip(0, len(tracks.xy) - 1), np.arange(len(tracks.queries))
    fields: dict[str, Any] = {name: getattr(tracks, name)[nearest] for name in ("xy", "visible", "confidence", "error")}
    meta = {key: value for key, value in tracks.meta.items() if key not in ("horizon", "clip_frames")}
    return padded(replace(tracks, **fields, meta=meta), nearest[0] == steps)


def for_display[AnyTracks: Tracks](tracks: AnyTracks) -> AnyTracks:
    """The same for pictures: only the points of query frames whose horizons do not overlap."""
    if "horizon" not in tracks.meta:
        return tracks
    starts: list[float] = []
    for t in np.unique(tracks.queries[:, 0]):
        if not starts or t >= starts[-1] + len(tracks.xy):
            starts.append(t)
    columns = np.flatnonzero(np.isin(tracks.queries[:, 0], starts))
    return unrolled(tracks.select(columns[: max(1, MAX_SHOWN_POSITIONS // clip_frames(tracks))]))
