"""Initial depth from independent motion.

Surfaces that move differently start at different depths, so that the bijection can carry them to different places.
"""

from __future__ import annotations

import numpy as np
import torch
import torch.nn.functional as F
from scipy.ndimage import gaussian_filter

from everypoint.base.artifacts.matches import Matches
from everypoint.geometry import nearest_cells
from everypoint.motion.training.camera import distances_from_camera, ends_of

NEARER_CELL = 8  # px; smaller cells would contain too few matches
LARGEST_GAP = 2  # frames between the matches that show independent motion


def depth_from_motion(matches: Matches, grid: tuple[int, int], strength: float) -> np.ndarray:
    """Initial depth maps float32 [T, h, w]: nearer (negative) where the motion differs from the camera's.

    Independently moving objects are usually in front. Where they are not, training corrects the order.
    """
    h, w = grid
    gaps, pair = np.abs(matches.pairs[:, 0] - matches.pairs[:, 1]), matches.rows_pair
    of_pairs = [distances_from_camera(*ends_of(matches, k)) for k in np.flatnonzero(gaps <= LARGEST_GAP)]
    near = np.flatnonzero(gaps[pair] <= LARGEST_GAP)
    residual = np.concatenate([[], *of_pairs]) / np.sqrt(gaps[pair[near]].clip(1))  # errors grow like a random walk
    xy = matches.xy_i[near]
    row = np.clip((xy[:, 1] + 0.5) * h / matches.size[0], 0, h - 1).astype(int)
    column = np.clip((xy[:, 0] + 0.5) * w / matches.size[1], 0, w - 1).astype(int)
    cell = (matches.pairs[pair[near], 0] * h + row) * w + column
    cells = matches.frames * h * w
    total = np.bincount(cell, residual, cells).reshape(-1, h, w)
    count = np.bincount(cell, minlength=cells).reshape(-1, h, w).astype(float)
    smooth = (0, 1, 1)
    mean = gaussian_filter(total, smooth) / np.maximum(gaussian_filter(count, smooth), 1e-3)
    scale = max(4 * float(np.median(residual)) if len(near) else 1.0, 0.5)
    return (-strength * np.tanh(mean / scale)).astype(np.float32)


def nearer_by_motion(
    prior: np.ndarray | None, mask: np.ndarray | None, matches: Matches, share: float
) -> tuple[np.ndarray, np.ndarray | None]:
    """A depth prior with independently moving surfaces moved forward, by up to ``share`` of their depth.

    Args:
        prior: [T, h, w], positive, larger is farther; None: constant depth.
        mask: bool [T, h, w], cells whose depth is known; None: all.
        matches: of the video.
        share: below 1.

    Returns the prior, float32 on cells of at most ``NEARER_CELL`` px, and its mask on the same cells.
    """
    prior = np.ones((matches.frames, 1, 1), np.float32) if prior is None else np.asarray(prior, np.float32)
    grid = tuple(max(cells, -(-side // NEARER_CELL)) for cells, side in zip(prior.shape[1:], matches.size, strict=True))
    coarse = tuple(-(-side // NEARER_CELL) for side in matches.size)
    offset = depth_from_motion(matches, coarse, share)  # [T, h', w'], -share..0
    factor = 1 + F.interpolate(torch.from_numpy(offset)[:, None], grid, mode="bilinear", align_corners=False)[:, 0]
    rows, columns = (nearest_cells(old, cells) for old, cells in zip(prior.shape[1:], grid, strict=True))
    finer = np.ix_(np.arange(len(prior)), rows, columns)
    return prior[finer] * factor.numpy(), None if mask is None else np.asarray(mask)[finer]
