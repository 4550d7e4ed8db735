"""The faint shading of a plain surface, aligned between two frames over a window much larger than that of a flow."""

from __future__ import annotations

import numpy as np

from everypoint.trackers.alignment import patch_loops
from everypoint.trackers.alignment.patches import cut, grid, inside, pixels, warps

BLUR = 2.0  # px, removes noise before shading is compared
RADIUS, STEP = 12, 3  # samples on each side of a point, and px between them
STIFFNESS = 2.0  # resists changes of shape
OUTLIER = 3.0  # standard deviations of the noise from which on a sample looks different

_WEIGHTS = np.exp(-2 * (grid(RADIUS)[:2] ** 2).sum(0) / RADIUS**2)


def align(
    frames: tuple[np.ndarray, np.ndarray, np.ndarray],
    xy: np.ndarray,
    expected: tuple[np.ndarray, np.ndarray],
    noise: float,
) -> tuple[np.ndarray, np.ndarray]:
    """Positions [n, 2] in the second frame where the shading is that around points ``xy`` [n, 2] of the first.

    Args:
        frames: both, smoothed, uint8 [H, W, 3], and where the first is plain, float32 [H, W].
        xy: the points.
        expected: positions [n, 2] and stretch [n, 2, 2]. Positions stay there if shading shows nothing.
        noise: of the frames, before they were smoothed.

    Returns:
        The positions, and the share [n] of the plain surface around each point that looks different there; 1
        where none of it is in the frame.
    """
    (first, second, plain), (centre, stretch) = frames, expected
    own = cut(first, start := warps(xy, STEP * np.eye(2)), RADIUS)
    surface = pixels(plain, start, RADIUS)
    core = own.core * (surface + 1e-3)  # edges count only as far as they fit as well as the surface
    own = own._replace(core=core / core.sum(1, keepdims=True))
    found = patch_loops.align(own, second, warps(centre, STEP * (np.eye(2) + stretch.swapaxes(1, 2))), STIFFNESS)
    difference, fitting = found.colours[:, 0] - own.colours[:, 0], own.weight * found.fits
    difference -= (np.vecdot(difference, fitting) / fitting.sum(1))[:, None]  # a change of brightness
    variance = 2 * ((noise / STEP) ** 2 + 1 / 12)  # with that of rounding
    counts = _WEIGHTS * inside(first, start, RADIUS) * inside(second, found.warp, RADIUS) * surface
    alike = np.maximum(1 - difference**2 / (OUTLIER**2 * variance), 0)
    return found.xy, 1 - np.vecdot(counts, alike) / (counts.sum(1) + 1)
