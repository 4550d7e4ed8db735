"""Tracks of a trained tracker as evidence beside the flows, and how far each of them can be trusted.

Such a tracker compares every frame with the query's own, so it finds points again after an occlusion and does not
drift. Flows are more exact from frame to frame. A track that trembles and contradicts them is
poor; then the flows are better off alone.
"""

from __future__ import annotations

from typing import NamedTuple

import numpy as np

from everypoint.chaining.evidence import Evidence
from everypoint.geometry import length
from everypoint.track_arrays import TrackArrays

MIN_ERROR_PX = 1.0  # by which a good tracker is off, far from the query
MAX_ERROR_PX = 2.5  # from which on a track does not count
MAX_CYCLE_PX = 1.0  # of forward-backward error up to which a flow can judge a step
OF_STEP, OF_BEND = 1.67, 2.88  # median length that noise of 1 px has in a step, and in the bend of three places


class LearnedTracks(NamedTuple):
    """Tracks of N queries over T frames."""

    tracks: TrackArrays  # not visible where they do not count
    error: np.ndarray  # float32 [N], px by which each track is taken to be off

    @property
    def suits(self) -> np.ndarray:
        """Whether each track counts, bool [N]."""
        return self.error <= MAX_ERROR_PX


def rate_learned_tracks(tracks: TrackArrays, evidence: Evidence) -> LearnedTracks:
    """Estimate the noise of tracks: by the flows between neighbouring frames, or by how much the tracks tremble.

    Flows can be wrong and motion uneven, so the lower estimate counts.
    """
    seen, xy = tracks.visible, tracks.tracks
    apart = np.full(seen.shape, np.nan)
    for t in range(len(xy) - 1):
        rows = np.flatnonzero(seen[t] & seen[t + 1])
        if len(rows) and evidence.both_ways(t, t + 1):
            there, error = evidence.step(t, t + 1, xy[t, rows])
            apart[t, rows] = np.where(error <= MAX_CYCLE_PX, length(there - xy[t + 1, rows]), np.nan)
    bend = length(xy[2:] - 2 * xy[1:-1] + xy[:-2])
    bend = np.where(seen[2:] & seen[1:-1] & seen[:-2], bend, np.nan)
    error = np.fmin(_median(apart) / OF_STEP, _median(bend) / OF_BEND)
    error = np.maximum(np.nan_to_num(error, nan=MIN_ERROR_PX), MIN_ERROR_PX).astype(np.float32)
    return LearnedTracks(tracks._replace(visible=seen & (error <= MAX_ERROR_PX)), error)


def _median(values: np.ndarray) -> np.ndarray:
    """Median of the known values [T, N] of each column; NaN where there are none."""
    found, known = np.full(values.shape[1], np.nan), np.isfinite(values).any(0)
    found[known] = np.nanmedian(values[:, known], axis=0)
    return found
