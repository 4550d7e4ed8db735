"""Lets the selection choose between a tracker's positions and those that the cameras predict."""

from __future__ import annotations

import numpy as np

from everypoint.selection.candidates import Candidate
from everypoint.selection.selector import Selector
from everypoint.track_arrays import batches
from everypoint.video.views import picked

FRAMES_AT_ONCE = 128  # so that a long shot needs no more memory, and no more time per frame


def selected_positions(
    frames: np.ndarray, candidates: list[Candidate], starts: np.ndarray, contested: np.ndarray
) -> np.ndarray:
    """The positions [T, N, 2] of the first candidate, with the selection's where they are ``contested`` [T, N].

    ``starts`` [N] are the frames of the queries. The selection sees one block of frames at a time, and the query's.
    """
    xy = candidates[0].xy.copy()
    for block in batches(len(frames), FRAMES_AT_ONCE):
        own = np.arange(len(frames))[block]
        asked = contested[block].any(0)
        further_frame = np.where(np.isin(starts, own), own[0], starts)  # queries within the block share one call
        for t in np.unique(further_frame[asked]):
            times, columns = np.union1d(own, [t]), np.flatnonzero(asked & (further_frame == t))
            part = np.ix_(times, columns)
            queries = np.column_stack([np.searchsorted(times, starts[columns]), xy[starts[columns], columns]])
            selector = Selector(picked(frames, times.tolist()), None, None)
            found = selector.select([of.part(part) for of in candidates], queries, exact=np.zeros_like(contested[part]))
            xy[part] = np.where(contested[part][..., None], found.tracks, xy[part])
    return xy
