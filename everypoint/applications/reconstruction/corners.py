"""Tracks of corners: few, but sharp ones, as bundle adjustment needs them."""

from dataclasses import dataclass
from functools import cached_property

import numpy as np

MAX_TRACK_FRAMES = 64  # key frames; bounds the bandwidth of the camera system
MIN_TRACK_FRAMES = 3


@dataclass(frozen=True)
class CornerTracks:
    """N tracks without gaps, in the order of their first frames.

    Attributes:
        first: int64 [N], the frame in which each begins.
        offsets: int64 [N + 1]; the rows offsets[n]:offsets[n + 1] of ``xy`` belong to track n.
        xy: float64 [M, 2].
        frames: the number of frames T.
    """

    first: np.ndarray
    offsets: np.ndarray
    xy: np.ndarray
    frames: int

    @classmethod
    def from_observations(cls, ids: np.ndarray, times: np.ndarray, xy: np.ndarray, frames: int) -> CornerTracks:
        """Tracks from observations [M] in any order. Those that are too short are left out."""
        _, ids, counts = np.unique(ids, return_inverse=True, return_counts=True)
        first = np.full(len(counts), frames)
        np.minimum.at(first, ids, times)
        order = np.lexsort((times, ids, first[ids]))
        order = order[counts[ids[order]] >= MIN_TRACK_FRAMES]
        begins = np.flatnonzero(np.diff(ids[order], prepend=-1))
        return cls(times[order[begins]], np.append(begins, len(order)), xy[order].astype(np.float64), frames)

    def __len__(self) -> int:
        return len(self.first)

    @property
    def lengths(self) -> np.ndarray:
        """The frames of each track, int64 [N]."""
        return np.diff(self.offsets)

    @property
    def ids(self) -> np.ndarray:
        """The track of each observation, int64 [M]."""
        return np.repeat(np.arange(len(self)), self.lengths)

    @property
    def times(self) -> np.ndarray:
        """The frame of each observation, int64 [M]."""
        return np.arange(len(self.xy)) + np.repeat(self.first - self.offsets[:-1], self.lengths)

    @cached_property
    def longest(self) -> int:
        """The frames of the longest track."""
        return int(self.lengths.max(initial=MIN_TRACK_FRAMES))

    @cached_property
    def _long_rows(self) -> np.ndarray:
        """The tracks that exceed ``MAX_TRACK_FRAMES``, because the camera rests meanwhile."""
        return np.flatnonzero(self.lengths > MAX_TRACK_FRAMES)

    def seen_in(self, start: int, stop: int) -> np.ndarray:
        """The tracks int64 [n] that a frame start <= t < stop shows."""
        begin, end = np.searchsorted(self.first, [start - MAX_TRACK_FRAMES, stop])
        rows = np.append(self._long_rows[: np.searchsorted(self._long_rows, begin)], np.arange(begin, end))
        return rows[self.stops(rows) > start]

    def seen_in_both(self, a: int, b: int) -> np.ndarray:
        """The tracks int64 [n] that frame a and the later frame b show."""
        rows = self.seen_in(b, b + 1)
        return rows[self.first[rows] <= a]

    def at(self, rows: np.ndarray, t: int) -> np.ndarray:
        """The positions [n, 2] of tracks in a frame that shows them."""
        return self.xy[self.offsets[rows] + t - self.first[rows]]

    def part(self, start: int, stop: int) -> CornerTracks:
        """The tracks in the frames start <= t < stop, which are counted from 0 again."""
        rows = self.of_part(start, stop)
        first = np.maximum(self.first[rows], start)
        lengths = np.minimum(self.stops(rows), stop) - first
        offsets = np.append(0, lengths.cumsum())
        picked = np.arange(offsets[-1]) + np.repeat(
            self.offsets[rows] + first - self.first[rows] - offsets[:-1], lengths
        )
        return CornerTracks(first - start, offsets, self.xy[picked], stop - start)

    def of_part(self, start: int, stop: int) -> np.ndarray:
        """The tracks int64 [n] that :meth:`part` keeps: those that are long enough within it."""
        rows = self.seen_in(start, stop)
        return rows[np.minimum(self.stops(rows), stop) - np.maximum(self.first[rows], start) >= MIN_TRACK_FRAMES]

    def subset(self, rows: np.ndarray, frames: np.ndarray) -> tuple[CornerTracks, np.ndarray]:
        """Some tracks in some frames, both in ascending order, and those of the ``rows`` that remain long enough."""
        first, stops = np.searchsorted(frames, [self.first[rows], self.stops(rows)])
        kept = stops - first >= MIN_TRACK_FRAMES
        xy = self.xy[np.isin(self.ids, rows[kept]) & np.isin(self.times, frames)]
        return CornerTracks(first[kept], np.append(0, (stops - first)[kept].cumsum()), xy, len(frames)), rows[kept]

    def stops(self, rows: np.ndarray) -> np.ndarray:
        """The frame after the last one of each of the tracks [n]."""
        return self.first[rows] + self.offsets[rows + 1] - self.offsets[rows]

    def cut_at(self, starts: list[int]) -> CornerTracks:
        """The same observations in tracks that cross none of these frames. Each :meth:`part` keeps its order."""
        times = self.times
        ids = self.ids * (len(starts) + 1) + np.searchsorted(starts, times, side="right")
        return self.from_observations(ids, times, self.xy, self.frames)

    def backwards(self) -> CornerTracks:
        """The tracks of the video played backwards."""
        return self.from_observations(self.ids, self.frames - 1 - self.times, self.xy, self.frames)
