"""Turn tracks into matches between all pairs of frames, up to a limit per pair, with bounded memory.

N tracks over T frames give up to N T^2 / 2 matches. They are processed in blocks. Each match gets a random key, and
each pair keeps the ``limit`` matches with the smallest keys, so the choice is random and does not depend on the blocks.
The key is u + v modulo 2^32, with a random number u per track and v per pair. This is faster than a random number per
match, and still chooses different tracks for every pair.
"""

from __future__ import annotations

from typing import NamedTuple

import numpy as np

from everypoint.base.artifacts.matches import MatchRows

BLOCK = 2**20  # points (frames times tracks) that are looked at together
PENDING = 2**18  # rows that wait, at least, before the surplus is dropped
BUDGET = 512_000_000  # bytes of a table of one source
TABLE_BYTES = 22  # of a row in the table: 11 in either direction

_PAIR = np.uint64(32)  # in a sort key, the upper 32 bits are the pair and the lower ones the random key


class _Rows(NamedTuple):
    """Matches of any pairs."""

    sort_key: np.ndarray  # uint64 [M], pair and random key
    ends: np.ndarray  # float32 [M, 5], x_i, y_i, x_j, y_j, score


_NONE = _Rows(np.empty(0, np.uint64), np.empty((0, 5), np.float32))


class PairReservoir:
    """Collects matches of tracks for pairs of frames i < j.

    It needs about 95 bytes per match of its ``capacity``, for example 460 MiB for 100 frames and 1024 matches per pair.

    Args:
        frames: number of frames T.
        per_pair: at most this many rows per pair, or fewer if their table would exceed ``BUDGET``.
        seed: of the draw.
        gap: smallest j - i.
    """

    def __init__(self, frames: int, per_pair: int, seed: int, gap: int = 1) -> None:
        self.gaps = range(gap, frames)
        lengths = np.array([frames - gap for gap in self.gaps], np.int64)
        self._first = np.concatenate([[0], np.cumsum(lengths)])  # first pair of each gap, then the number of pairs
        pairs = int(self._first[-1])
        self.limit = max(1, min(per_pair, BUDGET // (TABLE_BYTES * max(pairs, 1))))
        self.capacity = pairs * self.limit
        self._random = np.random.Generator(np.random.PCG64([seed, 0]))
        self._turn = _words(np.random.Generator(np.random.PCG64([seed, 1])), pairs)
        self._below = np.full(pairs, 2**32, np.uint64)  # per pair, matches with larger keys are no longer needed
        self._kept = _NONE
        self._waiting: list[_Rows] = []
        self.waiting = 0

    def add(self, xy: np.ndarray, score: np.ndarray, sets: np.ndarray) -> None:
        """Offer all matches of tracks.

        Args:
            xy: float32 [t, N, 2], positions in the first t frames.
            score: float32 [t, N]; a row's score is the lesser of its two ends.
            sets: uint8 [t, N]; two frames of a track match where both have the same number and it is not 0.
        """
        block = max(1, BLOCK // max(len(xy), 1))
        for first in range(0, xy.shape[1], block):
            part = slice(first, first + block)
            self._add(xy[:, part], score[:, part], sets[:, part])

    def _add(self, xy: np.ndarray, score: np.ndarray, sets: np.ndarray) -> None:
        key = _words(self._random, xy.shape[1])
        points, scores = np.ascontiguousarray(xy).reshape(-1, 2), np.ascontiguousarray(score).ravel()
        for number, gap in enumerate(self.gaps):
            if gap >= len(xy):
                break
            pairs = self._first[number] + np.arange(len(xy) - gap)
            both = (sets[:-gap] == sets[gap:]) & (sets[:-gap] > 0)  # [t - gap, N]
            keys = key + self._turn[pairs][:, None]  # modulo 2^32
            first_ends = np.flatnonzero(both & (keys < self._below[pairs][:, None]))
            if not len(first_ends):
                continue
            second_ends = first_ends + gap * xy.shape[1]
            pair = pairs[first_ends // xy.shape[1]].astype(np.uint64)
            ends = np.empty((len(first_ends), 5), np.float32)
            ends[:, :2], ends[:, 2:4] = points[first_ends], points[second_ends]
            np.minimum(scores[first_ends], scores[second_ends], out=ends[:, 4])
            rows = _Rows(pair << _PAIR | keys.ravel()[first_ends], ends)
            self._waiting.append(rows)
            self.waiting += len(first_ends)
            if self.waiting >= max(self.capacity // 4, PENDING):
                self._drop_surplus()

    def _drop_surplus(self) -> None:
        """Keep the ``limit`` smallest keys of every pair, sorted by pair and key."""
        parts = [self._kept, *self._waiting]
        self._kept, self._waiting, self.waiting = _NONE, [], 0
        sort_key = np.concatenate([part.sort_key for part in parts])
        ends = np.concatenate([part.ends for part in parts])
        parts.clear()
        order = np.argsort(sort_key)  # equal keys are very unlikely: once in 2^32
        sort_key = sort_key[order]
        pair = (sort_key >> _PAIR).astype(np.int32)
        starts = np.flatnonzero(np.diff(pair, prepend=-1))  # the first match of each pair
        rank = np.arange(len(pair)) - np.repeat(starts, np.diff(starts, append=len(pair)))
        last, stays = rank == self.limit - 1, rank < self.limit
        self._below[pair[last]] = sort_key[last] & np.uint64(2**32 - 1)
        self._kept = _Rows(sort_key[stays], ends[order[stays]])

    def rows(self, flags: int) -> MatchRows:
        """The collected matches, by gap and first frame, all with the same flags."""
        self._drop_surplus()
        pair, ends = (self._kept.sort_key >> _PAIR).astype(np.int32), self._kept.ends
        number = (np.searchsorted(self._first, pair, side="right") - 1).astype(np.int32)
        frame_i = (pair - self._first[number]).astype(np.int32)
        return MatchRows(
            frame_i=frame_i,
            frame_j=frame_i + (number + self.gaps.start).astype(np.int32),
            xy_i=ends[:, :2].copy(),
            xy_j=ends[:, 2:4].copy(),
            score=ends[:, 4].copy(),
            flags=np.full(len(pair), flags, np.uint8),
        )


def _words(random: np.random.Generator, count: int) -> np.ndarray:
    """Random uint32 [count]. Several calls give the same numbers as one call for all."""
    return (random.integers(0, 2**64, count, dtype=np.uint64) >> np.uint64(32)).astype(np.uint32)
