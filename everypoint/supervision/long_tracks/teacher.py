"""Joins the chained long tracks with those of a teacher, which are fewer but more often right.

The teacher's tracks alone are too sparse at edges and in a fast pan. If both sets are simply joined, the chained ones
outvote them wherever the flows have slipped. So the teacher decides which chained tracks stay.
"""

from dataclasses import replace

import numpy as np

from everypoint.base.artifacts.long_tracks import LongTracks, joined
from everypoint.base.host.threads import in_threads
from everypoint.base.track_arrays import batches
from everypoint.geometry import length
from everypoint.supervision.long_tracks.chained import VOTES_AT_ONCE
from everypoint.supervision.long_tracks.consensus import consensus

NEIGHBOURS = 8  # of the teacher's tracks, whose consensus judges a chained one
APART_PX = 8.0  # from which a position contradicts that consensus
MAX_APART_SHARE = 0.2  # of the frames in which both show the point


def with_teacher(chained: LongTracks, teacher: LongTracks, threads: int = 1) -> LongTracks:
    """The ``chained`` tracks that the ``teacher`` does not contradict, then all of the teacher's. Spans must agree."""
    judge = _with_tracks(chained, teacher)
    parts = batches(len(chained.xy), VOTES_AT_ONCE)
    verdicts = in_threads(lambda rows: _is_contradicted(_some(chained, rows), judge), parts, threads)
    return _with_tracks(chained, joined([_some(chained, ~np.concatenate([np.zeros(0, bool), *verdicts])), teacher]))


def _is_contradicted(tracks: LongTracks, teacher: LongTracks) -> np.ndarray:
    """Whether [N] tracks go elsewhere than the teacher's that are around them in the middle of their visible frames."""
    seen = tracks.visible.cumsum(1)
    middle = (2 * seen >= seen[:, -1:]).argmax(1)
    queries = np.column_stack([tracks.first + middle, tracks.xy[np.arange(len(middle)), middle]])
    votes = consensus(teacher, queries, tracks.first, tracks.span, NEIGHBOURS)
    is_compared = tracks.visible & (votes.support > 0.5)
    is_apart = is_compared & (length(votes.xy - tracks.xy) > APART_PX)
    return np.asarray(is_apart.sum(1) > MAX_APART_SHARE * is_compared.sum(1))


def _some(tracks: LongTracks, rows: slice | np.ndarray) -> LongTracks:
    return replace(tracks, xy=tracks.xy[rows], visible=tracks.visible[rows], first=tracks.first[rows])


def _with_tracks(video: LongTracks, tracks: LongTracks) -> LongTracks:
    """Other ``tracks`` with the features and grey frames of a ``video``."""
    return replace(video, xy=tracks.xy, visible=tracks.visible, first=tracks.first)
