"""The one model of how neighbours move: a point goes with the support points that have moved like it.

Just before a point is lost its track is often on the occluder already, and so are the support points nearest to it. So
a wide region votes. A few that have come through, and still look like themselves, tell where the thing has gone.
"""

from __future__ import annotations

from collections.abc import Iterable

import numpy as np

from everypoint.base.track_arrays import TrackArrays, before_and_after
from everypoint.geometry import length
from everypoint.trackers.quick.refinement.support_points import LEAST_VOTES, Block, nearest_seen

CANDIDATES, VOTERS = 128, 8  # nearest support points, and the best of them, which vote
SPAN_FRAMES = 32  # frames on each side in which they are compared with the point
SAME_SPEED_PX = 2.0  # px per frame of difference at which a support point's weight is a quarter
UNLIKE_COSINE, ALIKE_COSINE = 0.22, 0.4  # with its start, between which a support point's weight rises ...
FAINT = 0.01  # ... from this share
WEAKEST = 0.002  # weight that counts
AGREEMENT_PX = 12.0  # between two motions at which they support each other by a quarter
STIFFNESS = 100.0  # px^2, resists changes of shape where the voters lie close together
POINTS_AT_ONCE = 64  # more would leave the processor's cache


def places_by_neighbours(
    tracks: np.ndarray,
    certain: np.ndarray,
    asked: np.ndarray,
    support: Iterable[Block],
    radius: float,
    voters: int = VOTERS,
) -> np.ndarray:
    """Where support points expect points, float32 [T, N, 2]; NaN where that is unknown or not ``asked`` [T, N].

    Args:
        tracks: [T, N, 2].
        certain: bool [T, N], where the tracks can be trusted.
        support: of the same video. They are not read if nothing is asked.
        radius: px around a point in which they count.
        voters: how many of them vote.
    """
    expected, reference = np.full(tracks.shape, np.nan, np.float32), _nearest(certain)
    for r in np.unique(reference[asked & certain.any(0)]).tolist():
        mine = asked & (reference == r)
        expected[mine] = motions(tracks, certain, mine, r, support, radius, voters)[:, 0]
    return expected


def affine_tracks(
    found: TrackArrays, queries: np.ndarray, support: Iterable[Block], radius: float, voters: int
) -> tuple[np.ndarray, np.ndarray]:
    """Where the support points around queries [N, 3] take them [T, N, 2], and how they deform them [T, N, 2, 2].

    Both are NaN where that is unknown. The tracks ``found`` only tell which support points move like a point.
    """
    own, motion = queries[:, 0].astype(int), np.empty((*found.visible.shape, 3, 2), np.float32)
    for r in np.unique(own).tolist():
        asked = np.broadcast_to(own == r, found.visible.shape)
        motion[asked] = motions(found.tracks, found.visible, asked, r, support, radius, voters)
    return motion[..., 0, :], np.eye(2, dtype=np.float32) + motion[..., 1:, :].swapaxes(-1, -2)


def motions(
    tracks: np.ndarray,
    certain: np.ndarray,
    asked: np.ndarray,
    r: int,
    support: Iterable[Block],
    radius: float,
    voters: int,
    along: np.ndarray | None = None,
) -> np.ndarray:
    """The affine motions [m, 3, 2] since frame r of the m positions that are ``asked``; NaN where they are unknown.

    A motion carries the offset (dx, dy) from a point in frame r to ``(1, dx, dy) @ motion + (dx, dy)``. Points on lines
    with the directions ``along`` [N, 2] are compared with support points across these alone.
    """
    points = np.flatnonzero(asked.any(0))
    found, asked = np.full((len(tracks), len(points), 3, 2), np.nan, np.float32), asked[:, points]
    if len(points) and (near := nearest_seen(support, r, tracks[r, points], CANDIDATES, radius)):
        (first, seen), members, distance = near
        frames, start = slice(first, first + len(seen.visible)), r - first
        for part in (slice(n, n + POINTS_AT_ONCE) for n in range(0, len(points), POINTS_AT_ONCE)):
            xy, line = tracks[frames, points[part]], None if along is None else along[points[part]]
            weight = _coherence(xy, certain[frames, points[part]], seen, members[part], start, line)
            weight /= 1 + distance[part] / (radius / 4)
            t, n = np.nonzero(asked[frames, part])
            found[frames, part][t, n] = _voted(seen, start, t, members[part][n], weight[n], xy[start, n], voters)
    return found[asked]


def _nearest(certain: np.ndarray) -> np.ndarray:
    """The nearest frame int [T, N] in which each point is certain.

    >>> _nearest(np.array([[0], [1], [0], [0], [0], [1]], bool)).ravel()
    array([1, 1, 1, 1, 5, 5])
    """
    t = np.arange(len(certain))[:, None]
    before, after = before_and_after(certain)
    return np.where(t - before <= after - t, before, after).clip(min=-1).astype(int)


def _coherence(
    xy: np.ndarray, certain: np.ndarray, seen: TrackArrays, members: np.ndarray, r: int, along: np.ndarray | None
) -> np.ndarray:
    """How much, 0..1, support points [n, K] have moved like points [F, n, 2] since frame r, where ``certain``."""
    total, count = np.full(members.shape, SAME_SPEED_PX), np.full(members.shape, 0.5)  # little is known without frames
    offset = seen.tracks[r, members] - xy[r, :, None]
    for t in range(max(0, r - SPAN_FRAMES), min(len(xy), r + SPAN_FRAMES + 1)):
        if t != r and len(rows := np.flatnonzero(certain[t])):
            both = seen.visible[t][members[rows]]
            apart = seen.tracks[t][members[rows]] - xy[t, rows, None] - offset[rows]
            if along is not None:
                apart -= along[rows, None] * np.vecdot(along[rows, None], apart)[..., None]
            total[rows] += both * np.hypot(apart[..., 0], apart[..., 1]) / abs(t - r)
            count[rows] += both
    return _support(total / count / SAME_SPEED_PX)


def _voted(
    seen: TrackArrays, r: int, t: np.ndarray, members: np.ndarray, weight: np.ndarray, xy: np.ndarray, voters: int
) -> np.ndarray:
    """The :func:`motions` of points [m, 2] from frame r to frames t [m], by support points [m, K] with weights.

    Each is that of the heaviest group of voters that agree.
    """
    alike = (seen.confidence[t[:, None], members] - UNLIKE_COSINE) / (ALIKE_COSINE - UNLIKE_COSINE)
    weight = weight * seen.visible[t[:, None], members] * (FAINT + alike.clip(0, 1) ** 2)
    best = np.argsort(-weight, axis=1, kind="stable")[:, :voters]
    members, weight = (np.take_along_axis(of, best, 1) for of in (members, weight * (weight > WEAKEST)))
    offset = seen.tracks[r, members] - xy[:, None]  # [m, V, 2]
    moved = seen.tracks[t[:, None], members] - offset  # where each says that the point is
    agree = _support(length(moved[:, :, None] - moved[:, None]) / AGREEMENT_PX)
    share = agree[np.arange(len(t)), np.matvec(agree, weight).argmax(1)]
    basis = np.concatenate([np.ones((*weight.shape, 1)), offset], -1)
    for _ in range(3):
        counts = weight * share + 1e-12
        weighted = basis.swapaxes(1, 2) * (counts / counts.sum(1, keepdims=True))[:, None]
        motion = np.linalg.solve(weighted @ basis + np.diag([0, STIFFNESS, STIFFNESS]), weighted @ moved)
        share = _support(length(basis @ motion - moved) / AGREEMENT_PX)
    motion[(weight > 0).sum(1) < LEAST_VOTES] = np.nan
    return motion


def _support(distance: np.ndarray) -> np.ndarray:
    return 1 / (1 + distance**2) ** 2
