"""Read what ``torch.save`` has written for other people, without running any of it.

torch has no safe reader for its format of before 1.6, in which RAFT's authors have published their weights. Such a
file has five pickles: a magic number, a version, facts of the machine, the content, and the keys of the storages. Then
follow the storages, each with its length in elements. A newer file is a zip with one pickle and one member per storage.
torch's safe reader of that refuses the objects in a training checkpoint, and cannot skip them.
"""

import os
import zipfile
from collections import OrderedDict
from typing import Any, BinaryIO

import torch
from torch import Tensor

from everypoint.base.artifacts.pickles import Skipped, load_with_names

_MAGIC = b"\x80\x02\x8a\x0a" + (0x1950A86A20F9469CFC6C).to_bytes(10, "little") + b"."  # the first pickle
_STORAGES = {
    "BoolStorage": torch.bool,
    "ByteStorage": torch.uint8,
    "CharStorage": torch.int8,
    "ShortStorage": torch.int16,
    "IntStorage": torch.int32,
    "LongStorage": torch.int64,
    "BFloat16Storage": torch.bfloat16,
    "HalfStorage": torch.float16,
    "FloatStorage": torch.float32,
    "DoubleStorage": torch.float64,
}


def load_torch(path: str | os.PathLike[str], *, skip_objects: bool = False) -> Any:
    """The tensors and plain data of a file, on the CPU. Other content and damage raise errors of many kinds.

    With ``skip_objects``, other objects become :class:`Skipped`. Nothing that they name is imported or called.
    """
    with open(path, "rb") as file:
        if file.read(len(_MAGIC)) == _MAGIC:
            return _load_old_format(file, skip_objects)
        if skip_objects:
            return _load_zip(file)
    return torch.load(path, map_location="cpu", weights_only=True)


def _load_zip(file: BinaryIO) -> Any:
    storages: dict[str, Tensor] = {}

    def storage(reference: tuple[Any, ...]) -> Tensor | Skipped:
        _, dtype, key, *_ = reference
        if not isinstance(dtype, torch.dtype):  # complex or quantised numbers
            return Skipped()
        if key not in storages:
            data = bytearray(archive.read(f"{folder}/data/{key}"))
            storages[key] = torch.frombuffer(data, dtype=dtype) if data else torch.zeros(0, dtype=dtype)
        return storages[key]

    with zipfile.ZipFile(file) as archive:
        folder = archive.namelist()[0].partition("/")[0]
        if f"{folder}/byteorder" in archive.namelist() and archive.read(f"{folder}/byteorder") != b"little":
            raise ValueError("its numbers are big-endian")
        with archive.open(f"{folder}/data.pkl") as index:
            return load_with_names(index, _NAMES, storage, skip_others=True)


def _load_old_format(file: BinaryIO, skip_objects: bool) -> Any:
    storages: dict[str, Tensor] = {}
    unclaimed_bytes = os.fstat(file.fileno()).st_size

    def storage(reference: tuple[Any, ...]) -> Tensor:
        """A storage of zeros, which is filled after the content has been read."""
        nonlocal unclaimed_bytes
        _, dtype, key, _, length, view = reference
        if key not in storages:
            unclaimed_bytes -= length * dtype.itemsize
            if view is not None or unclaimed_bytes < 0:
                raise ValueError("its tensors do not fit the file")
            storages[key] = torch.zeros(length, dtype=dtype)
        return storages[key]

    _, machine, content, keys = (load_with_names(file, _NAMES, storage, skip_others=skip_objects) for _ in range(4))
    if not machine["little_endian"] or sorted(keys) != sorted(storages):
        raise ValueError("it does not have the storages that its tensors name")
    for key in keys:
        length, data = int.from_bytes(file.read(8), "little"), storages[key].view(torch.uint8).numpy()
        if length != len(storages[key]) or file.readinto(data) != data.size:  # type: ignore[attr-defined]
            raise ValueError("it ends within a tensor")
    return content


def _tensor(storage: Any, offset: int, shape: tuple[int, ...], strides: tuple[int, ...], *_: Any) -> Any:
    """A view, which torch checks against the storage's bounds."""
    return storage.as_strided(shape, strides, offset) if isinstance(storage, Tensor) else Skipped()


_NAMES: dict[tuple[str, str], Any] = {
    ("collections", "OrderedDict"): OrderedDict,
    ("torch._utils", "_rebuild_tensor_v2"): _tensor,
    ("torch._utils", "_rebuild_parameter"): lambda tensor, *_: tensor,
    ("torch._utils", "_rebuild_parameter_with_state"): lambda tensor, *_: tensor,
    ("torch._tensor", "_rebuild_from_type_v2"): lambda of, _, values, __: _tensor(*values) if of is _tensor else of,
    **{("torch", name): dtype for name, dtype in _STORAGES.items()},
}
