"""Recognises a copy of some frames in another format, by how their brightness changes from one to another.

A signature has the changes of a coarse grid between a few frames. It shows nothing of what stands still. Each of its
entries is the text ``first:second:changes``, with two frame numbers of the source and one signed byte per cell.
"""

import itertools
import math
from collections.abc import Iterator
from typing import Literal

import cv2
import numpy as np

from everypoint.base.artifacts.video import VideoMeta

MAX_CELLS, MIN_CELL_PX = 16, 16  # per side; the noise of compression averages out in a cell
GROWTH = 1.2  # of the numbers of the sampled frames, so that 100,000 frames give 60 samples
PIXEL_NOISE_LEVELS = 90  # divided by the side of a cell in px, this bounds what compression adds to a change
MIN_NOISE_LEVELS = 2.5  # in large cells, for rounding
GAIN_SHARE = 0.2  # by which another contrast may scale a change
MAX_CHANGE_LEVELS = 127


class SignatureRecorder:
    """Computes the signature of frames that arrive one at a time."""

    def __init__(self) -> None:
        self._count, self._next = 0, 0
        self._samples: dict[int, np.ndarray] = {}

    def add(self, frame: np.ndarray) -> None:
        """Take the next frame, uint8 [H, W, 3] at working size."""
        if self._count == self._next:
            self._samples[self._count] = _cells(frame)
            self._next = max(self._next + 1, int(GROWTH * self._next))
        self._count += 1

    def signature(self, start: int, stride: int) -> list[str]:
        """The signature of the frames so far, which have this ``start`` and ``stride`` in their source."""
        return [
            f"{start + stride * first}:{start + stride * second}:{_change(before, after).tobytes().hex()}"
            for (first, before), (second, after) in itertools.pairwise(self._samples.items())
        ]


def compare(meta: VideoMeta, frames: np.ndarray) -> Literal["same", "other", "still", "unknown"]:
    """Compare the signature in ``meta`` with frames of its count and size.

    ``still``: nothing changes in either, which proves nothing. ``unknown``: it has no signature of its frames.
    """
    largest = None
    noise = max(MIN_NOISE_LEVELS, PIXEL_NOISE_LEVELS * math.sqrt(math.prod(_grid(meta.size)) / math.prod(meta.size)))
    for first, second, stored in _entries(meta):
        found = _change(_cells(frames[first]), _cells(frames[second])).astype(int)
        if (np.abs(found - stored) > noise + GAIN_SHARE * np.abs(stored)).any():
            return "other"
        largest = max(largest or 0, np.abs(stored).max())
    if largest is None:
        return "unknown"
    return "same" if largest > noise else "still"


def _entries(meta: VideoMeta) -> Iterator[tuple[int, int, np.ndarray]]:
    """Two frames in use and the changes between them. A temporal window has the signature of its whole video."""
    used = meta.used_range
    for entry in meta.signature:
        first, second, changes = entry.split(":")
        if int(first) in used and int(second) in used:
            stored = np.frombuffer(bytes.fromhex(changes), np.int8).astype(int)
            yield used.index(int(first)), used.index(int(second)), stored


def _grid(size: tuple[int, ...]) -> list[int]:
    return [min(MAX_CELLS, max(1, side // MIN_CELL_PX)) for side in size]


def _cells(frame: np.ndarray) -> np.ndarray:
    """The mean of each cell over its pixels and channels. The sums are exact, so all machines agree."""
    rows, columns = _grid(frame.shape[:2])
    tops, lefts = np.arange(rows + 1) * frame.shape[0] // rows, np.arange(columns + 1) * frame.shape[1] // columns
    sums = cv2.integral(np.ascontiguousarray(frame), sdepth=cv2.CV_64F)[np.ix_(tops, lefts)].sum(axis=2)
    return np.ravel(np.diff(np.diff(sums, axis=0), axis=1) / (3 * np.outer(np.diff(tops), np.diff(lefts))))


def _change(before: np.ndarray, after: np.ndarray) -> np.ndarray:
    return np.asarray((after - before).round().clip(-MAX_CHANGE_LEVELS, MAX_CHANGE_LEVELS), np.int8)
