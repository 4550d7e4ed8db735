"""Long tracks from trained trackers and from files."""

import numpy as np

from everypoint.base.artifacts.long_tracks import LongTracks, joined
from everypoint.trackers.windows.ranges import sliding_windows


def given_tracks(xy: np.ndarray, visible: np.ndarray, like: LongTracks) -> LongTracks:
    """Cut whole tracks [T, N, 2] into the windows of the tracks ``like``. A piece needs two visible frames."""
    xy = np.nan_to_num(xy).astype(np.float32)
    parts = []
    for followed in sliding_windows(len(xy), like.span):
        times = slice(followed.start, followed.stop)
        kept = visible[times].sum(0) >= 2
        pieces = (np.ascontiguousarray(of[times, kept].swapaxes(0, 1)) for of in (xy, visible))
        parts.append(
            LongTracks(next(pieces), next(pieces), np.full(kept.sum(), times.start), like.appearance, like.size)
        )
    return joined(parts)
