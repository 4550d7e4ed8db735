"""The interface of all containers: recognise one, list its clips, and open one of them."""

import functools
import logging
import os
import re
from collections.abc import Iterator, Mapping
from pathlib import Path

from everypoint.config.sources import ContainerOptions
from everypoint.data.video.paths import bytes_of
from everypoint.data.video.sources.archives import hdf5, lerobot, lerobot_tables, webdataset
from everypoint.data.video.sources.archives.accounting import account_for
from everypoint.data.video.sources.archives.base import Member, Pictures, check_count
from everypoint.data.video.sources.beside import Beside
from everypoint.data.video.sources.listing import Listing
from everypoint.data.video.sources.names import Source
from everypoint.data.video.sources.notices import Notice, report
from everypoint.errors import InputError, shown

_AS_ARRAYS = "convert it to LeRobot's format, or pass each episode's frames to everypoint.track as an array"
_UNSUPPORTED = {  # by a pattern for the name of a file or folder
    r"\.zarr(\.zip)?$|^\.zgroup$|^zarr\.json$": f"zarr is not read; {_AS_ARRAYS}",
    r"\.tfrecords?(-\d+-of-\d+)?$": f"RLDS is not read; {_AS_ARRAYS}",
    r"\.(tar\.(gz|bz2|xz|zst)|tgz)$": "a compressed tar file cannot be read in place; decompress it to a .tar",
}
_LAYOUTS = "HDF5 needs frames in data/DEMO/obs or observations/images, a tar file needs videos, and LeRobot episodes"

logger = logging.getLogger(__name__)


def is_container(path: Path) -> bool:
    """Whether a path is a LeRobot folder, or has the name of an HDF5 or tar file."""
    if os.path.isdir(path):
        return os.path.isfile(path / lerobot.INFO) and b'"codebase_version"' in bytes_of(path / lerobot.INFO, 10**7)
    return path.suffix.lower() in (*hdf5.SUFFIXES, *webdataset.SUFFIXES)


def unsupported(name: str) -> str:
    """What to do about a file or folder that belongs to a container without a reader; empty for any other."""
    return next((advice for pattern, advice in _UNSUPPORTED.items() if re.search(pattern, name.lower())), "")


def open_pictures(kind: str, path: Path, key: str) -> Pictures:
    """Open a clip of the kind ``hdf5`` or ``parquet``."""
    return (hdf5 if kind == "hdf5" else lerobot_tables).pictures(path, key)


def clips_in(containers: Mapping[Path, tuple[str, ...]], options: ContainerOptions) -> list[Source]:
    """The chosen clips of containers, each of which comes with the names of the folders that lead to it.

    A file that cannot be listed becomes one clip that fails. Raises :class:`InputError` for a LeRobot folder with
    wrong metadata, and for unknown cameras.
    """
    found = [item for path, folders in containers.items() for item in _contents(path, folders, options)]
    members = [item for item in found if isinstance(item, Member)]
    outcomes = list(account_for(members, options))
    report(item for item in (*found, *outcomes) if isinstance(item, Notice))
    if all(member.kind != "hdf5" for member in members) and (
        options.flip in ("vertical", "both") or options.colours != "rgb"
    ):
        logger.warning("containers.flip and containers.colours apply only to HDF5 files.")
    sources, beside = [], functools.cache(Beside)
    for member in (item for item in outcomes if isinstance(item, Member)):
        path, key, listing = member.path, member.key, member.listing
        is_whole_file = not key and listing.episode_start is None
        sidecars = beside(path.parent).of(path.stem, path.name) if is_whole_file else {}
        relative = "/".join((*member.folders, member.stem, key.partition("?")[0]))
        sources.append(Source(member.full_stem, relative, member.kind, path, key, sidecars, listing))
    return sources


def _contents(path: Path, folders: tuple[str, ...], options: ContainerOptions) -> Iterator[Member | Notice]:
    """All that the reader of a container finds, each with the folders that lead to it."""
    for item in _read(path, options):
        if not folders:
            yield item
        elif isinstance(item, Member):
            yield item._replace(folders=folders)
        else:
            yield item._replace(subject="/".join((*folders, item.subject)))


def _read(path: Path, options: ContainerOptions) -> Iterator[Member | Notice]:
    is_hdf5, count = path.suffix.lower() in hdf5.SUFFIXES, 0
    if path.is_dir():
        members = lerobot.members(path)
    else:
        members = hdf5.members(path, options) if is_hdf5 else webdataset.members(path)
    try:
        for member in members:
            count += isinstance(member, Member)
            check_count(path, count)
            yield member
        if not count:
            raise InputError(f"{shown(path)} contains no clips", _LAYOUTS)
    except InputError as error:
        cause = error.__cause__
        if path.is_dir() or (isinstance(cause, OSError) and cause.errno):  # a read error must not remove its clips
            raise
        yield Member(path.stem, "hdf5" if is_hdf5 else "tar", path, "?", Listing(problem=str(error)))
