"""Frames at several sizes, made when they are needed and kept within a limit."""

import threading
from collections import OrderedDict
from collections.abc import Sequence
from typing import NamedTuple

import cv2
import numpy as np


class Levels(NamedTuple):
    """One frame, uint8."""

    colour: tuple[np.ndarray, np.ndarray]  # [H, W, 3], and at half its size
    grey: tuple[np.ndarray, np.ndarray]  # at a half and a quarter


class Pyramids:
    """Frames, each as its :class:`Levels`. Several threads may share it.

    Args:
        images: ``images[t]`` is uint8 [H, W, 3] RGB. Reading one may take long, so no other thread waits for it.
        megabytes: memory for the copies; the frame that was used longest ago is dropped first.
    """

    def __init__(self, images: Sequence[np.ndarray] | np.ndarray, megabytes: float) -> None:
        self._images, self._limit = images, megabytes * 1e6
        self._held: OrderedDict[int, Levels] = OrderedDict()
        self._bytes = 0
        self._lock = threading.Lock()

    def __len__(self) -> int:
        return len(self._images)

    def __getitem__(self, t: int) -> Levels:
        """The pyramid of frame t."""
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


def pyramid(image: np.ndarray) -> Levels:
    """The smaller sizes of a frame uint8 [H, W, 3]."""
    half = cv2.pyrDown(image := np.ascontiguousarray(image))
    grey = cv2.cvtColor(half, cv2.COLOR_RGB2GRAY)
    return Levels((image, half), (grey, cv2.pyrDown(grey)))


def _size(levels: Levels) -> int:
    return sum(level.nbytes for level in (*levels.colour, *levels.grey))
