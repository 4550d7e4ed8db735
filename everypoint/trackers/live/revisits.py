"""Finds doubtful points again where a view in which they were remembered is seen again.

The matches around a point predict it, and its query's template confirms that. Its support points then start again from
there, so the place is a candidate in the next frame, which the network rates like all others.
A point that has returned to the picture may lie on a twin. It counts as doubtful until the matches confirm it.
"""

import numpy as np

from everypoint.geometry import length
from everypoint.trackers.alignment.patches import warps
from everypoint.trackers.live import templates
from everypoint.trackers.live.cues import margin_of
from everypoint.trackers.live.points import VIEWS, Points
from everypoint.trackers.live.scene import Observation
from everypoint.trackers.revisit.memory import ViewMemory

# Both intervals count from the video's first frame, not from a query, so that all points share the same frames.
SEARCH_EVERY_FRAMES, REMEMBER_EVERY_FRAMES = 4, 16
CENTRAL, LATEST = 1, 2  # among a point's views; the first is that of its query
DOUBTFUL_SCORE, REMEMBERED_SCORE = 0.45, 0.6  # below which a point is searched, and above which its view is kept
BORDER_PX = 8.0  # in which a point has too little around it to be remembered
CONFIRMED_CORRELATION, MAX_CORRECTION_PX = 0.7, 4.0  # of the template, and by which it may move a prediction
SAME_PLACE_PX, JUMP_PX = 1.5, 4.0  # from the point, within which a prediction is no news, and beyond which it is a jump
JUMP_MATCHES, JUMP_LEAD = 10, 0.1  # that a jump needs: agreeing matches, and correlation above that at the point


def revisit(points: Points, seen: Observation, memory: ViewMemory) -> None:
    """Search the doubtful points in the frame into which they have just moved, and remember the sure ones in it."""
    is_doubtful = (points.score < DOUBTFUL_SCORE) | points.may_be_twin
    if seen.t % SEARCH_EVERY_FRAMES == 0 and len(rows := np.flatnonzero(is_doubtful)):
        _search(points, rows, seen, memory)
    if seen.t % REMEMBER_EVERY_FRAMES == 0:
        _remember(points, seen, memory)


def _search(points: Points, rows: np.ndarray, seen: Observation, memory: ViewMemory) -> None:
    """Predict some points from one of their views, which take turns."""
    view = seen.t // SEARCH_EVERY_FRAMES % VIEWS
    memory.add(seen.view, seen.detail)
    predicted, matches = memory.predict(points.views[rows, view], points.view_warps[rows, view], seen.view)
    is_inside = (matches > 0) & (margin_of(predicted[..., 2], seen.size) >= 0)
    if is_inside.any():
        _propose(points, rows[is_inside], seen, predicted[is_inside], matches[is_inside])


def _propose(points: Points, rows: np.ndarray, seen: Observation, predicted: np.ndarray, matches: np.ndarray) -> None:
    """Move the support points and the shapes of some points to those predicted warps [n, 2, 3] that are confirmed.

    A repeated pattern matches in the wrong place too, so a point stays where its template fits about as well. One that
    has returned and may be a twin has no such claim to its place, and moves at once.
    """
    template = points.template.of(rows)
    xy, shape, correlation = templates.find(template, seen, predicted[..., 2], predicted[..., :2])
    *_, at_point = templates.find(template, seen, points.xy[rows], points.shape[rows])
    distance, is_absent = length(xy - points.xy[rows]), points.is_absent[rows]
    may_jump = (matches >= JUMP_MATCHES) & (is_absent | points.may_be_twin[rows] | (correlation > at_point + JUMP_LEAD))
    is_confirmed = (correlation > CONFIRMED_CORRELATION) & (length(xy - predicted[..., 2]) < MAX_CORRECTION_PX)
    is_confirmed &= (distance < JUMP_PX) | may_jump
    points.shape[rows[is_confirmed]] = shape[is_confirmed]
    is_new = is_confirmed & ((distance > SAME_PLACE_PX) | is_absent)
    points.support.restart(rows[is_new], xy[is_new])
    is_suspect = is_confirmed & may_jump & points.may_be_twin[rows] & ~is_absent
    points.may_be_twin[rows[is_suspect & (distance < JUMP_PX)]] = False
    is_twin = is_suspect & (distance >= JUMP_PX)
    points.move(rows[is_twin], xy[is_twin])


def _remember(points: Points, seen: Observation, memory: ViewMemory) -> None:
    """Make this frame the latest view of the sure points, and the central one of those that were nearer the edge."""
    margin, is_sure = margin_of(points.xy, seen.size), (points.score > REMEMBERED_SCORE) & ~points.may_be_twin
    so_far = margin_of(points.view_warps[:, CENTRAL, :, 2], seen.size)
    for view, least in ((CENTRAL, so_far + BORDER_PX), (LATEST, BORDER_PX)):
        if (rows := is_sure & (margin > least)).any():
            memory.add(seen.view, seen.detail)
            points.views[rows, view] = seen.view
            points.view_warps[rows, view] = warps(points.xy[rows], points.shape[rows])
