"""Keeps occluded points with their object, whose box is interpolated through the frames that show little of it."""

import numpy as np

from everypoint.base.track_arrays import before_and_after

SHOWN = 0.6  # share of its area before and afterwards, below which an object counts as occluded
SLACK = 0.25  # of its sides, by which a point may lie outside the box


def with_object(xy: np.ndarray, visible: np.ndarray, boxes: np.ndarray, areas: np.ndarray) -> np.ndarray:
    """Tracks [T, N, 2] on an object with boxes [T, 4] (left, top, width, height) and areas [T].

    A point that strays from the box between two visible frames keeps its place in the box through that gap instead.
    """
    t, found = np.arange(len(xy)), xy.copy()
    usual = np.minimum(np.maximum.accumulate(areas), np.maximum.accumulate(areas[::-1])[::-1])
    if not (shown := areas > SHOWN * usual).any():
        return found
    corner, sides = np.hsplit(np.column_stack([np.interp(t, t[shown], of[shown]) for of in boxes.T]), 2)
    within = (xy - corner[:, None]) / sides[:, None]
    strays = ~visible & (abs(within - 0.5) > 0.5 + SLACK).any(-1) & np.isfinite(before_and_after(visible)).all(0)
    for n in np.flatnonzero(strays.any(0)):
        seen, gap = visible[:, n], visible[:, n].cumsum()
        moved = ~seen & np.isin(gap, gap[strays[:, n] & (usual > 0)])
        place = np.column_stack([np.interp(t, t[seen], of[seen]) for of in within[:, n].T])
        found[moved, n] = (corner + sides * place)[moved]
    return found
