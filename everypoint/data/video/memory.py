"""Frames in memory, as long as they fit."""

import numpy as np

from everypoint.base.artifacts.memory import free_memory
from everypoint.errors import ResourceError

SHARE = 0.8  # of the free memory, for the frames of one video
SHORTEN = "set max_frames, stride or max_side"


def check_fits(video: str, count: int, size: tuple[int, ...]) -> None:
    """Raise :class:`ResourceError` if so many frames of this size (H, W) do not fit in memory."""
    needed = count * 3 * size[0] * size[1]
    if needed > (room := free_memory() * SHARE):
        raise _too_large(video, f"{count} frames", count, size, int(count * room / needed))


def _too_large(video: str, frames: str, count: int, size: tuple[int, ...], limit: int) -> ResourceError:
    need = count * 3 * size[0] * size[1] / 2**30
    why = f"{frames} of {size[1]}x{size[0]} pixels need {need:.1f} GiB of memory, but only {limit} of them fit"
    return ResourceError(f"video {video} is too large" if video else "the video is too large", why, SHORTEN)


class GrowingFrames:
    """Frames in memory. The array grows with them, because a header may promise any number."""

    def __init__(self, video: str) -> None:
        self._video, self._count, self._limit = video, 0, 0
        self._array = np.empty((0, 1, 1, 3), np.uint8)

    def add(self, frame: np.ndarray) -> None:
        """Copy the next frame, uint8 [H, W, 3]; raises :class:`ResourceError` if it does not fit."""
        if self._count == 0:
            self._limit = int(free_memory() * SHARE / frame.nbytes)
            self._array = np.empty((16, *frame.shape), np.uint8)
        if self._count >= self._limit:
            count = self._count + 1
            raise _too_large(self._video, f"{count} or more frames", count, frame.shape, self._limit)
        if self._count == len(self._array):  # grows in place, without a copy
            longer = min(self._limit, self._count + self._count // 2 + 16)
            self._array.resize((longer, *self._array.shape[1:]), refcheck=False)
        self._array[self._count] = frame
        self._count += 1

    def frames(self) -> np.ndarray:
        """All frames that were added, uint8 [T, H, W, 3]."""
        self._array.resize((self._count, *self._array.shape[1:]), refcheck=False)
        return self._array
