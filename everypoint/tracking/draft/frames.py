"""Grey copies of frames at several sizes, made when they are needed and kept within a limit."""

from __future__ import annotations

import threading
from collections import OrderedDict
from collections.abc import Sequence

import cv2
import numpy as np

LEVELS = 3  # sizes of each frame, every one half of that before


class GreyFrames:
    """Frames in grey, each as a pyramid of :data:`LEVELS` sizes. Several threads may share it.

    Args:
        images: ``images[t]`` is uint8 [H, W, 3] RGB. Reading one may take long, so no other thread waits for it.
        megabytes: memory for the copies; the frame that was used longest ago is dropped first.
    """

    def __init__(self, images: Sequence[np.ndarray] | np.ndarray, megabytes: float) -> None:
        self._images, self._limit = images, megabytes * 1e6
        self._held: OrderedDict[int, tuple[np.ndarray, ...]] = OrderedDict()
        self._bytes = 0
        self._lock = threading.Lock()

    def __len__(self) -> int:
        return len(self._images)

    def __getitem__(self, t: int) -> tuple[np.ndarray, ...]:
        """The pyramid of frame t, uint8 [H, W], [H / 2, W / 2] and so on."""
        with self._lock:
            if t in self._held:
                self._held.move_to_end(t)
                return self._held[t]
        made = pyramid(self._images[t])
        with self._lock:
            if t not in self._held:
                self._held[t] = made
                self._bytes += _size(made)
            while self._bytes > self._limit and len(self._held) > 1:
                self._bytes -= _size(self._held.popitem(last=False)[1])
        return made


def pyramid(image: np.ndarray) -> tuple[np.ndarray, ...]:
    """A frame uint8 [H, W, 3] in grey at :data:`LEVELS` sizes."""
    levels = [cv2.cvtColor(np.ascontiguousarray(image), cv2.COLOR_RGB2GRAY)]
    while len(levels) < LEVELS:
        levels.append(cv2.pyrDown(levels[-1]))
    return tuple(levels)


def _size(levels: tuple[np.ndarray, ...]) -> int:
    return sum(level.nbytes for level in levels)
