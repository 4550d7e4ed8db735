"""Predicts a point by the affine motion of the support points that have moved like it.

Just before a point is lost its track is often on the occluder already, and so are the support points nearest to it. So
a wide region votes. A few that have come through, and still look like themselves, tell where the thing has gone.
"""

from collections.abc import Iterable

import numpy as np

from everypoint.base.host.threads import for_each
from everypoint.base.track_arrays import TrackArrays, batches
from everypoint.geometry import length
from everypoint.trackers.alignment.lines import slid
from everypoint.trackers.quick.support_points import MIN_VOTES, Block, nearest_seen, textured_in

CANDIDATES, VOTERS = 128, 24  # nearest support points, and the best of them, which vote
SPAN_FRAMES = 32  # frames on each side in which they are compared with the point
SAME_SPEED_PX = 2.0  # px per frame of difference at which a support point's weight is a quarter
UNLIKE_COSINE, ALIKE_COSINE = 0.22, 0.4  # with its start, between which a support point's weight rises ...
FAINT = 0.01  # ... from this share
WEAKEST = 0.002  # weight that counts
AGREEMENT_PX = 12.0  # between two motions at which they support each other by a quarter
STIFFNESS = 100.0  # px^2, resists changes of shape where the voters lie close together
POINTS_AT_ONCE = 64  # more would leave the processor's cache


def slid_along_lines(
    found: TrackArrays, images: np.ndarray, queries: np.ndarray, along: np.ndarray, support: Iterable[Block]
) -> TrackArrays:
    """Resolve the aperture problem for the queries [N, 3] on an edge or a cable, whose direction is ``along`` [N, 2].

    Flows are right across a line, but arbitrary along it. So a point stays on its line, and moves as far along it as
    the textured support points do that move across it in the same way. ``along`` is 0 for all other points.
    """
    tracks, on_line = found.tracks.copy(), along.any(1)
    for r in np.unique(queries[on_line, 0]).astype(int).tolist():
        rows, textured = np.flatnonzero(on_line & (queries[:, 0] == r)), textured_in(support, r, images[r])
        goals = affine_tracks(found.columns(rows), queries[rows], [textured], max(images.shape[1:3]), along[rows])[0]
        for t, is_known in enumerate(np.isfinite(goals[..., 0])):
            if t != r and is_known.any():
                tracks[t, rows[is_known]] = slid(images[t], tracks[t, rows[is_known]], goals[t, is_known])
    return found._replace(tracks=tracks)


def affine_tracks(
    found: TrackArrays, queries: np.ndarray, support: Iterable[Block], radius: float, along: np.ndarray | None = None
) -> tuple[np.ndarray, np.ndarray]:
    """Where the support points around queries [N, 3] take them [T, N, 2], and how they deform them [T, N, 2, 2].

    Both are NaN where that is unknown. The tracks ``found`` only tell which support points move like a point, and only
    those within the ``radius`` in px count. Motion in the directions ``along`` [N, 2] is not compared.
    """
    motion = np.full((*found.visible.shape, 3, 2), np.nan, np.float32)

    def from_frame(r: int) -> None:
        points = np.flatnonzero(queries[:, 0] == r)
        if not (near := nearest_seen(support, r, found.tracks[r, points], CANDIDATES, radius)):
            return
        (first, seen), members, distance = near
        frames, start = slice(first, first + len(seen.visible)), r - first

        def vote(part: slice) -> None:
            xy, visible = found.tracks[frames, points[part]], found.visible[frames, points[part]]
            weight = _coherence(xy, visible, seen, members[part], start, None if along is None else along[points[part]])
            weight /= 1 + distance[part] / (radius / 4)
            t, n = np.indices(visible.shape).reshape(2, -1)
            motion[first + t, points[part][n]] = _voted(seen, start, t, members[part][n], weight[n], xy[start, n])

        for_each(vote, batches(len(points), POINTS_AT_ONCE))

    for_each(from_frame, np.unique(queries[:, 0]).astype(int).tolist())
    return motion[..., 0, :], np.eye(2, dtype=np.float32) + motion[..., 1:, :].swapaxes(-1, -2)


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
    seen: TrackArrays, r: int, t: np.ndarray, members: np.ndarray, weight: np.ndarray, xy: np.ndarray
) -> np.ndarray:
    """The affine motions [m, 3, 2] of points [m, 2] from frame r to frames t [m], by support points [m, K].

    A motion carries the offset (dx, dy) from a point in frame r to ``(1, dx, dy) @ motion + (dx, dy)``. Each is that of
    the heaviest group of voters that agree, and NaN if there are too few.
    """
    cosine = seen.confidence[t[:, None], members]  # a support point's confidence is its features' cosine with its start
    alike = (cosine - UNLIKE_COSINE) / (ALIKE_COSINE - UNLIKE_COSINE)
    weight = weight * seen.visible[t[:, None], members] * (FAINT + alike.clip(0, 1) ** 2)
    best = np.argsort(-weight, axis=1, kind="stable")[:, :VOTERS]
    members, weight = (np.take_along_axis(of, best, 1) for of in (members, weight * (weight > WEAKEST)))
    offset = seen.tracks[r, members] - xy[:, None]  # [m, V, 2]
    votes = seen.tracks[t[:, None], members] - offset  # where each voter says that the point is
    agreement = _support(length(votes[:, :, None] - votes[:, None]) / AGREEMENT_PX)
    leader = np.matvec(agreement, weight).argmax(1)  # the voter with which the most weight agrees
    inliers = agreement[np.arange(len(t)), leader]
    basis = np.concatenate([np.ones((*weight.shape, 1)), offset], -1)
    for _ in range(3):  # iteratively reweighted ridge regression
        weights = weight * inliers + 1e-12
        weighted = basis.swapaxes(1, 2) * (weights / weights.sum(1, keepdims=True))[:, None]
        motion = np.linalg.solve(weighted @ basis + np.diag([0, STIFFNESS, STIFFNESS]), weighted @ votes)
        inliers = _support(length(basis @ motion - votes) / AGREEMENT_PX)
    motion[(weight > 0).sum(1) < MIN_VOTES] = np.nan
    return motion


def _support(distance: np.ndarray) -> np.ndarray:
    return 1 / (1 + distance**2) ** 2
