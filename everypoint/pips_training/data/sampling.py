"""Selection of a sample's tracks: visible at the start, not on object edges, with plausible motion, evenly spread."""

from __future__ import annotations

import math
from typing import NamedTuple

import cv2
import numpy as np

from everypoint.geometry import farthest_points, inside_index

BORDER = 1.0  # pixels; points closer to the frame's border are not visible
BEYOND = 64.0  # pixels; points farther outside are not valid
FOG_PIXELS = 128  # a mask with more zeros than this has holes, caused by fog
MOTION_LIMITS = (0.4, 0.3, 0.1)  # velocity, acceleration and jerk per frame, as fractions of the longer side


class Trajectories(NamedTuple):
    """Tracks of one sample, or of a whole sequence as it is stored."""

    xy: np.ndarray  # float32 [S, N, 2], index pixels
    seen: np.ndarray  # bool [S, N]
    known: np.ndarray  # bool [S, N], whether the position is valid

    @property
    def count(self) -> int:
        """N."""
        return self.xy.shape[1]

    def keep(self, which: np.ndarray) -> Trajectories:
        """A selection of the tracks, by a mask bool [N] or by indices."""
        return Trajectories(self.xy[:, which], self.seen[:, which], self.known[:, which])

    def of(self, frames: np.ndarray | slice) -> Trajectories:
        """The tracks in some frames, in float32. Each position that is not finite becomes 0, hidden and invalid."""
        xy = self.xy[frames].astype(np.float32)
        good = np.isfinite(xy).all(axis=-1)
        return Trajectories(np.where(good[..., None], xy, 0), self.seen[frames] & good, self.known[frames] & good)

    def starting(self) -> Trajectories:
        """The tracks that are visible and valid in the first frame."""
        return self.keep(self.seen[0] & self.known[0])


def hide_outside(tracks: Trajectories, size: tuple[int, int]) -> Trajectories:
    """Mark points outside the frame (H, W) as hidden. They stay valid."""
    return tracks._replace(seen=tracks.seen & inside_index(tracks.xy, *size))


def hide_border(tracks: Trajectories, size: tuple[int, int]) -> Trajectories:
    """Mark points as hidden within ``BORDER`` of the border or outside, and as invalid beyond ``BEYOND`` outside."""
    corner = np.array([size[1], size[0]], np.float32) - 1
    xy = tracks.xy
    inner = ((xy >= BORDER) & (xy <= corner - BORDER)).all(axis=-1)
    near = ((xy >= -BEYOND) & (xy <= corner + BEYOND)).all(axis=-1)
    return tracks._replace(seen=tracks.seen & inner, known=tracks.known & near)


# ------------------------------------------------------------------------------------------------------- edges


def fill_fog(mask: np.ndarray) -> np.ndarray:
    """The mask, uint8 [H, W(, 3)]. If it has many zeros, they are replaced by a 7x7 median."""
    zero = _zeros(mask)
    if int(zero.sum()) <= FOG_PIXELS:
        return mask
    filled = mask.copy()
    filled[zero] = cv2.medianBlur(mask, 7)[zero]
    return filled


def edge_map(mask: np.ndarray, resized_height: int) -> np.ndarray:
    """Edges between objects, bool [H, W].

    These are Canny edges of the instance mask (both thresholds 1), except those next to remaining zeros. They are
    widened by one pixel for each multiple of ``resized_height`` in the frame's height, and at least once.
    """
    mask = fill_fog(mask)
    edges = cv2.Canny(mask, 1, 1)
    square = np.ones((3, 3), np.uint8)
    edges[cv2.dilate(_zeros(mask).astype(np.uint8), square) > 0] = 0
    return cv2.dilate(edges, square, iterations=max(mask.shape[0] // resized_height, 1)) > 0


def _zeros(mask: np.ndarray) -> np.ndarray:
    return mask == 0 if mask.ndim == 2 else (mask == 0).all(axis=-1)


def off_edges(tracks: Trajectories, edges: np.ndarray) -> Trajectories:
    """The tracks that do not start on an edge."""
    height, width = edges.shape
    x, y = np.rint(tracks.xy[0]).astype(np.int64).T
    return tracks.keep(~edges[np.clip(y, 0, height - 1), np.clip(x, 0, width - 1)])


# ---------------------------------------------------------------------------------------------- length, motion


def long_enough(tracks: Trajectories) -> Trajectories:
    """The tracks that are visible and valid in the first two frames and in at least max(sqrt(S), 2) frames."""
    good = tracks.seen & tracks.known
    return tracks.keep(good[0] & good[1] & (good.sum(axis=0) >= max(math.sqrt(len(good)), 2)))


def moves_sanely(tracks: Trajectories, size: tuple[int, int]) -> np.ndarray:
    """Whether each track's velocity, acceleration and jerk stay within ``MOTION_LIMITS`` in every frame, bool [N]."""
    change = tracks.xy.astype(np.float64) / max(size)
    sane = np.ones(tracks.count, bool)
    for limit in MOTION_LIMITS:
        change = np.diff(change, axis=0)
        sane &= (np.linalg.norm(change, axis=-1) < limit).all(axis=0)
    return sane


# ------------------------------------------------------------------------------------------------------ choice


def spread(tracks: Trajectories, count: int, rng: np.random.Generator) -> Trajectories:
    """At most ``count`` tracks, spread evenly over start positions and mean velocities."""
    velocity = np.diff(tracks.xy, axis=0).mean(axis=0)
    points = np.concatenate([tracks.xy[0], velocity], axis=1).astype(np.float64)
    first = int(rng.integers(tracks.count)) if tracks.count else 0
    return tracks.keep(farthest_points(points, min(count, tracks.count), first))


def clamp(xy: np.ndarray, size: tuple[int, int], margin: float = BEYOND) -> np.ndarray:
    """Positions, clamped to ``margin`` outside [0, W] x [0, H]."""
    return np.clip(xy, -margin, np.array([size[1], size[0]], np.float32) + margin)


def padded(tracks: Trajectories, count: int) -> np.ndarray:
    """Tracks as float32 [S, count, 4] (x, y, visible, valid), padded with zeros."""
    table = np.zeros((len(tracks.xy), count, 4), np.float32)
    table[:, : tracks.count, :2] = tracks.xy
    table[:, : tracks.count, 2] = tracks.seen
    table[:, : tracks.count, 3] = tracks.known
    return table
