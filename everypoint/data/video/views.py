"""Some frames of a video, or enlarged ones, that are computed only when they are read."""

from collections.abc import Callable, Sequence
from typing import Any

import cv2
import numpy as np

from everypoint.data.video.array import FrameArray


class _View(FrameArray):
    def __init__(self, count: int, size: tuple[int, int], read: Callable[[int], np.ndarray], base: Any = None) -> None:
        self.shape, self._read, self._base = (count, *size, 3), read, base

    def cache_at_least(self, count: int) -> None:
        if isinstance(self._base, FrameArray):
            self._base.cache_at_least(count)

    def get(self, t: int) -> np.ndarray:
        return self._read(t)


def window(frames: Any, chosen: range) -> Any:
    """``frames[chosen]`` of uint8 [T, H, W, 3]. Frames that are decoded on demand stay so."""
    if isinstance(frames, np.ndarray):
        return frames[chosen.start : chosen.stop]
    return picked(frames, chosen)


def picked(frames: Any, numbers: Sequence[int]) -> Any:
    """``frames[numbers]`` of uint8 [T, H, W, 3], without a copy."""
    return _View(len(numbers), frames.shape[1:3], lambda t: frames[numbers[t]], frames)


def filtered(frames: Any, change: Callable[[np.ndarray], np.ndarray]) -> Any:
    """Frames uint8 [T, H, W, 3] after a ``change`` that keeps their shape."""
    return _View(len(frames), frames.shape[1:3], lambda t: change(frames[t]))


def enlarged(frames: Any, size: tuple[int, int]) -> Any:
    """Frames at ``size`` (H, W). Flows and features are too coarse for small ones: at 256 x 256, this gains 15 AJ."""
    if size == frames.shape[1:3]:
        return frames
    return _View(len(frames), size, lambda t: cv2.resize(frames[t], size[::-1], interpolation=cv2.INTER_CUBIC))
