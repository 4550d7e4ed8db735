"""Points compared with their queries where they enter a temporal window, so that errors do not add up."""

from __future__ import annotations

from collections.abc import Callable

import numpy as np

from everypoint.geometry import length
from everypoint.redetection.by_surroundings import SEARCH_EVERY_FRAMES, Redetector
from everypoint.redetection.by_template import WIDE_SPACING_PX, recognised
from everypoint.track_arrays import batches

QUERY_FRAMES_AT_ONCE = 32  # that are encoded together
MAX_QUERY_FRAMES = 128  # with the most queries; those of others are not compared, since each frame takes a second
DRIFT_PX = 1.0  # between a track and its query's template; below that, the track may be the more exact


def redetect_at_seam(
    open_redetector: Callable[[list[int]], Redetector] | None,
    images: np.ndarray,
    window: range,
    queries: np.ndarray,
    tracked: np.ndarray,
) -> np.ndarray:
    """One place [N, 3] (t, x, y index) of each point in a window, NaN for those that are still lost.

    A point that the template or a match of its query finds near its track is put there if the track has drifted. All
    others are searched in the whole window, and stay where their tracks have led if they are not found.

    Args:
        open_redetector: of the frames with these numbers. None: only templates are tried.
        images: uint8 [T, H, W, 3].
        window: its frames.
        queries: [N, 3].
        tracked: [N, 3], where the tracks have led; NaN for lost points.
    """
    places, own = tracked.copy(), queries[:, 0].astype(int)
    frames, count = np.unique(own, return_counts=True)
    asked = np.isin(own, frames[np.argsort(-count, kind="stable")[: MAX_QUERY_FRAMES if open_redetector else None]])
    rows = np.flatnonzero(asked & np.isfinite(tracked[:, 0]))
    xy, known = recognised(images, queries[rows], tracked[rows])
    drifted = length(xy - tracked[rows, 1:]) > DRIFT_PX
    places[rows[drifted], 1:] = xy[drifted]
    if open_redetector is None:
        return places
    asked[rows[known]] = False
    rough = np.isin(np.arange(len(own)), rows[(xy != tracked[rows, 1:]).any(1)])  # placed by their surroundings
    entries = np.unique(tracked[asked & np.isfinite(tracked[:, 0]), 0]).astype(int)  # frames in which points come in
    spread = window[SEARCH_EVERY_FRAMES // 2 :: SEARCH_EVERY_FRAMES] or [window[len(window) // 2]]  # of a short shot
    searched, frames = np.array([*entries, *spread]), np.unique(own[asked])
    for some in (frames[of] for of in batches(len(frames), QUERY_FRAMES_AT_ONCE)):
        rows = np.flatnonzero(asked & np.isin(own, some))
        finder = open_redetector([*some.tolist(), *searched.tolist()])
        given = np.column_stack([np.searchsorted(some, own[rows]), queries[rows, 1:]]).astype(np.float32)
        here = places[rows]  # NaN stays NaN
        here[:, 0] = len(some) + np.searchsorted(entries, here[:, 0])
        here[~np.isfinite(tracked[rows, 0])] = np.nan
        exact = finder.match(given, here)
        sure, near = np.isfinite(exact[:, 0]) | rough[rows], length((exact - here)[:, 1:]) < finder.matcher.error
        exact[np.where(rough[rows], finder.matcher.error >= WIDE_SPACING_PX, near)] = np.nan  # these stay
        elsewhere = np.arange(len(some) + len(searched)) >= len(some) + len(entries)
        found = np.where(sure[:, None], exact, finder.find(given, elsewhere[:, None] & ~sure))
        new = np.isfinite(found[:, 0])
        places[rows[new]] = np.column_stack([searched[found[new, 0].astype(int) - len(some)], found[new, 1:]])
    return places
