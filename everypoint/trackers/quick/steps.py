"""The steps in which ``quick`` sweeps through a long video. They depend on its key frames alone."""

import itertools
from typing import Any

import numpy as np

from everypoint.config.cost import LAG_FRAMES, LARGE_SINGLE_STEP_FRAMES, STEP_FRAMES, STEP_MB, longest_single_step

MIN_LAG_FRAMES = 3  # key frames


class Steps:
    """Overlapping ranges of the key frames ``times``, which both directions of time share.

    In either direction, a step decides its frames up to the start of the next one. The overlap is its look-ahead.
    A short video is a single step.

    Args:
        times: the numbers of all key frames, which include the first and the last frame.
        size: (H, W) at which points are tracked.
        frame_bytes: of a decoded frame. The frames of a step take about ``STEP_MB`` at most.
    """

    def __init__(self, times: np.ndarray, size: tuple[int, ...], frame_bytes: int) -> None:
        self._times, most_frames = times, 1e6 * STEP_MB / frame_bytes
        is_short = _weighted_key_count(times, most_frames) <= longest_single_step(size[0] * size[1])
        self._keys = [range(len(times))] if is_short else _key_ranges(times, most_frames)
        self._firsts, self._lasts = (times[[keys[end] for keys in self._keys]] for end in (0, -1))

    def __len__(self) -> int:
        return len(self._keys)

    def frames(self, number: int) -> range:
        """All frames that a step reads."""
        return range(self._firsts[number], self._lasts[number] + 1)

    def at(self, t: Any, direction: int) -> Any:
        """The numbers of the steps that decide frames, one or an array, in a direction of time."""
        return np.searchsorted(self._firsts, t, "right") - 1 if direction == 1 else np.searchsorted(self._lasts, t)

    def between(self, first: int, last: int, direction: int) -> range:
        """The numbers of the steps that decide the frames from ``first`` to ``last``, in a direction of time."""
        start, end = self.at([first, last], direction)
        return range(start, end + direction, direction)

    def last_decided(self, number: int, direction: int) -> int:
        """The last frame before the start of the next step, or that of the video."""
        if 0 <= number + direction < len(self):
            return self.frames(number + direction)[::direction][0] - direction
        return self.frames(number)[::direction][-1]

    def shared_keys(self, number: int, direction: int) -> np.ndarray:
        """The frame numbers of the keys that a step shares with the one before, in the order of the sweep.

        For the first step, those are its first two.
        """
        keys, before = self._keys[number], number - direction
        shared = len(set(keys).intersection(self._keys[before])) if 0 <= before < len(self) else 2
        return self._times[keys[::direction][:shared]]

    def handover(self, number: int, direction: int) -> int:
        """Which of a step's key frames starts the next step; its last one if none follows."""
        keys, following = self._keys[number], number + direction
        key = self._keys[following][::direction][0] if 0 <= following < len(self) else keys[::direction][-1]
        return key - keys.start

    def elapsed(self, number: int, direction: int) -> int:
        """How many key frames precede a step in a direction of time."""
        return self._keys[number].start if direction == 1 else len(self._times) - self._keys[number].stop

    def keys_between(self, first: np.ndarray, second: np.ndarray) -> np.ndarray:
        """How many key frames apart some frames are."""
        return np.abs(np.searchsorted(self._times, first) - np.searchsorted(self._times, second))


def _weighted_key_count(times: np.ndarray, most_frames: float) -> int:
    """The number of key frames, in which a long gap counts as several, since its frames need memory too."""
    longest_gap = max(1, int(most_frames / LARGE_SINGLE_STEP_FRAMES))
    return 1 + sum(len(range(first, end, longest_gap)) for first, end in itertools.pairwise(times))


def _key_ranges(times: np.ndarray, most_frames: float) -> list[range]:
    """Ranges of up to ``STEP_FRAMES`` key frames. If so many span too many frames, they and their overlap shrink."""
    ranges, start, stop = list[range](), 0, 0
    while stop < len(times):
        fitting = min(start + STEP_FRAMES, int(np.searchsorted(times, times[start] + most_frames)))
        stop = min(max(fitting, start + 2 * MIN_LAG_FRAMES, stop + MIN_LAG_FRAMES), len(times))
        ranges.append(range(start, stop))
        start = stop - max(MIN_LAG_FRAMES, (stop - start) * LAG_FRAMES // STEP_FRAMES)
    return ranges
