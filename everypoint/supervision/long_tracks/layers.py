"""Objects as layers of the first depth, ordered by who occludes whom.

An outline moves with the nearer of its two sides. So where a mask that is moved with its own tracks lands on something
else, that is in front of it.
"""

from dataclasses import replace

import cv2
import numpy as np
from scipy.spatial import cKDTree

from everypoint.base.artifacts.long_tracks import LongTracks
from everypoint.geometry import inside_index

GAP = 0.35  # depth between an occluder and what it occludes, before all is scaled into the range
RELIEF = 0.5  # share of their own differences that the depths of one object keep
AHEAD = (-6, -3, -1, 1, 3, 6)  # frames by which masks are moved
NEIGHBOURS, MAJORITY = 16, 0.5  # tracks around a place of the scene, and the share of them that puts it in front


def with_objects(tracks: LongTracks, labels: np.ndarray) -> LongTracks:
    """The tracks with label images uint8 [T, h, w]. Each belongs to the object on which most frames show it."""
    tracks, counts = replace(tracks, labels=labels), np.zeros((len(tracks.xy), int(labels.max()) + 1), np.int16)
    for t in range(tracks.frames):
        rows, xy = tracks.shown(t)
        counts[rows, tracks.cells_at(labels[t], xy)] += 1
    return replace(tracks, owners=counts.argmax(1))


def layered(tracks: LongTracks, depths: np.ndarray) -> np.ndarray:
    """The depths [N] of tracks, with each object in front of the scene and of the objects that it occludes."""
    if (owners := tracks.owners) is None or tracks.labels is None or not owners.any():
        return depths
    votes, covers = _occlusions(tracks, tracks.labels, owners)
    own = {k: float(np.median(depths[owners == k])) for k in np.unique(owners)}
    layer, left = dict[int, float](), [k for k in own if k]
    wins = np.maximum(votes - votes.T, 0)
    while left:  # from the back, so that a circle loses its weakest link
        k = left.pop(wins[np.ix_(left, left)].sum(1).argmin())
        behind = [own.get(0, 1.0), *(layer[other] for other in layer if wins[k, other])]
        layer[k] = min(own[k], min(behind) - GAP)
    found = depths.copy()
    for k, depth in layer.items():
        found[owners == k] = depth + np.clip(RELIEF * (depths[owners == k] - own[k]), -GAP / 2, GAP / 2)
        found = np.where(
            _occluders(tracks, tracks.labels == k, owners == 0, covers[:, k]), np.minimum(found, depth - GAP), found
        )
    return np.interp(found, (min(found.min(), -0.8), 1), (-0.8, 1))


def _occlusions(tracks: LongTracks, labels: np.ndarray, owners: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """In how many cells [K, K] each object covers each other, and which tracks [N, K] cover them.

    A track does so if it lies where both earlier and later masks expect the object.
    """
    count, scale = int(labels.max()) + 1, np.divide(labels.shape[1:], tracks.size)[::-1]
    votes, covers = np.zeros((count, count)), np.zeros((len(owners), count), bool)
    for t in range(tracks.frames):
        others, places = tracks.shown(t)
        sides = np.zeros((2, len(others), count), bool)
        for source in (t + ahead for ahead in AHEAD if 0 <= t + ahead < tracks.frames):
            rows, here, there = tracks.shown(source, t)
            for k in np.setdiff1d(owners[rows], [0]):
                shift = np.column_stack([np.eye(2), scale * np.median((there - here)[owners[rows] == k], axis=0)])
                inner = cv2.erode((labels[source] == k).view(np.uint8), np.ones((3, 3)))
                expected = cv2.warpAffine(inner, shift, inner.shape[::-1]) > 0
                votes[:, k] += np.bincount(labels[t][expected], minlength=count)
                sides[int(source > t), :, k] |= tracks.cells_at(expected, places)
        covers[others] |= sides.all(0)
    return votes, covers


def _occluders(tracks: LongTracks, masks: np.ndarray, scene: np.ndarray, covers: np.ndarray) -> np.ndarray:
    """Which tracks [N] of the ``scene`` are in front of the object with these masks [T, h, w].

    A swinging limb is not where it is expected either. But it covers that place at another time, and an occluder never.
    """
    front = scene & covers & (tracks.visible | ~inside_index(tracks.xy, *tracks.size)).all(1)
    for t, mask in enumerate(masks):
        rows, xy = tracks.shown(t)
        front[rows] &= ~tracks.cells_at(mask, xy)
    agree = np.zeros(len(front))
    for t in range(0, tracks.frames, 4):
        rows, xy = tracks.shown(t)
        rows, xy = rows[scene[rows]], xy[scene[rows]]
        if front[rows].any() and len(rows) >= NEIGHBOURS:
            agree[rows] += front[rows[cKDTree(xy).query(xy, NEIGHBOURS)[1]]].mean(1) - MAJORITY
    return agree > 0
