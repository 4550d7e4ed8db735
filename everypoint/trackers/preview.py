"""Tracks that people see while they are computed: first a draft, then the final ones, step by step.

``Clip.follow``, napari and the viewer all collect them in :class:`LiveTracks`.
"""

from collections.abc import Sequence
from enum import IntEnum
from typing import Any, NamedTuple

import numpy as np

from everypoint.base.artifacts.points import Corrections
from everypoint.base.artifacts.stored_tracks import Tracks
from everypoint.base.track_arrays import TracksWithError
from everypoint.trackers.corrections import pin
from everypoint.trackers.shots import end_at_cuts

FIELDS = "xy", "visible", "confidence", "error"  # what files and Tracks call the arrays of Rated


class Rank(IntEnum):
    """How good a position is. A better one is never replaced by a worse one."""

    UNKNOWN = 0
    DRAFT = 1
    BETTER = 2  # of the final tracker, but it may still learn from further labels
    FINAL = 3


class Piece(NamedTuple):
    """New tracks of some points in successive frames."""

    columns: np.ndarray  # int [n], which points
    first: int  # frame
    tracks: TracksWithError  # [F, n]
    rank: Rank | np.ndarray = Rank.FINAL  # of all positions, or [F, n]


class LiveTracks:
    """The best known tracks ``rows`` [T, N] in raster pixels of the original frames, with their ``rank`` [T, N].

    Args:
        shape: (T, N).
        given: the queries and corrections, through which the final tracks go exactly.
        cuts: the first frames of new shots, as far as they are known.
    """

    def __init__(self, shape: tuple[int, int], given: Corrections, cuts: Sequence[int] = ()) -> None:
        xy, error = np.full((*shape, 2), np.nan, np.float32), np.full(shape, np.nan, np.float32)
        self.rows = TracksWithError(xy, np.zeros(shape, bool), np.zeros(shape, np.float32), error)
        self.rank, self._given, self._cuts = np.zeros(shape, np.uint8), given, cuts
        self.changes: list[range] = []  # the frames of each write that changed something
        self.reopened = 0  # the number of changes before the last call of `reopen`

    def write(
        self, first: int, rows: TracksWithError, rank: Rank | np.ndarray, columns: np.ndarray | slice = np.s_[:]
    ) -> None:
        """Write tracks [F, n] from the frame ``first`` on, except where better ones are. Ranks [F, n] may differ."""
        frames = range(first, first + len(rows.visible))
        at, ranks = np.s_[frames.start : frames.stop, columns], np.asarray(rank, np.uint8)
        new = self.rank[at] <= ranks
        for mine, theirs in zip(self.rows, rows, strict=True):
            mine[at] = np.where(new[..., None] if mine.ndim == 3 else new, theirs, mine[at])
        self.rank[at] = np.maximum(self.rank[at], ranks)
        if ranks.max(initial=0) > Rank.DRAFT:
            pin(self.rows, self._given, frames)
        written = TracksWithError(*(of[frames.start : frames.stop] for of in self.rows))
        end_at_cuts(written, self._given, self._cuts, first)
        if new.any():
            self.changes.append(frames)

    def reopen(self) -> None:
        """Keep the final tracks only until they have been computed again."""
        if (self.rank == Rank.FINAL).any():
            self.rank, self.reopened = np.minimum(self.rank, np.uint8(Rank.BETTER)), len(self.changes)
            self.changes.append(range(len(self.rank)))

    def set_cuts(self, cuts: Sequence[int]) -> None:
        """Apply cuts that were found while the points were tracked."""
        self._cuts = cuts
        end_at_cuts(self.rows, self._given, cuts)
        self.changes.append(range(len(self.rank)))

    @property
    def final(self) -> np.ndarray:
        """In which frames all tracks are final, bool [T]."""
        return (self.rank == Rank.FINAL).all(axis=1)


def rated_of(tracks: Tracks) -> TracksWithError:
    """The arrays [T, N] of tracks."""
    return TracksWithError(*(getattr(tracks, name) for name in FIELDS))


def fields_of(rows: TracksWithError) -> dict[str, Any]:
    """Copies of these arrays by their names in :class:`Tracks`."""
    return {name: array.copy() for name, array in zip(FIELDS, rows, strict=True)}
