"""Points moved along the edge or cable that they lie on, straight or bent, without leaving it."""

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view

from everypoint.base.numerics import bilinear
from everypoint.geometry import inside_index
from everypoint.trackers.alignment.texture import grey_of, slopes_at

STRIDE, STRIDES = 12.0, 18  # px of one step at most, and their number
ARRIVED = 0.1  # px from the goal
HALF, SHIFT, FINE = 5, 3, 8  # px of a cross section on each side of the point; px by which it is sought; samples per px
FITS = 0.4  # share of its contrast by which a cross section may differ

_ACROSS = np.arange(-(HALF + SHIFT) * FINE, (HALF + SHIFT) * FINE + 1, dtype=np.float32) / FINE
_ALONG = np.array([-3, -1, 1, 3], np.float32)  # px, places whose cross sections are averaged


def slid(image: np.ndarray, xy: np.ndarray, goals: np.ndarray) -> np.ndarray:
    """Index points [n, 2] of a frame uint8 [H, W, 3], moved along their lines as near to goals [n, 2] as these lead.

    After each step a point returns to the place in the line's cross section that it had. It stops before the line ends
    or changes its looks. A point that is on no line stays.
    """
    xy, slopes = xy.copy(), slopes_at(image, xy)
    along, rows = slopes.direction, np.flatnonzero(slopes.lines())
    own = _sections(image, xy, along)[:, SHIFT * FINE]
    for _ in range(STRIDES):
        left = np.vecdot(goals[rows] - xy[rows], along[rows])
        rows, left = (of[np.abs(left) > ARRIVED] for of in (rows, left))
        if not len(rows):
            break
        there = xy[rows] + along[rows] * left.clip(-STRIDE, STRIDE)[:, None]
        turned = slopes_at(image, there).direction
        turned *= np.where(np.vecdot(turned, along[rows]) < 0, -1, 1)[:, None]
        misfit = np.abs(_sections(image, there, turned) - own[rows, None]).mean(-1)
        there += _normal(turned) * (misfit.argmin(1)[:, None] / FINE - SHIFT)
        fits = (misfit.min(1) < FITS * own[rows].std(1)) & inside_index(there, *image.shape[:2])
        rows = rows[fits]
        xy[rows], along[rows] = there[fits], turned[fits]
    return xy


def _sections(image: np.ndarray, xy: np.ndarray, along: np.ndarray) -> np.ndarray:
    """Grey cross sections [n, shifts, 2 * HALF + 1] of lines, around places up to SHIFT px beside points [n, 2]."""
    middles = xy[:, None] + along[:, None] * _ALONG[:, None]
    places = middles[:, :, None] + _normal(along)[:, None, None] * _ACROSS[:, None]
    x, y = np.moveaxis(places.reshape(-1, len(_ACROSS), 2), -1, 0).astype(np.float32)
    strips = grey_of(bilinear.read(image, x, y)).reshape(places.shape[:3]).mean(1)
    return sliding_window_view(strips, 2 * HALF * FINE + 1, axis=1)[..., ::FINE]


def _normal(along: np.ndarray) -> np.ndarray:
    return along[:, ::-1] * np.array([1, -1], np.float32)
