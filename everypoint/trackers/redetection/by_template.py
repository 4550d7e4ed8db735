"""Points recognised by the templates of their queries, however far they have turned since."""

from __future__ import annotations

import numpy as np

from everypoint.geometry import length
from everypoint.trackers.alignment.patch_loops import align, search
from everypoint.trackers.alignment.patches import cut, turned, warps

RADIUS_SAMPLES = 10  # on each side of the point
TURNS, STIFFNESS = 12, 2.0  # turns that are tried, and what resists the alignment of the rest
UPRIGHT_BONUS = 0.02  # correlation by which a template that has not turned is preferred
MIN_CORRELATION, MAX_PX, MAX_DEVIATION_PX = 0.9, 10.0, 0.3  # of a template, of the move, and of the place
WIDE_SPACING_PX, REACH_SAMPLES = 3, 8  # of a template with its surroundings, and of its search
WIDE_MAX_PX = 1.2 * WIDE_SPACING_PX * REACH_SAMPLES  # by which it may move a point
WIDE_MIN_CORRELATION, CORRELATION_PER_PX = 0.85, 0.001  # that it needs, and how much more for a move


def recognised(images: np.ndarray, queries: np.ndarray, tracked: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Where the templates of queries [N, 3] fit near tracked places [N, 3], and whether they do, bool [N].

    Both are (t, x, y index) in frames uint8 [T, H, W, 3]. A template that does not fit at once is searched with its
    surroundings, since tracks slide on smooth things that turn. Where only these fit, the place [N, 2] is off by up
    to ``WIDE_SPACING_PX`` and does not count as known. A point that is not found at all keeps its place.
    """
    xy, known = tracked[:, 1:].copy(), np.zeros(len(queries), bool)
    pairs = np.column_stack([queries[:, 0], tracked[:, 0]]).astype(int)
    for i, j in np.unique(pairs, axis=0):
        rows, frames = np.flatnonzero((pairs == (i, j)).all(1)), (images[i], images[j])
        xy[rows], known[rows] = _fitted(frames, queries[rows, 1:], xy[rows], wide=False)
        rows = rows[~known[rows]]
        xy[rows], roughly = _fitted(frames, queries[rows, 1:], xy[rows], wide=True)
        rows = rows[roughly]
        xy[rows], known[rows] = _fitted(frames, queries[rows, 1:], xy[rows], wide=False)
    return xy, known


def _fitted(
    frames: tuple[np.ndarray, np.ndarray], points: np.ndarray, start: np.ndarray, *, wide: bool
) -> tuple[np.ndarray, np.ndarray]:
    """Where points [n, 2] of one frame fit best around places of another in any turn, and whether they do."""
    xy, known = start.copy(), np.zeros(len(start), bool)
    if not len(start):
        return xy, known
    spacing, farthest = (WIDE_SPACING_PX, WIDE_MAX_PX) if wide else (1, MAX_PX)
    least = WIDE_MIN_CORRELATION if wide else MIN_CORRELATION
    upright, best = spacing * np.eye(2, dtype=np.float32), np.full(len(start), least)
    own = cut(frames[0], warps(points, upright), RADIUS_SAMPLES)
    for turn, shape in enumerate(turned(upright, 2 * np.pi * np.arange(TURNS) / TURNS)):
        warp = warps(start, shape)
        found = align(own, frames[1], search(own, frames[1], warp, REACH_SAMPLES) if wide else warp, STIFFNESS)
        away = length(found.xy - start)
        alike = own.correlation(found.colours) - UPRIGHT_BONUS * (turn > 0) - wide * CORRELATION_PER_PX * away
        better = (alike > best) & (found.deviation < MAX_DEVIATION_PX) & (away < farthest)
        xy[better], known[better], best[better] = found.xy[better], True, alike[better]
    return xy, known
