"""The interface of all containers: recognise one, list its clips, and open one of them."""

from __future__ import annotations

import fnmatch
import functools
import logging
import os
import re
from collections.abc import Iterator, Mapping
from pathlib import Path

from everypoint.config.sources import ContainerOptions
from everypoint.data.video.paths import bytes_of
from everypoint.data.video.sources.archives import hdf5, lerobot, webdataset
from everypoint.data.video.sources.archives.base import Member, Pictures, check_count
from everypoint.data.video.sources.beside import Beside
from everypoint.data.video.sources.image_kinds import DEPTH_WORD
from everypoint.data.video.sources.listing import Listing
from everypoint.data.video.sources.names import Source
from everypoint.errors import InputError, nearest, shown, some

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
    return (hdf5 if kind == "hdf5" else lerobot).pictures(path, key)


def clips_in(containers: Mapping[Path, tuple[str, ...]], options: ContainerOptions) -> list[Source]:
    """The chosen clips of containers, each of which comes with the names of the folders that lead to it.

    A file that cannot be listed becomes one clip that fails. Raises :class:`InputError` for a LeRobot folder with
    wrong metadata, and for unknown cameras.
    """
    found = [(above, member) for path, above in containers.items() for member in _members(path, options)]
    cameras = _chosen_cameras([member for _, member in found], options)
    in_hdf5 = next((member.path for _, member in found if member.kind == "hdf5" and not member.listing.problem), None)
    if in_hdf5 and options.flip is None and hdf5.is_upside_down(in_hdf5):
        logger.warning("The frames of %s are upside down; set containers.flip to vertical, or to none.", shown(in_hdf5))
    if not in_hdf5 and (options.flip in ("vertical", "both") or options.colours != "rgb"):
        logger.warning("containers.flip and containers.colours apply only to HDF5 files.")
    sources, beside = [], functools.cache(Beside)
    for above, (stem, kind, path, key, listing, _) in found:
        if "camera" not in listing.columns or str(listing.columns["camera"]) in cameras:
            is_whole_file = not key and listing.episode_start is None
            sidecars = beside(path.parent).of(path.stem, path.name) if is_whole_file else {}
            names = "-".join((*above, stem)), "/".join((*above, stem, key.partition("?")[0]))
            sources.append(Source(*names, kind, path, key, sidecars, listing))
    return sources


def _members(path: Path, options: ContainerOptions) -> Iterator[Member]:
    is_hdf5, count = path.suffix.lower() in hdf5.SUFFIXES, 0
    if path.is_dir():
        members = lerobot.members(path)
    else:
        members = hdf5.members(path, options) if is_hdf5 else webdataset.members(path)
    try:
        for count, member in enumerate(members, 1):
            check_count(path, count)
            yield member
        if not count:
            raise InputError(f"{shown(path)} contains no clips", _LAYOUTS)
    except InputError as error:
        cause = error.__cause__
        if path.is_dir() or (isinstance(cause, OSError) and cause.errno):  # a read error must not remove its clips
            raise
        yield Member(path.stem, "hdf5" if is_hdf5 else "tar", path, "?", Listing(problem=str(error)))


def _chosen_cameras(members: list[Member], options: ContainerOptions) -> set[str]:
    """The cameras to track. One that is only called depth can still be chosen by name."""
    is_depth = {str(one.listing.columns["camera"]): one.is_depth for one in members if "camera" in one.listing.columns}
    colour = [camera for camera in is_depth if not is_depth[camera]]
    if options.cameras is None or not is_depth:
        chosen = {camera for camera in colour if not DEPTH_WORD.search(camera)}
        if depth := sorted(is_depth.keys() - chosen):
            logger.warning("Depth is not tracked: %s.", shown(some(depth, 3)))
        return chosen
    chosen = set()
    for pattern in options.cameras:
        named = {camera for camera in colour if fnmatch.fnmatchcase(f".{camera}", f"*.{pattern}")}
        named = {camera for camera in named if DEPTH_WORD.search(pattern) or not DEPTH_WORD.search(camera)}
        if not named:
            raise InputError(f"there is no colour camera {pattern!r}", cure=shown(nearest(pattern, colour)))
        chosen |= named
    return chosen
