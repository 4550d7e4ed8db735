"""Data sets by name: the file or folder behind the option ``dataset:``."""

from __future__ import annotations

import contextlib
import contextvars
import os
import shlex
from collections.abc import Iterator
from pathlib import Path

from everypoint.data.assets import cache
from everypoint.data.assets.fetch import fetch_asset, is_at_hand
from everypoint.data.assets.registry import Asset, registry
from everypoint.data.assets.unpack import LAYOUTS, unpack, unpacked_files
from everypoint.errors import AssetError, InputError, nearest

UNPACKED = "unpacked"
_may_download = contextvars.ContextVar("may_download", default=True)


@contextlib.contextmanager
def downloads_allowed(allowed: bool) -> Iterator[None]:
    """Within the body, a data set that is not in the cache is downloaded only if ``allowed``. A dry run forbids it."""
    token = _may_download.set(allowed)
    try:
        yield
    finally:
        _may_download.reset(token)


def dataset_path(value: str | os.PathLike[str], folder: str | os.PathLike[str] | None = None) -> Path:
    """The file or folder behind the option ``dataset:``.

    Args:
        value: a data set's name in the registry, which is fetched and unpacked once, or a path. Write ``./name`` for a
            path that looks like a name.
        folder: cache folder of the assets. None: the default one.

    Returns:
        A TAP-Vid pickle, or the folder of its shards if there are several. For ``davis-2017-480p``, a folder of image
        folders ``SEQ/color/*.jpg`` with ``SEQ/mask/*.png``.

    Raises:
        InputError: neither a name nor an existing path, or Kinetics, whose clips users must provide.
        AssetError: the data set cannot be fetched, or its archive is damaged or unsafe.
    """
    text = os.fspath(value)
    item = registry().get(text)
    if item is None:
        path = Path(text).expanduser()
        if not path.exists():
            raise _unknown(text)
        return path
    if item.kind != "dataset":
        raise InputError(f"{text} is an asset of kind {item.kind}, not a data set")
    if item.unpack == "csv":
        raise InputError(
            f"{text} has annotations only, and you must provide the clips",
            cure=f"run `python -m everypoint assets kinetics CLIPS OUTPUT` and use `videos: OUTPUT` instead of "
            f"`dataset: {text}`",
        )
    files = _unpacked(item, folder)
    root = cache.cache_path(item, folder).parent / UNPACKED
    if item.unpack == "davis":
        return root / "videos"
    return files[0] if len(files) == 1 else root


def kinetics_csv(folder: str | os.PathLike[str] | None = None) -> Path:
    """The official table of TAP-Vid-Kinetics, fetched and unpacked once; raises :class:`AssetError`."""
    files = _unpacked(registry()["tapvid-kinetics"], folder)
    if len(files) != 1:
        raise AssetError(f"tapvid-kinetics contains {len(files)} tables", "expected one")
    return files[0]


def _unpacked(item: Asset, folder: str | os.PathLike[str] | None) -> list[Path]:
    """The unpacked files. Once they exist, neither the archive nor a connection is needed."""
    archive = cache.cache_path(item, folder)
    root = archive.parent / UNPACKED
    files = unpacked_files(root)
    if files is not None:
        return files
    if not _may_download.get() and not is_at_hand(item, folder):
        where = f"--folder {shlex.quote(os.fspath(folder))} " if folder else ""
        raise AssetError(
            f"the videos of {item.name} are not known yet",
            "the data set is not in the cache, and a dry run downloads nothing",
            f"run `everypoint assets fetch {where}{item.name}` first",
        )
    fetch_asset(item, folder)
    with cache.locked(root):
        return unpacked_files(root) or unpack(archive, root, LAYOUTS[item.unpack or "pickles"])


def _unknown(text: str) -> InputError:
    names = [item.name for item in registry().values() if item.kind == "dataset" and item.unpack != "csv"]
    cure = nearest(text, names)
    return InputError(f"dataset {text!r} is neither a file or folder nor the name of a data set", cure=cure)
