"""Tracks as arrays, as all trackers and models pass them on."""

import math
from collections.abc import Callable, Iterable, Sequence
from typing import NamedTuple

import numpy as np

NEARLY_EQUAL = 0.9  # ratio of two confidences


class TrackArrays(NamedTuple):
    """Tracks of N queries over T frames, in index coordinates of the working frame."""

    tracks: np.ndarray  # float32 [T, N, 2]
    visible: np.ndarray  # bool [T, N]
    confidence: np.ndarray  # float32 [T, N], 0..1

    def columns(self, chosen: np.ndarray | slice) -> TrackArrays:
        """The tracks of some points."""
        return TrackArrays(*(of[:, chosen] for of in self))


class TracksWithError(NamedTuple):
    """The same with their expected errors, which a tracker may return instead."""

    tracks: np.ndarray
    visible: np.ndarray
    confidence: np.ndarray
    error: np.ndarray  # float32 [T, N], px; NaN where it is unknown

    @classmethod
    def of(cls, found: TrackArrays | TracksWithError) -> TracksWithError:
        """The result of any tracker."""
        return found if isinstance(found, cls) else cls(*found[:3], np.full(found.visible.shape, np.nan, np.float32))

    @classmethod
    def empty(cls, frames: int, queries: np.ndarray) -> TracksWithError:
        """See :func:`empty_tracks`."""
        return cls.of(empty_tracks(frames, queries))

    def columns(self, chosen: np.ndarray | slice) -> TracksWithError:
        """The tracks of some points."""
        return TracksWithError(*(of[:, chosen] for of in self))

    def put(self, chosen: np.ndarray | slice, new: TracksWithError) -> None:
        """Replace the tracks of some points."""
        for whole, part in zip(self, new, strict=True):
            whole[:, chosen] = part

    def through(self, queries: np.ndarray) -> TracksWithError:
        """Make these tracks visible, certain and exact at their queries [N, 3] (t, x, y), and return them."""
        own = queries[:, 0].astype(int), np.arange(len(queries))
        self.tracks[own], self.visible[own], self.confidence[own], self.error[own] = queries[:, 1:], True, 1, 0
        return self


Follow = Callable[[np.ndarray], TrackArrays | TracksWithError]  # queries [N, 3] (t, x, y index) -> their tracks


def concatenate_tracks(parts: Iterable[TrackArrays | TracksWithError]) -> TracksWithError:
    """The tracks of several groups of points as one."""
    return TracksWithError(*(np.concatenate(of, axis=1) for of in zip(*map(TracksWithError.of, parts), strict=True)))


def batches(count: int, most: int) -> list[slice]:
    """Slices of so many rows, with at ``most`` so many in each."""
    return [slice(first, first + most) for first in range(0, count, most)]


def even_batches(count: int, most: int) -> list[slice]:
    """As many :func:`batches`, but of nearly equal sizes, so that threads finish together.

    >>> even_batches(10, 8)
    [slice(0, 5, None), slice(5, 10, None)]
    """
    return batches(count, math.ceil(count / math.ceil(count / most))) if count else []


def rows_of(chosen: np.ndarray, most: int) -> list[np.ndarray]:
    """The numbers of the ``chosen`` points, bool [N], at ``most`` so many at a time."""
    rows = np.flatnonzero(chosen)
    return [rows[some] for some in batches(len(rows), most)]


def before_and_after(visible: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """The last frame up to each, and the first from each on, that shows points: [T, N] each; -inf and inf for none."""
    times = np.arange(len(visible))[:, None]
    before = np.maximum.accumulate(np.where(visible, times, -np.inf), axis=0)
    return before, np.minimum.accumulate(np.where(visible, times, np.inf)[::-1], axis=0)[::-1]


def has_position(points: np.ndarray, occluded: np.ndarray) -> np.ndarray:
    """Where labels [..., 2] show their points, bool [...]. A label with NaN that is not ``occluded`` is unknown."""
    return np.asarray(~occluded & ~np.isnan(points).any(-1))


def in_shots_of(queries: np.ndarray, cuts: Sequence[int] | np.ndarray, frames: int) -> np.ndarray:
    """Whether no cut lies between each of so many frames and each of the queries [N, 3], bool [T, N]."""
    return np.searchsorted(cuts, np.arange(frames), "right")[:, None] == np.searchsorted(cuts, queries[:, 0], "right")


def in_query_frames(queries: np.ndarray, frames: int) -> np.ndarray:
    """Whether each of so many frames is that of each of the queries [N, 3], bool [T, N]."""
    return np.asarray(np.arange(frames)[:, None] == queries[:, 0])


def beyond_queries(queries: np.ndarray, times: np.ndarray, direction: int) -> np.ndarray:
    """Whether each of the frames ``times`` [F] comes after each of the queries [N, 3] in a direction, bool [F, N]."""
    return np.asarray(direction * (times[:, None] - queries[:, 0]) > 0)


def empty_tracks(frames: int, queries: np.ndarray) -> TrackArrays:
    """Arrays for ``queries`` [N, 3] (t, x, y index), with each query's own position, visible, at its frame."""
    visible = np.zeros((frames, len(queries)), bool)
    visible[queries[:, 0].astype(int), np.arange(len(queries))] = True
    return TrackArrays(queries[None, :, 1:].astype(np.float32).repeat(frames, 0), visible, visible.astype(np.float32))


def cut(tracks: TracksWithError, frames: range, columns: np.ndarray | list[int]) -> TracksWithError:
    """A copy of some frames and columns of tracks [T, N]."""
    return TracksWithError(*(of[frames.start : frames.stop][:, columns] for of in tracks))


def most_confident_frames(
    tracks: TrackArrays | TracksWithError, times: np.ndarray, near: int
) -> tuple[np.ndarray, np.ndarray]:
    """In which of the frames ``times`` each track is most confident, int [N], and whether any shows it, bool [N].

    Of frames with nearly equal confidences, the nearest to the frame ``near`` counts.
    """
    visible, confidence = tracks.visible[times], tracks.confidence[times]
    is_good = visible & (confidence >= NEARLY_EQUAL * confidence.max(0, where=visible, initial=0))
    return times[np.where(is_good, np.abs(times - near)[:, None], np.inf).argmin(0)], is_good.any(0)


def cheapest_path(price: np.ndarray, jumps: Callable[[int], np.ndarray]) -> np.ndarray:
    """Which of K places each of N points takes in every frame, int [T, N] (Viterbi's search).

    That is the least sum of prices [T, N, K] and of ``jumps(t)`` [N, K, K], from the frame before to frame t.
    """
    total, before = price[0], np.zeros(price.shape, int)
    for t in range(1, len(price)):
        ways = total[..., None] + jumps(t)
        total, before[t] = ways.min(1) + price[t], ways.argmin(1)
    chosen = [total.argmin(1)]
    for step in before[:0:-1]:
        chosen.append(step[np.arange(len(step)), chosen[-1]])
    return np.array(chosen[::-1])
