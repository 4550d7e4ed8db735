"""Find the frames that show the picture before them again, as after a conversion to a higher rate or a lost frame.

Compression makes a repeat differ a little, and a scene at rest differs as little. So a repeat is a short standstill
between two changes at full speed.
"""

from __future__ import annotations

import cv2
import numpy as np

MAX_SIDE = 256  # pixels of the blurred frames that are compared
MAX_HELD_FRAMES = 5  # repeats of one picture; a longer standstill is taken for real
MAX_NOISE = 12  # grey levels by which a repeat differs at most from its picture
MIN_CHANGE = 8  # grey levels by which the pictures before and after it differ at least
MAX_SHARE = 0.3  # of that change, by which the repeat differs
MAX_MATCH_SHARE = 0.6  # of the usual difference, where the pictures of two files are the same
SLOWING = 0.7  # changes that shrink to this share on both sides of a standstill are a turning point of real motion
MAX_STEP_RATIO = 1.3  # of the change after a long hold to that after a short one, unless a picture was lost there


class RepeatDetector:
    """Compares frames that arrive one at a time."""

    def __init__(self) -> None:
        self._last: np.ndarray | None = None
        self._peaks: list[float] = []  # the largest difference of each frame from the one before
        self._means: list[float] = []

    def add(self, frame: np.ndarray) -> None:
        """Add the next frame, uint8 [H, W, 3] RGB."""
        small = thumbnail(frame)
        change = cv2.absdiff(small, small if self._last is None else self._last)
        self._last = small
        self._peaks.append(float(change.max()))
        self._means.append(cv2.mean(change)[0])

    def repeats(self) -> list[int]:
        """The indices of the repeats."""
        peaks, found = self._peaks, list[int]()
        for first in range(1, len(peaks)):
            if peaks[first] <= MAX_NOISE and not (found and found[-1] >= first):
                ends = range(first + 1, min(first + MAX_HELD_FRAMES, len(peaks)) + 1)
                found += range(first, next((end for end in ends if self._is_held(first, end)), first))
        # At an end of the video, a motion may as well begin or stop. So only other repeats make it likely.
        has_inner = any(t > place + 1 and t < len(peaks) - len(found) + place for place, t in enumerate(found))
        return found if has_inner else []

    def _is_held(self, first: int, end: int) -> bool:
        """Whether the frames from ``first`` to before ``end`` are repeats."""
        before, after = self._peaks[max(1, first - 2) : first][::-1], self._peaks[end : end + 2]
        sides = [side for side in (before, after) if side]
        change, noise = min((side[0] for side in sides), default=0), max(self._peaks[first:end])
        is_turning = len(before) == len(after) == 2 and all(near < SLOWING * far for near, far in sides)
        return change >= MIN_CHANGE and noise <= min(MAX_NOISE, MAX_SHARE * change) and not is_turning

    def is_converted(self, repeats: list[int]) -> bool:
        """Whether pictures were taken at even steps but are held for uneven times, as from 24 to 30 per second."""
        pictures = np.setdiff1d(np.arange(len(self._means)), repeats)
        holds, changes = np.diff(pictures), np.take(self._means, pictures[1:])
        if not repeats or len(set(holds)) < 2:  # with equal holds, their times are right as they are
            return False
        is_long = holds > holds.min()
        return bool(np.median(changes[is_long]) < MAX_STEP_RATIO * np.median(changes[~is_long]))


def place_of(head: list[np.ndarray], tail: list[np.ndarray]) -> int | None:
    """The index from which the thumbnails of ``tail`` are those of ``head``; None unless one place is clearly best."""
    differences = [np.mean([cv2.norm(*pair) for pair in zip(head, tail[t:], strict=False)]) for t in range(len(tail))]
    best = int(np.argmin(differences)) if differences else 0
    return best if len(tail) > 1 and differences[best] < MAX_MATCH_SHARE * np.median(differences) else None


def thumbnail(frame: np.ndarray) -> np.ndarray:
    """A small and blurred grey copy of a frame uint8 [H, W, 3] RGB, in which compression hardly shows."""
    small = cv2.pyrDown(cv2.cvtColor(np.ascontiguousarray(frame), cv2.COLOR_RGB2GRAY))
    while max(small.shape) > MAX_SIDE:
        small = cv2.pyrDown(small)
    return small
