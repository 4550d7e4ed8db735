"""Frames that are read on demand, with the indexing of an array uint8 [T, H, W, 3]."""

import math
from abc import ABC, abstractmethod
from collections.abc import Generator, Iterator, Sequence
from typing import Any

import numpy as np

from everypoint.data.video.memory import check_fits


class FrameArray(np.lib.mixins.NDArrayOperatorsMixin, ABC):
    """An array of RGB frames that is not in memory. Indexing it gives numpy arrays; do not write into them.

    Arithmetic and the methods of arrays work too. They read all frames, as ``np.asarray`` does.
    """

    shape: tuple[int, int, int, int]
    dtype, ndim = np.dtype(np.uint8), 4
    __hash__ = object.__hash__  # which the mixin's == would remove

    @abstractmethod
    def get(self, t: int) -> np.ndarray:
        """Frame t, uint8 [H, W, 3], for 0 <= t < T."""

    def read(self, numbers: Sequence[int]) -> Generator[np.ndarray]:
        """The frames of rising numbers, one at a time. The next one may reuse the array."""
        yield from map(self.get, numbers)

    def cache_at_least(self, count: int) -> None:
        """Keep so many of the frames that were read last, if reading them is expensive."""

    def __len__(self) -> int:
        return self.shape[0]

    def __iter__(self) -> Iterator[np.ndarray]:
        return (frame.copy() for frame in self.read(range(len(self))))

    def __getitem__(self, index: Any) -> np.ndarray:
        if isinstance(index, tuple):
            first, *rest = (slice(None), *index) if index[0] is Ellipsis else index
            if isinstance(first, slice):
                return self[first][(slice(None), *rest)]
            numbers = np.arange(len(self))[first]
            unique = np.unique(numbers)
            return self[unique][(np.searchsorted(unique, numbers), *rest)]
        if isinstance(index, (int, np.integer)):
            return self.get(range(len(self))[index])
        numbers = np.arange(len(self))[index]
        check_fits("", numbers.size, self.shape[1:3])
        frames = np.empty((numbers.size, *self.shape[1:]), np.uint8)
        self._fill(frames, numbers.ravel().tolist())
        return frames.reshape(*numbers.shape, *self.shape[1:])

    def __array__(self, dtype: Any = None, copy: bool | None = None) -> np.ndarray:
        if copy is False:
            raise ValueError("these frames are not in memory, so an array of them is a copy")
        return np.asarray(self[:], dtype)

    def __array_ufunc__(self, ufunc: np.ufunc, method: str, *inputs: Any, **named: Any) -> Any:
        if any(isinstance(item, FrameArray) for item in named.get("out", ())):
            raise ValueError("these frames are read-only; copy them with numpy.array")
        return getattr(ufunc, method)(*(item[:] if isinstance(item, FrameArray) else item for item in inputs), **named)

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_") or not callable(getattr(np.ndarray, name, None)):
            raise AttributeError(f"{type(self).__name__!r} object has no attribute {name!r}")
        return lambda *arguments, **named: getattr(self[:], name)(*arguments, **named)

    @property
    def size(self) -> int:
        """The number of values, which is also that of their bytes."""
        return math.prod(self.shape)

    nbytes = size

    def _fill(self, frames: np.ndarray, numbers: list[int]) -> None:
        """Write the frames of these numbers into an array."""
        for place in np.argsort(numbers):
            frames[place] = self.get(numbers[place])
