"""Long tracks from trained trackers and from files."""

from __future__ import annotations

import numpy as np

from everypoint.base.artifacts.long_tracks import LongTracks, joined
from everypoint.correspondences.features.compact import as_features
from everypoint.trackers.alignment.appearance import FeatureVolume
from everypoint.trackers.windows.ranges import sliding_windows


def given_tracks(
    xy: np.ndarray, visible: np.ndarray, like: LongTracks, least_similarity: float | None = None
) -> LongTracks:
    """Cut whole tracks [T, N, 2] into the windows of the tracks ``like``, without pieces that hardly show their point.

    With ``least_similarity``, a point is occluded where it looks less like it does in its first visible frame.
    """
    xy, features = np.nan_to_num(xy).astype(np.float32), as_features(like.appearance)
    if least_similarity is not None and features is not None:
        looks, first = FeatureVolume(features, like.size), visible.argmax(0)
        own = looks.at(first, xy[first, np.arange(len(first))])
        visible = visible & [(looks.at(t, at) * own).sum(-1) >= least_similarity for t, at in enumerate(xy)]
    parts = []
    for followed in sliding_windows(len(xy), like.span):
        times = slice(followed.start, followed.stop)
        kept = visible[times].sum(0) >= 2
        pieces = (np.ascontiguousarray(of[times, kept].swapaxes(0, 1)) for of in (xy, visible))
        parts.append(
            LongTracks(next(pieces), next(pieces), np.full(kept.sum(), times.start), like.appearance, like.size)
        )
    return joined(parts)
