"""The faint shading of a plain surface, aligned between two frames over a window much larger than that of a flow."""

from __future__ import annotations

import numpy as np

from everypoint import bilinear
from everypoint.geometry import inside_index

BLUR = 2.0  # px, removes noise before shading is compared
HALF, STEP = 36, 3  # px, half the side of the window for shading, and the distance between its samples
ALIGNMENTS = 5  # more bring plain walls nearer to the truth, but draw plain things towards their edges
OUTLIER = 3.0  # standard deviations of the noise at which a sample's weight is a quarter
TRUST, TRUST_STRETCH = 1.0, 0.05  # expected errors of the common motion, in px and px per px

_RANGE = np.arange(-HALF, HALF + 1, STEP, dtype=np.float32)
_OFFSETS = np.stack(np.meshgrid(_RANGE, _RANGE), -1).reshape(-1, 2)  # [P, 2] (x, y)
_WEIGHTS = np.exp(-2 * (_OFFSETS**2).sum(-1) / HALF**2)


def align(
    frames: tuple[np.ndarray, np.ndarray, np.ndarray],
    xy: np.ndarray,
    expected: tuple[np.ndarray, np.ndarray],
    noise: float,
) -> tuple[np.ndarray, np.ndarray]:
    """Positions [n, 2] in the second frame where the shading is that around points ``xy`` [n, 2] of the first.

    Args:
        frames: both, smoothed, and where the first is plain, float32 [H, W] each.
        xy: the points.
        expected: positions [n, 2] and stretch [n, 2, 2]. Positions stay there if shading shows nothing.
        noise: of the frames, before they were smoothed.

    Returns:
        The positions, and the share [n] of the plain surface around each point that looks different there; 1
        where none of it is in the frame.
    """
    first, second, plain = frames
    centre, stretch = expected
    start = xy[:, None] + _OFFSETS
    shading, inside = _sample(first, start), inside_index(start, *first.shape)
    effects = _effects(first, start)
    variance = 2 * (noise / STEP) ** 2 * max(1.0, STEP**2 / (4 * np.pi * BLUR**2))
    change = np.zeros((len(xy), 7), np.float32)  # px at the point, px at the window's sides, levels
    for _ in range(ALIGNMENTS):
        bent = stretch + change[:, 2:6].reshape(-1, 2, 2) / HALF
        there = (centre + change[:, :2])[:, None] + _OFFSETS + _OFFSETS @ bent
        difference = _sample(second, there) - shading - change[:, 6:]
        counts, away = _WEIGHTS * inside * inside_index(there, *second.shape), difference**2 / (OUTLIER**2 * variance)
        change = change - _newton_step(effects, difference, counts / (1 + away) ** 2, variance, change)
    counts = counts * _sample(plain, start)  # its surroundings may move differently
    return centre + change[:, :2], 1 - (counts * np.maximum(1 - away, 0)).sum(1) / (counts.sum(1) + 1)


def _effects(image: np.ndarray, xy: np.ndarray) -> np.ndarray:
    """What the 7 numbers of a change do to windows [n, P, 2] of an image, [n, P, 7]: place, stretch, brightness."""
    slopes = [(_sample(image, xy + step) - _sample(image, xy - step)) / 2 for step in np.eye(2, dtype=np.float32)]
    return np.stack([*(slope * by for by in (1, *_OFFSETS.T / HALF) for slope in slopes), -np.ones_like(slopes[0])], -1)


def _newton_step(
    effects: np.ndarray, difference: np.ndarray, weight: np.ndarray, variance: float, change: np.ndarray
) -> np.ndarray:
    """The step [n, 7] that best explains weighted differences [n, P], while the whole ``change`` stays small."""
    prior = np.array([TRUST**-2] * 2 + [(TRUST_STRETCH * HALF) ** -2] * 4 + [1e-2], np.float32)
    weighted = (effects * weight[..., None]).transpose(0, 2, 1) / variance
    target = (weighted @ difference[..., None])[..., 0] + prior * change
    return np.linalg.solve(weighted @ effects + np.diag(prior), target[..., None])[..., 0]


def _sample(image: np.ndarray, xy: np.ndarray) -> np.ndarray:
    """Bilinear values [n, P] of an image [H, W] at points [n, P, 2], edges extended."""
    x, y = np.moveaxis(xy.astype(np.float32), -1, 0)
    return bilinear.read(image, x, y)
