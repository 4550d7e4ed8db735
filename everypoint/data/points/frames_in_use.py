"""Converts rows of labels to the frames in use, so that each means what it means in the whole video.

``placesOf`` in the viewer's ``page/range.js`` does the same.
"""

import numpy as np

from everypoint.base.artifacts.points import NO_RANGE
from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.points.query_rows import Rows

NEVER = 2**62  # the frame of a label that does not exist


def rows_in_use(rows: Rows, meta: VideoMeta) -> tuple[Rows, np.ndarray]:
    """The rows with t and until among the frames in use, and whether each concerns any of these frames.

    An occlusion that starts in another frame moves to its first frame in use without a label, and loses its position.
    """
    steps, rest = np.divmod(rows.t - meta.start, meta.stride)
    used = (rest == 0) & (steps >= 0) & (steps < meta.frames)
    first, until, stays_open = rows.t.copy(), rows.until.copy(), np.zeros(len(used), bool)
    has_open_end = ~rows.visible & np.isnan(rows.x) & (rows.until == NO_RANGE)
    if has_open_end.any() and not used.all():
        first[has_open_end], until[has_open_end], stays_open[has_open_end] = _open_ends(rows, has_open_end, used, meta)
    used &= first == rows.t
    last = np.clip((until - meta.start) // meta.stride, NO_RANGE, meta.frames - 1)
    earliest = np.maximum(-((meta.start - first) // meta.stride), 0)
    moved = np.flatnonzero(~used & (last >= earliest))
    taken = set(zip(rows.track[used].tolist(), steps[used].tolist(), strict=True)) if len(moved) else set()
    x, y = (np.where(used, of, np.nan) for of in (rows.x, rows.y))
    for k in moved:
        free = (t for t in range(earliest[k], last[k] + 1) if (rows.track[k], t) not in taken)
        if (step := next(free, None)) is not None:
            steps[k], used[k] = step, True
            taken.add((rows.track[k], step))
    return rows._replace(t=steps, x=x, y=y, until=np.where(stays_open, NO_RANGE, last)), used


def _open_ends(
    rows: Rows, chosen: np.ndarray, used: np.ndarray, meta: VideoMeta
) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    """The first and last source frame of the ``chosen`` occlusions without an end, and whether each can keep that form.

    Before the first visible label, one covers all earlier frames. Any other lasts until the next visible label, or
    until the tracker finds the point again. Trackers can tell that only if they get the labels around it.
    """
    t = rows.t[chosen]
    previous, following = _neighbours(rows, chosen, rows.visible)
    previous_used, following_used = _neighbours(rows, chosen, rows.visible & used)
    previous_open, following_open = _neighbours(rows, chosen, chosen)  # which cover the rest
    leads_back = previous < 0
    is_end_known = (following == following_used) | (following > meta.used_range[-1])
    stays_open = np.where(leads_back, used[chosen], (previous_used >= 0) & is_end_known)
    first = np.where(leads_back & ~stays_open, previous_open + 1, t)
    return first, np.where(leads_back, t, np.minimum(following, following_open) - 1), stays_open


def _neighbours(rows: Rows, chosen: np.ndarray, among: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """For the ``chosen`` rows, the nearest earlier and later frame of their track ``among`` some rows; -1 or NEVER."""
    frames, ranks = np.unique(rows.t, return_inverse=True)
    keys = rows.track * len(frames) + ranks
    known = np.concatenate([[-1], np.sort(keys[among]), [NEVER]])
    earlier, later = (
        known[np.searchsorted(known, keys[chosen]) - 1],
        known[np.searchsorted(known, keys[chosen], "right")],
    )
    track = rows.track[chosen]
    return (
        np.where(earlier // len(frames) == track, frames[earlier % len(frames)], -1),
        np.where(later // len(frames) == track, frames[later % len(frames)], NEVER),
    )
