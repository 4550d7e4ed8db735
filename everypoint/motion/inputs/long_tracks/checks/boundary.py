"""Steps at motion boundaries: several flows around a point compete to carry it, judged by what the frames show.

A flow network works on cells of 8 px, so the flow at the tip of a tail or on a spoke is often the background's. The
flows on two small circles around the point hold the right one more often than not. Where they differ, the one whose
landing looks most like the start, patch by patch, carries the point, if it looks clearly better than the flow at the
point itself.
"""

from __future__ import annotations

import functools
from typing import NamedTuple

import numpy as np

from everypoint.geometry import length
from everypoint.trackers.chaining.boundary import difference, patches
from everypoint.trackers.chaining.cycle import Flows

MIN_SPREAD_PX = 1.5  # by which flows have to differ to be told apart

_FIRST, _LATER = np.arange(0, 8, 2), np.array([1, 3, 5, 7, 8, 9, 10, 11])  # rows of :func:`circles`


class Alternatives(NamedTuple):
    """Better flows for some of N points."""

    rows: np.ndarray  # int [n], which points
    xy: np.ndarray  # float32 [n, 2], where they land
    error: np.ndarray  # float32 [n], px, smallest forward-backward error by the flows around the landing


@functools.cache
def circles(radius: float) -> np.ndarray:
    """Offsets [12, 2] (x, y): eight at ``radius``, four at half of it."""
    angle = np.arange(8) * np.pi / 4
    outer = radius * np.stack([np.cos(angle), np.sin(angle)], -1)
    return np.concatenate([outer, 0.5 * outer[::2]]).astype(np.float32)


def alternatives(
    store: Flows,
    images: np.ndarray,
    i: int | np.ndarray,
    j: int | np.ndarray,
    xy: np.ndarray,
    there: np.ndarray,
    radius: float,
    gain: float,
) -> Alternatives:
    """Flows i -> j around index points [N, 2] that explain the frames better than the points' own.

    Args:
        store: flows i -> j and j -> i.
        images: uint8 [T, H, W, 3].
        i, j: frames, the same for all points or int [N].
        xy: points in the frames i.
        there: where their own flow takes them, finite [N, 2].
        radius: px around a point in which flows compete.
        gain: a flow takes over when its difference of patches is below this share of the own flow's.
    """
    around, (i, j) = circles(radius), (t if np.ndim(t) else np.full(len(xy), t) for t in (i, j))
    flows, spread = _competing(store, i, j, xy, there, around)
    rows = np.flatnonzero(spread.max(0) > MIN_SPREAD_PX)
    nothing = Alternatives(rows[:0], xy[:0], np.zeros(0, np.float32))
    if not len(rows):
        return nothing
    own = patches(images, i[rows], xy[rows])
    first = difference(own, patches(images, j[rows], there[rows]))
    landing = (xy + flows)[:, rows].swapaxes(0, 1)  # [n, K, 2]
    point, k = np.nonzero(np.isfinite(landing).all(-1) & (spread[:, rows].T > MIN_SPREAD_PX))
    score = np.full(landing.shape[:2], np.inf, np.float32)
    score[point, k] = difference(own[point], patches(images, j[rows][point], landing[point, k]))
    best, choice = score.min(1), score.argmin(1)
    chosen = np.flatnonzero(best < gain * first)
    if not len(chosen):
        return nothing
    rows, choice = rows[chosen], choice[chosen]
    landing = (xy[rows] + flows[choice, rows]).astype(np.float32)
    back = _around(store, j[rows], i[rows], landing, np.concatenate([np.zeros((1, 2), np.float32), around]))
    error = length(landing + back - xy[rows])
    return Alternatives(rows, landing, np.nan_to_num(error, nan=np.inf).min(0).astype(np.float32))


def _competing(
    store: Flows, i: np.ndarray, j: np.ndarray, xy: np.ndarray, there: np.ndarray, around: np.ndarray
) -> tuple[np.ndarray, np.ndarray]:
    """Flows [K, N, 2] at the offsets ``around`` points, and by how much [K, N] px each differs from the own flow.

    Most points lie far from any boundary: where four flows on the outer circle agree with the own one, the others are
    not read and differ by 0. So does what is unknown.
    """
    flows, spread = np.zeros((len(around), *xy.shape), np.float32), np.zeros((len(around), len(xy)), np.float32)
    part = np.arange(len(xy))
    for some in (_FIRST, _LATER):
        at = np.ix_(some, part)
        flows[at] = _around(store, i[part], j[part], xy[part], around[some])
        spread[at] = np.nan_to_num(length(flows[at] - (there - xy)[part]))
        part = np.flatnonzero(spread.max(0) > MIN_SPREAD_PX / 2)
    return flows, spread


def _around(store: Flows, i: np.ndarray, j: np.ndarray, xy: np.ndarray, offsets: np.ndarray) -> np.ndarray:
    """Flows [K, N, 2] at points [N, 2] moved by each of K offsets; points outside take the border's."""
    count = len(offsets)
    points = (xy[:, None] + offsets).reshape(-1, 2)
    return store.sample(i.repeat(count), j.repeat(count), points).reshape(len(xy), count, 2).swapaxes(0, 1)
