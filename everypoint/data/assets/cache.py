"""The cache of assets: where each file lies, whether its bytes are right, and who may write it.

Layout: ``<cache>/<asset>/<file>``. If the registry does not state a file's full sha256, ``<file>.sha256`` beside it
holds the one that the file had when it was first used.
"""

from __future__ import annotations

import contextlib
import logging
import os
from collections.abc import Iterator
from pathlib import Path

import platformdirs

from everypoint.base.artifacts.atomic import write_text
from everypoint.base.artifacts.folder import sha256_of
from everypoint.base.artifacts.locks import wait_for
from everypoint.data.assets.registry import Asset, asset
from everypoint.errors import AssetError, ResourceError

log = logging.getLogger(__name__)


def named_folder(folder: str | os.PathLike[str] | None = None) -> Path | None:
    """The cache that the user has chosen: ``folder``, otherwise $EVERYPOINT_ASSETS, otherwise None."""
    named = folder or os.environ.get("EVERYPOINT_ASSETS")
    return Path(named).expanduser() if named else None


def cache_folder(folder: str | os.PathLike[str] | None = None) -> Path:
    """``folder``, otherwise $EVERYPOINT_ASSETS, otherwise this system's place for caches, such as $XDG_CACHE_HOME."""
    return named_folder(folder) or platformdirs.user_cache_path("everypoint", appauthor=False)


def cache_path(item: Asset, folder: str | os.PathLike[str] | None = None) -> Path:
    """Path of an asset's file in the cache, whether it exists or not."""
    return cache_folder(folder) / item.name / item.file


def cached_file(item: Asset, folder: str | os.PathLike[str] | None = None) -> Path | None:
    """The file that the cache has of an asset or of a substitute, unchecked; None if it has none."""
    paths = (cache_path(one, folder) for one in (item, *map(asset, item.substitutes)))
    return next(filter(Path.is_file, paths), None)


def check_cached(item: Asset, path: Path) -> None:
    """Raise :class:`AssetError` if the file in the cache is not the asset's or was changed since its first use."""
    note = _note(path)
    first = note.read_text(encoding="utf-8", errors="replace").strip() if note.is_file() else ""
    digest = check_bytes(item, path, str(path), first)
    if not first:
        remember(item, path, digest)


def check_bytes(item: Asset, file: Path, source: str, first: str = "") -> str:
    """The sha256 of a file; raises :class:`AssetError` if another one is expected.

    Args:
        item: the asset.
        file: the file to check.
        source: where its bytes come from, for the message.
        first: the sha256 at first use, for assets whose hash the registry does not state.
    """
    digest = sha256_of(file)
    expected = item.sha256 or first or item.sha256_prefix or ""
    if not digest.startswith(expected):
        raise AssetError(f"{source} has the wrong bytes", f"expected sha256 {expected}, got {digest}")
    with open(file, "rb") as opened:
        if not expected and opened.read(64).lstrip().startswith(b"<"):
            raise AssetError(f"{source} has the wrong bytes", f"expected {item.file}, got a web page")
    return digest


def remember(item: Asset, path: Path, digest: str) -> None:
    """Note the sha256 of a file whose full hash the registry does not state, so that later damage is noticed."""
    if item.sha256:
        return
    level = logging.INFO if item.sha256_prefix else logging.WARNING
    log.log(level, "%s: the registry has no full sha256 for it; trusting the file with sha256 %s", item.name, digest)
    with contextlib.suppress(ResourceError):  # the cache may be read-only
        write_text(_note(path), f"{digest}\n")


def _note(path: Path) -> Path:
    return path.with_name(f"{path.name}.sha256")


@contextlib.contextmanager
def locked(path: Path) -> Iterator[None]:
    """Let one process at a time prepare ``path``, so that parallel jobs download it only once.

    Without locks in the file system each job downloads the file itself, which is slower but safe.
    """
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        handle = wait_for(path.with_name(f".{path.name}.lock"))
    except OSError as error:
        cure = "set EVERYPOINT_ASSETS to a folder that you can write to"
        raise ResourceError(f"the asset cache {path.parent} cannot be written", str(error), cure) from error
    try:
        yield
    finally:
        os.close(handle)
