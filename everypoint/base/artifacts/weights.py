"""Read files of network weights safely, rename their keys, and check that they fit the network."""

from __future__ import annotations

import logging
import os
import re
import zipfile
from collections.abc import Iterable, Iterator, Mapping
from typing import TYPE_CHECKING, Any, BinaryIO

from everypoint.base.artifacts.read_errors import is_transient, retried
from everypoint.base.artifacts.window_models import has_windows
from everypoint.errors import AssetError, first_line, some

if TYPE_CHECKING:
    from torch import Tensor

_WRAPPERS = ("model", "state_dict", "model_state_dict", "teacher")
_OF_TORCH = re.compile(r"^(?:module\.|_orig_mod\.)+|(?<=\.)_orig_mod\.")  # DataParallel and torch.compile add these

logger = logging.getLogger(__name__)


def load_tensors(path: str | os.PathLike[str], anchor: str = "", *, skip_objects: bool = True) -> dict[str, Tensor]:
    """The tensors of a network by key, from a torch or safetensors file of any name. Nothing in the file runs.

    Args:
        path: a weight file or a training checkpoint.
        anchor: the pattern of a key that only this network has. It finds the network under any wrappers and prefixes.
            Without it, only the usual wrappers such as ``{"model": ...}`` are known.
        skip_objects: ignore pickled objects, such as parsed arguments or a scheduler, instead of refusing the file.

    Raises:
        AssetError: the file is damaged, or has no named tensors.
    """
    import safetensors.torch
    import torch

    from everypoint.base.artifacts.external.torch_files import load_torch

    try:
        is_plain = _is_safetensors(path)
        content = safetensors.torch.load_file(path) if is_plain else load_torch(path, skip_objects=skip_objects)
    except Exception as error:  # torch raises many kinds of errors for hostile or damaged files
        why = first_sentence(error)
        raise AssetError(f"{path} is not a weight file or is damaged", why, "download or copy it again") from error
    state = (anchor and _network_with_key(content, anchor, path)) or _unwrapped(content)
    if not state or not all(isinstance(value, torch.Tensor) for value in state.values()):
        why, cure = "it does not contain named tensors", "use a file with the network's state_dict()"
        raise AssetError(f"{path} is not a weight file", why, cure)
    return {_OF_TORCH.sub("", key): value for key, value in state.items()}


def _network_with_key(content: Any, anchor: str, path: str | os.PathLike[str]) -> dict[str, Tensor]:
    """The tensors that share their prefix with the anchor. Of several, DINO's teacher comes first, and an EMA last."""
    tensors = {key.replace("_orig_mod.", ""): tensor for key, tensor in _nested_tensors(content, "", set())}
    prefixes = [match[1] for key in tensors if (match := re.fullmatch(rf"(|.*?\.)(?:{anchor})", key))]
    if not prefixes:
        return {}
    prefix = min(prefixes, key=lambda prefix: ("teacher" not in prefix, "ema" in prefix))
    if len(prefixes) > 1:
        logger.info("%s has %d networks, of which %r is used", path, len(prefixes), prefix.rstrip("."))
    others = tuple(other for other in prefixes if not prefix.startswith(other))
    own = (key for key in tensors if key.startswith(prefix) and not key.startswith(others))
    return {key.removeprefix(prefix): tensors[key] for key in own}


def _nested_tensors(content: Any, prefix: str, seen: set[int]) -> Iterator[tuple[str, Tensor]]:
    """Yield the tensors in nested dicts, with their keys joined by dots. Dicts may refer to each other."""
    import torch

    if isinstance(content, torch.Tensor):
        yield prefix.removesuffix("."), content
    elif isinstance(content, dict) and id(content) not in seen:
        seen.add(id(content))
        for key, value in content.items():
            yield from _nested_tensors(value, f"{prefix}{key}.", seen) if isinstance(key, str) else ()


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
    seen = set()  # a dict may contain itself
    while isinstance(content, dict) and id(content) not in seen:
        seen.add(id(content))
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
