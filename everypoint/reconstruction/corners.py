"""Corners followed by pyramidal Lucas-Kanade: few tracks, but sharp ones, as bundle adjustment needs them."""

from __future__ import annotations

from collections.abc import Container, Iterable
from dataclasses import dataclass
from typing import Any

import cv2
import numpy as np

from everypoint.geometry import inside_index, length

MAX_TRACK_FRAMES = 64  # bounds the bandwidth of the camera system
MIN_TRACK_FRAMES = 3
CORNERS = 500  # per frame, at most
MIN_PIXELS_PER_CORNER = 80  # in a small frame
SPACING = 0.6  # between corners, relative to that of an even grid of so many
MIN_QUALITY = 0.002  # of a corner, relative to the frame's best
DETECT_EVERY = 2  # frames
SEARCH_WINDOW_PX, PYRAMID_LEVELS = 21, 4  # a wide window follows fast and blurred motion
WINDOW_PX = 11  # a narrow one then places the corner
MAX_CYCLE_PX = 1.0  # of the forward-backward error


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

    def seen_in(self, start: int, stop: int) -> np.ndarray:
        """The tracks int64 [n] that a frame start <= t < stop shows."""
        rows = np.arange(*np.searchsorted(self.first, [start - MAX_TRACK_FRAMES, stop]))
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


def track_corners(frames: Iterable[np.ndarray], free: Iterable[np.ndarray], cuts: Container[int] = ()) -> CornerTracks:
    """Tracks in index coordinates through grey frames uint8 [H, W].

    ``free`` has a mask uint8 [H, W] per frame. Tracks start and stay only where it is not 0. They end at ``cuts``.
    """
    xy, ids, ages = np.zeros((0, 2), np.float32), np.zeros(0, np.int64), np.zeros(0, np.int64)
    seen: list[tuple[np.ndarray, np.ndarray]] = []
    before, started = None, 0
    for t, (frame, mask) in enumerate(zip(frames, free, strict=False)):
        if before is not None and len(xy):
            xy, kept = _followed(before, frame, xy)
            kept[kept] = mask[*xy[kept].round().astype(int).T[::-1]] > 0
            kept &= ages < MAX_TRACK_FRAMES - 1 - ids % (MAX_TRACK_FRAMES // 4)  # they must not all end at once
            kept &= t not in cuts
            xy, ids, ages = xy[kept], ids[kept], ages[kept] + 1
        if t % DETECT_EVERY == 0 or len(xy) < _most(frame) / 2:
            new = _detected(frame, mask, xy)
            xy, ids = np.concatenate([xy, new]), np.append(ids, started + np.arange(len(new)))
            ages, started = np.append(ages, np.zeros(len(new), np.int64)), started + len(new)
        seen.append((ids, xy))
        before = frame
    times = np.repeat(np.arange(len(seen)), [len(ids) for ids, _ in seen])
    ids, xy = (np.concatenate(of) for of in zip(*seen, strict=True))
    return CornerTracks.from_observations(ids, times, xy, len(seen))


def _most(frame: np.ndarray) -> int:
    """How many corners are tracked in a frame of this size."""
    return min(CORNERS, frame.size // MIN_PIXELS_PER_CORNER + 1)


def _detected(frame: np.ndarray, mask: np.ndarray, taken: np.ndarray) -> np.ndarray:
    """New corners float32 [n, 2] away from the points [m, 2] that are being tracked."""
    spacing, mask = round(SPACING * np.sqrt(frame.size / _most(frame))), mask.copy()
    for x, y in taken.round().astype(int).tolist():
        cv2.circle(mask, (x, y), spacing, 0, -1)
    found = None
    if len(taken) < _most(frame):
        found = cv2.goodFeaturesToTrack(frame, _most(frame) - len(taken), MIN_QUALITY, spacing, mask=mask, blockSize=5)
    return np.zeros((0, 2), np.float32) if found is None else found[:, 0]


def _followed(before: np.ndarray, frame: np.ndarray, xy: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Where points [n, 2] of the frame before are now, and which of them lead back to their start."""
    there, kept = _aligned(before, frame, xy, xy, SEARCH_WINDOW_PX, PYRAMID_LEVELS)
    there, placed = _aligned(before, frame, xy, there, WINDOW_PX, 0)
    back, returned = _aligned(frame, before, there, xy, WINDOW_PX, 1)
    return there, kept & placed & returned & (length(back - xy) < MAX_CYCLE_PX) & inside_index(there, *frame.shape)


def _aligned(
    source: np.ndarray, target: np.ndarray, xy: np.ndarray, guess: np.ndarray, window_px: int, levels: int
) -> tuple[np.ndarray, np.ndarray]:
    """The places [n, 2] of points in another frame by Lucas-Kanade from a ``guess``, and which of them it has found."""
    options: dict[str, Any] = {"winSize": (window_px,) * 2, "maxLevel": levels, "flags": cv2.OPTFLOW_USE_INITIAL_FLOW}
    there, found, _ = cv2.calcOpticalFlowPyrLK(source, target, xy, guess.copy(), **options)
    return there, found.ravel() > 0
