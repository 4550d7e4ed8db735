"""Lets the selection choose between a tracker's positions and those that the cameras predict."""

from collections.abc import Iterator

import numpy as np

from everypoint.base.track_arrays import batches
from everypoint.data.video.views import picked
from everypoint.trackers.quick.proposal import Sources
from everypoint.trackers.quick.selection import Selection
from everypoint.trackers.quick.video import AllFrames
from everypoint.trackers.selection.candidates import Candidate, at_rest
from everypoint.trackers.selection.cues import Cues
from everypoint.trackers.track_inputs import TrackInputs

FRAMES_AT_ONCE = 128  # so that a long shot needs no more memory


def selected_positions(
    frames: np.ndarray, candidates: list[Candidate], starts: np.ndarray, contested: np.ndarray
) -> np.ndarray:
    """The positions [T, N, 2] of the first candidate, with the selection's where they are ``contested`` [T, N].

    ``starts`` [N] are the frames of the queries, which are never contested. The selection sees one block of frames at
    a time. If a query lies outside the block, its frame is put next to it.
    """
    xy = candidates[0].xy.copy()
    for block in batches(len(frames), FRAMES_AT_ONCE):
        for times, columns in _groups(np.arange(len(frames))[block], starts, contested[block]):
            part = np.ix_(times, columns)
            queries = np.column_stack([np.searchsorted(times, starts[columns]), xy[starts[columns], columns]])
            some = AllFrames.of(TrackInputs(picked(frames, times.tolist())))
            given = [*(of.part(part) for of in candidates), at_rest(queries, len(times))]
            found = Selection(some, Cues(some.inputs.frames)).select(Sources(some).propose(queries, given))
            xy[part] = np.where(contested[part][..., None], found.tracks, xy[part])
    return xy


def _groups(block: np.ndarray, starts: np.ndarray, contested: np.ndarray) -> Iterator[tuple[np.ndarray, np.ndarray]]:
    """Group a block's ``contested`` points by the frames that they need. Yields these, and the points' columns."""
    asked, inside = contested.any(0), np.isin(starts, block)
    if (asked & inside).any():
        yield block, np.flatnonzero(asked & inside)
    for start in np.unique(starts[asked & ~inside]):
        yield np.union1d(block, [start]), np.flatnonzero(asked & (starts == start))
