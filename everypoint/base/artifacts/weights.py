"""Read files of network weights safely, rename their keys, and check that they fit the network."""

from __future__ import annotations

import os
import re
import zipfile
from collections import OrderedDict
from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Any, BinaryIO

from everypoint.base.artifacts.read_errors import is_transient, retried
from everypoint.base.artifacts.window_models import has_windows
from everypoint.errors import AssetError, first_line, some

if TYPE_CHECKING:
    from torch import Tensor

_WRAPPERS = ("model", "state_dict", "model_state_dict", "teacher")


class _Placeholder:
    """Replaces a class or function that a checkpoint names. Whatever its arguments, it creates an empty dict."""

    def __new__(cls, *_: Any) -> Any:
        return OrderedDict()  # the one type that torch's restricted unpickler gives both items and attributes


def load_tensors(path: str | os.PathLike[str], *, skip_objects: bool = False) -> dict[str, Tensor]:
    """The tensors of a weight file by key, without wrappers ({"model": ...}) and DataParallel's prefix.

    Reads torch and safetensors files, whatever their names. Raises :class:`AssetError` for any other content, before
    any of it runs. ``skip_objects`` also accepts a training checkpoint with pickled objects, such as a scheduler,
    beside its weights. These are never created, and nothing that they name is imported or called.
    """
    import safetensors.torch
    import torch

    from everypoint.base.artifacts.external.torch_files import load_torch

    try:
        if _is_safetensors(path):
            content = safetensors.torch.load_file(path)
        else:
            skipped = skip_objects and zipfile.is_zipfile(path)
            names = torch.serialization.get_unsafe_globals_in_checkpoint(path) if skipped else []
            with torch.serialization.safe_globals([(_Placeholder, name) for name in names]):
                content = load_torch(path)
    except Exception as error:  # torch raises many kinds of errors for hostile or damaged files
        why = first_sentence(error)
        raise AssetError(f"{path} is not a weight file or is damaged", why, "download it again") from error
    state = _unwrapped(content)
    if not state or not all(isinstance(value, torch.Tensor) for value in state.values()):
        raise AssetError(f"{path} is not a weight file", "it does not contain named tensors", "download it again")
    return {key.removeprefix("module."): value for key, value in state.items()}


@retried
def torch_index(path: str | os.PathLike[str] | BinaryIO) -> bytes:
    """The bytes that name the parts of a file of ``torch.save``, for a search without torch; empty for other files."""
    try:
        with zipfile.ZipFile(path) as archive:
            name = next(name for name in archive.namelist() if name.endswith("/data.pkl"))
            with archive.open(name) as index:
                return index.read(2**24)
    except (OSError, StopIteration, zipfile.BadZipFile) as error:
        if is_transient(error):
            raise
        return b""


def is_model_file(path: str | os.PathLike[str]) -> bool:
    """Whether a file looks like one of everypoint's motion models, without loading it."""
    return b"schema_version" in torch_index(path) or has_windows(path)


def _is_safetensors(path: str | os.PathLike[str]) -> bool:
    """Whether a file starts like safetensors: 8 bytes with the length of a JSON header, then the header."""
    with open(path, "rb") as file:
        return file.read(9)[8:] == b"{"


def first_sentence(error: Exception) -> str:
    """The first sentence of an error. In the next ones torch recommends unsafe loading."""
    return first_line(error).split(". ")[0]


def _unwrapped(content: Any) -> dict[str, Any]:
    while isinstance(content, dict):
        inner = next((content[key] for key in _WRAPPERS if isinstance(content.get(key), dict)), None)
        if inner is None:
            return content if all(isinstance(key, str) for key in content) else {}
        content = inner
    return {}


def rename(state: Mapping[str, Tensor], modules: Mapping[str, str | None]) -> dict[str, Tensor]:
    """``state`` with renamed modules: ``modules`` maps old to new names, and None drops the keys of a module."""
    renamed = {}
    for key, tensor in state.items():
        module, _, parameter = key.rpartition(".")
        target = modules.get(module, module)
        if target is not None:
            renamed[f"{target}.{parameter}"] = tensor
    return renamed


def rename_keys(state: Mapping[str, Tensor], renames: Iterable[tuple[str, str]]) -> dict[str, Tensor]:
    """``state`` as float32 with other keys: ``renames`` are (pattern, replacement) pairs, applied to each in order."""
    by_name = {}
    for key, tensor in state.items():
        for pattern, replacement in renames:
            key = re.sub(pattern, replacement, key)
        by_name[key] = tensor.float()
    return by_name


def check_fit(state: Mapping[str, Tensor], expected: Mapping[str, tuple[int, ...]], name: str, network: str) -> None:
    """Raise :class:`AssetError` unless the keys and shapes of ``state`` are exactly the expected ones."""
    shapes = {key: tuple(tensor.shape) for key, tensor in state.items()}
    wrong = [key for key in expected if key in shapes and shapes[key] != expected[key]]
    problems = {
        "lacks": [key for key in expected if key not in shapes],
        "has unknown": [key for key in shapes if key not in expected],
        "has the wrong shape in": [f"{key} ({_by(shapes[key])} for {_by(expected[key])})" for key in wrong],
    }
    sentences = [f"it {verb} {some(keys)}" for verb, keys in problems.items() if keys]
    if sentences:
        raise AssetError(f"{name} does not fit {network}", " and ".join(sentences), "use weights made for it")


def _by(shape: tuple[int, ...]) -> str:
    return "x".join(map(str, shape)) or "a number"
