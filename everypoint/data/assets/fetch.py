"""Assets by name: from the cache if their bytes are right, otherwise from the first source that works."""

from __future__ import annotations

import contextlib
import logging
import os
from collections.abc import Iterator
from pathlib import Path

from everypoint.base.artifacts.atomic import atomic_path, sweep_stale
from everypoint.data.assets.cache import (
    cache_path,
    cached_file,
    check_bytes,
    check_cached,
    locked,
    named_folder,
    remember,
)
from everypoint.data.assets.hub import address, in_hub_cache, link_or_copy
from everypoint.data.assets.registry import Asset, AssetSource, HubFile, PackageSource, UrlSource, asset, registry
from everypoint.errors import AssetError, EverypointError, ResourceError

log = logging.getLogger(__name__)
IN_FOLDER = ("model.safetensors", "pytorch_model.bin")  # weight files in the folder of a model


def fetch(name: str, folder: str | os.PathLike[str] | None = None) -> Path:
    """The path of the file of an asset in the registry; see :func:`fetch_asset`. Raises :class:`AssetError`."""
    return fetch_asset(asset(name), folder)


def locate(value: str, folder: str | os.PathLike[str] | None = None) -> Path:
    """The file behind an option that is an asset's name, a file, or the folder of a model."""
    path = Path(value).expanduser()
    if value not in registry():
        if path.is_file():
            return path
        if path.is_dir():
            for file in filter(Path.is_file, map(path.joinpath, IN_FOLDER)):
                return file
            raise AssetError(f"the folder {value} contains no weights", f"it has neither {' nor '.join(IN_FOLDER)}")
        if os.sep in value or "/" in value:
            raise AssetError(f"the file {value} does not exist")
    return fetch(value, folder)  # raises an error that suggests a similar name


def fetch_asset(item: Asset, folder: str | os.PathLike[str] | None = None, *, accept_licence: bool = False) -> Path:
    """The path of an asset's file, which is downloaded if it is not in the cache.

    Args:
        item: the asset, which need not be in the registry.
        folder: cache folder. None: see :func:`everypoint.data.assets.cache.cache_folder`.
        accept_licence: the user agrees to a licence that limits the use. Needed for the download only.

    Returns:
        ``<folder>/<name>/<file>`` of the asset or of a substitute among its sources, whose sha256 has been checked.

    Raises:
        AssetError: the file is missing while offline, its licence is not accepted, no source can be reached, or the
            bytes are wrong.
        ResourceError: the cache cannot be written.
    """
    path = cache_path(item, folder)
    if found := _at_hand(item, folder):
        return found
    if is_offline() or item.by_hand:
        why = "there is no address to download it from" if item.by_hand else "everypoint is offline"
        raise AssetError(f"asset {item.name} is not in the cache", why, by_hand(item, path))
    _require_licence(item, accept_licence)
    failures = []
    for one, source in _sources(item):
        try:
            return _download(one, source, folder)
        except ResourceError:
            raise
        except EverypointError as error:
            log.debug("%s: %s", item.name, error)
            failures.append(str(error).rstrip("."))
    raise AssetError(f"asset {item.name} could not be downloaded", "; ".join(failures), by_hand(item, path))


def is_at_hand(item: Asset, folder: str | os.PathLike[str] | None = None) -> bool:
    """Whether an asset needs no download, if its file is undamaged. Reads and writes nothing."""
    return cached_file(item, folder) is not None or any(map(in_hub_cache, _on_hub(item)))


def first_address(item: Asset) -> str:
    """Where the download of an asset begins; empty if it has no source."""
    return next((_address(source) for _, source in _sources(item)), "")


def is_offline() -> bool:
    """Whether EVERYPOINT_OFFLINE forbids connections."""
    return os.environ.get("EVERYPOINT_OFFLINE", "").strip().lower() not in ("", "0", "false", "no")


def by_hand(item: Asset, path: Path) -> str:
    """Tell the user how to get an asset with and without our command."""
    if item.by_hand:
        return f"{item.by_hand}, and put it at {path}"
    accept = " --accept-licence" if item.needs_acceptance else ""
    one, source = next(_sources(item))
    if one is not item and not path.exists():  # a damaged file must be replaced by its like
        path = cache_path(one, path.parents[1])
    else:
        one, source = next((pair for pair in _sources(item) if pair[0] is item), (one, source))
    return (
        f"run `python -m everypoint assets fetch {item.name}{accept}` on a machine with a network, or put the file "
        f"({one.expects}; from {_address(source)}) at {path}"
        + ("; `--methods draft` tracks without any weights" if item.kind == "weights" else "")
    )


def _sources(item: Asset) -> Iterator[tuple[Asset, UrlSource | PackageSource]]:
    """The sources in their order, each with the asset whose file it has."""
    for source in item.sources:
        if isinstance(source, AssetSource):
            yield from _sources(asset(source.asset))
        else:
            yield item, source


def _address(source: UrlSource | PackageSource) -> str:
    return address(source.on_hub) if isinstance(source, UrlSource) and source.on_hub else str(source)


def _on_hub(item: Asset) -> list[HubFile]:
    return [source.on_hub for source in item.sources if isinstance(source, UrlSource) and source.on_hub]


def _at_hand(item: Asset, folder: str | os.PathLike[str] | None) -> Path | None:
    """The checked file of an asset or a substitute, if our cache or that of the hub has one."""
    for one in (item, *map(asset, item.substitutes)):
        if _is_cached(one, path := cache_path(one, folder)):
            return path
    path = cache_path(item, folder)
    for copy in filter(None, () if item.needs_acceptance else map(in_hub_cache, _on_hub(item))):
        with contextlib.suppress(AssetError):  # a damaged copy is downloaded again
            digest = check_bytes(item, copy, str(copy))
            with atomic_path(path) as temporary:
                link_or_copy(copy, temporary)
                remember(item, path, digest)
            return path
    return None


def _is_cached(item: Asset, path: Path) -> bool:
    """Whether the cache has the right file. A damaged one is downloaded again, or an error while offline."""
    if not path.is_file():
        return False
    try:
        check_cached(item, path)
    except AssetError as damage:
        if is_offline() or item.by_hand:
            raise AssetError(damage.what, damage.why, by_hand(item, path)) from damage
        log.warning("%s Downloading it again.", damage)
        return False
    return True


def _require_licence(item: Asset, accepted: bool) -> None:
    where = f" ({item.licence_url})" if item.licence_url else ""
    if item.needs_acceptance and not accepted:
        raise AssetError(
            f"asset {item.name} is under {item.licence}{where}, which limits its use",
            cure=f"if you agree, run `python -m everypoint assets fetch {item.name} --accept-licence`",
        )
    log.info("%s: licence %s%s", item.name, item.licence, where)


def _download(item: Asset, source: UrlSource | PackageSource, folder: str | os.PathLike[str] | None) -> Path:
    """Download from one source. The file gets its final name only after its bytes were checked."""
    from everypoint.data.assets.download import download  # whose network libraries are slow to import

    path = cache_path(item, folder)
    with locked(path):
        if not _is_cached(item, path):  # another process may have been faster
            sweep_stale(path.parent)
            with atomic_path(path) as temporary:
                # Who names a folder often lacks space at home, where the hub has its cache.
                download(source, temporary, item.name, shared=named_folder(folder) is None)
                remember(item, path, check_bytes(item, temporary, str(source)))
    return path
