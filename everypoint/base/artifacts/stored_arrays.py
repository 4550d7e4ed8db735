"""Bytes and arrays that stay inside a larger file until they are read, so that its size does not matter."""

import functools
import math
import os
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

import numpy as np

from everypoint.errors import InputError


@dataclass(frozen=True)
class StoredBytes:
    """A range of bytes in a file."""

    path: str
    modified_ns: int  # of the file when the range was found
    offset: int
    length: int
    is_text: bool = False  # the bytes are stored as characters in UTF-8, as by protocol 2 of pickle

    def read(self) -> bytes:
        """All of the bytes."""
        data = self.read_part(0, self.length)
        return data.decode().encode("latin-1") if self.is_text else data

    def read_part(self, start: int, count: int) -> bytes:
        """``count`` bytes as the file stores them; raises :class:`InputError` if the file has changed."""
        try:
            with open(self.path, "rb") as file:
                if os.fstat(file.fileno()).st_mtime_ns != self.modified_ns:
                    raise InputError(f"{self.path} has changed while it was read", cure="run again")
                file.seek(self.offset + start)
                return file.read(count)
        except OSError as error:
            raise InputError(f"{self.path} cannot be read", str(error), "check the path") from error


@dataclass(frozen=True, eq=False)
class StoredArray:
    """An array in a file. An index reads one item of its first axis, and ``numpy.asarray`` reads all of it."""

    data: StoredBytes
    shape: tuple[int, ...]
    dtype: np.dtype
    is_c_order: bool
    build: Callable[[bytes], np.ndarray]  # makes the whole array from its bytes

    @property
    def ndim(self) -> int:
        """The number of axes."""
        return len(self.shape)

    def __len__(self) -> int:
        return self.shape[0] if self.shape else 0

    def __iter__(self) -> Iterator[Any]:
        return map(self.__getitem__, range(len(self)))

    def __getitem__(self, index: int) -> Any:
        if self.data.is_text or not self.is_c_order:  # an item is then no range of the file
            return _whole(self)[index]
        size = self.dtype.itemsize * math.prod(self.shape[1:])
        data = bytearray(self.data.read_part(range(len(self))[index] * size, size))
        return np.frombuffer(data, self.dtype).reshape(1, *self.shape[1:])[0]

    def __array__(self, dtype: Any = None, copy: bool | None = None) -> np.ndarray:
        try:
            return np.asarray(self.build(self.data.read()), dtype)
        except (ValueError, TypeError) as error:
            raise InputError(
                f"{self.data.path} is damaged", "an array does not have the size that it states"
            ) from error


@functools.lru_cache(maxsize=1)
def _whole(array: StoredArray) -> np.ndarray:
    return np.asarray(array)
