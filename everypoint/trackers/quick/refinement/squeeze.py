"""Points that something pushes ahead of its edge, found by how the flows squeeze their surroundings.

At the front edge of a moving thing the flows change from its motion to that of what it covers. A point that it covers
is carried along in between, and there and back the flows agree. But what was around the point is squeezed together,
more with every frame. Around thin things flows change as well, but these go on looking like themselves.
"""

from __future__ import annotations

import numpy as np

from everypoint.base.track_arrays import TrackArrays
from everypoint.trackers.alignment.appearance import Appearance
from everypoint.trackers.chaining.evidence import Evidence

REACH_PX = 4.0  # to each side of a point over which flows are compared
SQUEEZED_SHARE = 0.15  # of its width that is left of a point's surroundings, in the direction in which least is left
UNLIKE_COSINE = 0.3  # cosine with its typical looks under which a squeezed point is covered

_SIDES = np.float32([[REACH_PX, 0], [-REACH_PX, 0], [0, REACH_PX], [0, -REACH_PX]])


def dragged_by_occluder(
    found: TrackArrays, queries: np.ndarray, evidence: Evidence, appearance: Appearance
) -> np.ndarray:
    """Visible points bool [T, N] of queries [N, 3] (t, x, y index) that ride on the edge of what covers them."""
    covered = found.visible & (appearance.likeness(appearance.typical(found), found.tracks) < UNLIKE_COSINE)
    rows = np.flatnonzero(covered.any(0))  # most points look like themselves all the time
    some = found.columns(rows)
    covered[:, rows] &= widths(some, queries[rows, 0].astype(int), evidence) < SQUEEZED_SHARE
    return covered


def widths(found: TrackArrays, own: np.ndarray, evidence: Evidence) -> np.ndarray:
    """How much is left [T, N] of the width of each point's surroundings since its query, where least is left.

    Args:
        found: the tracks. Where a point is hidden, its surroundings count as unchanged.
        own: int [N], the frames of the queries.
        evidence: the flows, of which those between neighbouring frames are read.
    """
    frames, count = found.visible.shape
    shape = np.broadcast_to(np.eye(2), (frames, count, 2, 2)).copy()  # maps what was around a query to what is now
    for direction in (1, -1):
        for t in range(frames)[::direction][1:]:
            before, rows = t - direction, np.flatnonzero((t - own) * direction > 0)
            shape[t, rows] = shape[before, rows]
            rows = rows[found.visible[t, rows] & found.visible[before, rows]]
            if len(rows) and evidence.store.has(before, t):
                shape[t, rows] = _change(evidence, before, t, found.tracks[before, rows]) @ shape[before, rows]
    return np.linalg.svd(shape, compute_uv=False)[..., 1]


def _change(evidence: Evidence, i: int, j: int, xy: np.ndarray) -> np.ndarray:
    """The linear map [n, 2, 2] by which the surroundings of points [n, 2] change from frame i to frame j."""
    flow = evidence.store.sample(i, j, (xy[:, None] + _SIDES).reshape(-1, 2)).reshape(-1, 4, 2)
    across, down = flow[:, 0] - flow[:, 1], flow[:, 2] - flow[:, 3]
    return np.nan_to_num(np.stack([across, down], axis=-1) / (2 * REACH_PX)) + np.eye(2)
