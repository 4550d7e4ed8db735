"""Find unreliable depths by statistical outlier removal on a point cloud.

At the edges of objects, networks return depths between foreground and background. In space, these points are far from
all others. As in OmniTrackFast, every cell of the map becomes a point, and a point is kept if the mean distance to its
nearest neighbours is not much larger than for other points.
"""

from __future__ import annotations

import itertools
import math

import numpy as np
from scipy.spatial import cKDTree

from everypoint.geometry import index_to_raster, scale_raster

FOV = 40.0  # degrees from left to right, of the assumed camera
NEIGHBOURS = 20
SIGMA = 2.0  # standard deviations above the mean distance to the neighbours, from which on a point is an outlier
CLOUD = 2**17  # most points in a cloud; 480x854 has three times as many and would take eight times as long


def unproject(depth: np.ndarray, frame_size: tuple[int, int], fov: float) -> np.ndarray:
    """Convert a depth map [h, w] to points float64 [h, w, 3]. Its cells tile a frame of ``frame_size`` (H, W).

    The pinhole camera looks along z through the middle of the frame and sees ``fov`` degrees from left to right:
    (X, Y, Z) = ((x - W/2) d / f, (y - H/2) d / f, d) with f = W / (2 tan(fov / 2)), for raster (x, y).
    """
    h, w = depth.shape
    height, width = frame_size
    ys, xs = np.mgrid[:h, :w].astype(np.float64)
    centres = scale_raster(index_to_raster(np.stack([xs, ys], axis=-1)), (h, w), frame_size)  # [h, w, 2]
    focal = width / (2 * math.tan(math.radians(fov) / 2))
    rays = (centres - [width / 2, height / 2]) / focal
    z = depth.astype(np.float64)[..., None]
    return np.concatenate([rays * z, z], axis=-1)


def inliers(points: np.ndarray, neighbours: int, sigma: float, workers: int = 1) -> np.ndarray:
    """Which points [N, 3] are kept, bool [N].

    Let m be the mean distance of a point to its ``neighbours`` nearest other points. Points with
    m <= mean(m) + ``sigma`` std(m) are kept. ``workers`` is the number of threads and does not affect the result.
    """
    count = min(neighbours, len(points) - 1)
    if count < 1:
        return np.ones(len(points), bool)
    distances, _ = cKDTree(points).query(points, k=count + 1, workers=workers)  # [N, 1 + count]; the first is 0, itself
    mean = distances[:, 1:].mean(axis=1)
    return mean <= mean.mean() + sigma * mean.std()


def outlier_mask(depth: np.ndarray, valid: np.ndarray, frame_size: tuple[int, int], workers: int = 1) -> np.ndarray:
    """Which cells of a depth map [h, w] are ``valid`` and not outliers, bool [h, w].

    Maps with more than ``CLOUD`` cells are divided into square blocks. One valid cell decides for its whole block, if
    possible the middle one. Maps with a single value have no outliers; the check would only remove their border.
    """
    known = depth[valid]
    if len(known) == 0 or known.min() == known.max():
        return valid.copy()
    h, w = depth.shape
    side = next(n for n in itertools.count(1) if -(-h // n) * -(-w // n) <= CLOUD)
    cells, blocks = _representatives(valid, side)
    points = unproject(depth, frame_size, FOV).reshape(-1, 3)[cells]
    kept = np.zeros((-(-h // side), -(-w // side)), bool)
    kept.reshape(-1)[blocks] = inliers(points, NEIGHBOURS, SIGMA, workers)
    return valid & kept.repeat(side, axis=0).repeat(side, axis=1)[:h, :w]


def _representatives(valid: np.ndarray, side: int) -> tuple[np.ndarray, np.ndarray]:
    """The cell that represents each block with valid cells: flat indices of the cells and of the blocks, int64 [N]."""
    y, x = np.nonzero(valid)
    blocks = y // side * -(-valid.shape[1] // side) + x // side
    middle = (y % side == side // 2) & (x % side == side // 2)
    order = np.argsort(~middle, kind="stable")  # the middle cells have priority, then the first of each block
    blocks, first = np.unique(blocks[order], return_index=True)
    return np.flatnonzero(valid)[order[first]], blocks
