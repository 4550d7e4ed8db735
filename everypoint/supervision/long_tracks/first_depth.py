"""A first depth from long tracks alone: -1 is near, 1 is far.

A bijection can only move two surfaces apart if they lie at different depths, and training does not find these depths by
itself. So each track starts the nearer, the faster it moves against the camera. That order is wrong where something
slow stands in front of something fast. Tracks are therefore grouped by their motion, and a group that clearly occludes
faster ones goes to the very front, where its depth is no other surface's.

A track that is merely lost also votes, for whatever is seen nearest to it. That is mostly the background, so a group
needs votes in proportion to its area. Of a group that has too few, only the places where they gather go to the front,
such as a pole that stands as still as the wall behind it.
"""

import cv2
import numpy as np
from scipy.spatial import cKDTree

from everypoint.base.artifacts.long_tracks import LongTracks

RANGE = 0.8  # between what stands still and what is fastest
SPREAD = 1.4  # of the result, between the nearest and the farthest
GROUPS, ROUNDS = 12, 8  # of k-means
AHEAD = 2  # frames after its end at which a track's occluder is looked for
FRONT = -0.8  # depth of slow things that occlude faster ones
LEAST_SPEED = 1.0  # px per frame; smaller differences may be noise
ALIKE = 0.5  # share of the usual speed by which the motions of one surface differ
CLEARLY, LEAST_VOTES = 2.0, 0.05  # an occluder has this many times the votes against it, and this share of all
GROUP_VOTES = 0.12  # net votes per track that would cover a group's area, if tracks were spread evenly
LOCAL_VOTES, NEIGHBOURS = 0.5, 8  # net votes per track, among so many neighbours
EVERY_FRAMES, GRID_PX = 4, 16  # between the samples of areas and neighbours
CELL = 6  # px of the maps, which cannot be finer than the tracks


def track_depths(tracks: LongTracks, camera: np.ndarray) -> np.ndarray:
    """One depth [N] per track; the affine maps ``camera`` [T, 3, 3] take all frames into one plane."""
    times = tracks.first[:, None] + np.arange(tracks.span)
    x, y = tracks.xy.transpose(2, 0, 1)
    world = np.stack([row[times, 0] * x + row[times, 1] * y + row[times, 2] for row in camera.swapaxes(0, 1)[:2]], -1)
    known = tracks.visible[:, 1:] & tracks.visible[:, :-1]
    velocity = (np.diff(world, axis=1) * known[..., None]).astype(np.float32)
    speeds = np.sort(np.where(known, np.linalg.norm(velocity, axis=-1), np.nan), axis=1)
    # The median, because occluders drag tracks briefly.
    speed = np.nan_to_num(speeds[np.arange(len(speeds)), known.sum(1) // 2])
    scale = max(float(np.percentile(speed, 80)), LEAST_SPEED)
    depth = RANGE * (0.5 - np.tanh(speed / scale))
    member, apart = _groups(tracks, velocity, known, speed)
    depth = np.where(_in_front(tracks, depth, member, apart < ALIKE * scale), FRONT + depth / 3, depth)
    near, far = np.percentile(depth, (0.5, 99.5))
    return np.clip((depth - (near + far) / 2) * (SPREAD / max(far - near, RANGE)), -1, 1)


def _in_front(tracks: LongTracks, depth: np.ndarray, member: np.ndarray, alike: np.ndarray) -> np.ndarray:
    """Which tracks [N] occlude others that are nearer by ``depth`` [N], with their whole group or their neighbours.

    ``member`` [N, G] assigns the tracks to groups, and ``alike`` [G, G] tells which groups move as one.
    """
    hidden, occluder = _occlusions(tracks)
    votes = member[occluder].T @ member[hidden]  # [G, G]: the row's group occludes the column's
    group_depth = depth @ member / np.maximum(member.sum(0), 1e-6)
    net = _net_votes(group_depth, votes, alike)
    occludes = net > LEAST_VOTES * ((votes * ~alike).sum() + 100)
    as_a_whole = occludes & (net > GROUP_VOTES * len(depth) * (alike @ (_areas(tracks) @ member)))
    per_track = np.bincount(occluder, minlength=len(depth)) - CLEARLY * np.bincount(hidden, minlength=len(depth))
    return (member @ as_a_whole > 0.5) | (_local_means(tracks, per_track, member @ occludes > 0.5) > LOCAL_VOTES)


def _groups(
    tracks: LongTracks, velocity: np.ndarray, known: np.ndarray, speed: np.ndarray
) -> tuple[np.ndarray, np.ndarray]:
    """Soft k-means of velocities [N, L - 1, 2] where they are ``known``.

    Returns how much each track belongs to each group [N, G], and the differences [G, G] of the groups' velocities.
    """
    rank = speed.argsort().argsort() * GROUPS // len(speed)
    member = np.eye(GROUPS, dtype=np.float32)[rank]
    windows = [(slice(t, t + tracks.span - 1), tracks.first == t) for t in np.unique(tracks.first)]
    parts = [(times, rows, velocity[rows], known[rows].astype(np.float32)) for times, rows in windows]
    distance = np.zeros_like(member)
    for _ in range(ROUNDS):
        total, count = np.zeros((GROUPS, tracks.frames - 1, 2), np.float32), np.zeros((GROUPS, tracks.frames - 1))
        for times, rows, own, counts in parts:
            total[:, times] += np.tensordot(member[rows], own, (0, 0))
            count[:, times] += member[rows].T @ counts
        centre = (total / (count[..., None] + 1e-3)).astype(np.float32)
        for times, rows, own, counts in parts:
            square = counts @ (centre[:, times] ** 2).sum(-1).T - 2 * np.tensordot(own, centre[:, times], ((1, 2),) * 2)
            square += (own**2).sum((1, 2))[:, None]
            distance[rows] = np.maximum(square, 0) / np.maximum(counts.sum(1, keepdims=True), 1)
        member = (distance + 0.1 * LEAST_SPEED**2) ** -3
        member /= member.sum(1, keepdims=True)
    both = np.minimum(count[:, None], count) + 1e-6
    return member, (np.linalg.norm(centre[:, None] - centre, axis=-1) * both).sum(-1) / both.sum(-1)


def _occlusions(tracks: LongTracks) -> tuple[np.ndarray, np.ndarray]:
    """Tracks [M] that end, in either direction of time, and those that are seen where they would have gone."""
    pairs = [np.zeros((2, 0), int)]
    for t in range(tracks.frames):
        for way in (1, -1):
            before, after = t - way, t + AHEAD * way
            if not 0 <= min(before, after) <= max(before, after) < tracks.frames:
                continue
            (rows, last, here), (others, start, there) = tracks.shown(before, t), tracks.shown(after - way, after)
            column = after - tracks.first[rows]
            ends = (column >= 0) & (column < tracks.span) & ~tracks.visible[rows, column % tracks.span]
            expected, step = (here + AHEAD * (here - last))[ends], (here - last)[ends]
            if len(others) and ends.any():
                nearest = cKDTree(there, balanced_tree=False).query(expected)[1]
                counts = np.linalg.norm((there - start)[nearest] - step, axis=-1) > LEAST_SPEED
                counts &= ((expected >= 0) & (expected < tracks.size[::-1])).all(-1)
                pairs.append(np.stack([rows[ends][counts], others[nearest[counts]]]))
    hidden, occluder = np.concatenate(pairs, axis=1)
    return hidden, occluder


def _net_votes(depth: np.ndarray, votes: np.ndarray, alike: np.ndarray) -> np.ndarray:
    """The votes [G] that groups occlude what is nearer so far, minus those against. ``alike`` ones go together."""
    votes = votes * ~alike
    wrongly, hidden = (votes * (depth[:, None] > depth)).sum(1), (votes * (depth[:, None] < depth)).sum(0)
    return alike @ (wrongly - CLEARLY * hidden)


def _areas(tracks: LongTracks) -> np.ndarray:
    """The share [N] of the video's pixels to which each track is the nearest visible one."""
    grid, counts = np.mgrid[: tracks.size[1] : GRID_PX, : tracks.size[0] : GRID_PX].T, np.zeros(len(tracks.xy))
    for rows, xy in map(tracks.shown, range(0, tracks.frames, EVERY_FRAMES)):
        if len(rows):
            np.add.at(counts, rows[cKDTree(xy).query(grid)[1]], 1)
    return counts / max(counts.sum(), 1)


def _local_means(tracks: LongTracks, values: np.ndarray, among: np.ndarray) -> np.ndarray:
    """The mean of ``values`` [N] over each track's neighbours. Only the tracks ``among`` [N] count; others get 0."""
    total, counts = np.zeros((2, len(values)))
    for rows, xy in map(tracks.shown, range(0, tracks.frames, EVERY_FRAMES)):
        rows, xy = rows[among[rows]], xy[among[rows]]
        if len(rows) >= NEIGHBOURS:
            total[rows] += values[rows[cKDTree(xy).query(xy, NEIGHBOURS)[1]]].mean(1)
            counts[rows] += 1
    return total / np.maximum(counts, 1)


def depth_maps(tracks: LongTracks, depths: np.ndarray) -> np.ndarray:
    """Maps float32 [T, h, w] whose cells tile the frame, each with the median depth of its three nearest tracks."""
    h, w = (max(2, round(side / CELL)) for side in tracks.size) if tracks.labels is None else tracks.labels.shape[1:]
    centres = (np.mgrid[:h, :w].reshape(2, -1).T + 0.5)[:, ::-1] * np.divide(tracks.size, (h, w))[::-1] - 0.5
    maps, lasting = np.zeros((tracks.frames, h, w), np.float32), tracks.visible.sum(1) >= min(3, tracks.span)
    for t in range(tracks.frames):
        for own, rows, xy in tracks.by_object(t, centres):
            rows, xy = rows[lasting[rows]], xy[lasting[rows]]
            if len(rows):
                nearest = cKDTree(xy, balanced_tree=False).query(centres[own], [1, 2, 3] if len(rows) > 2 else [1])[1]
                maps[t].flat[own] = np.median(depths[rows[nearest]], axis=1)
        maps[t] = cv2.medianBlur(maps[t], 3)
    return maps
