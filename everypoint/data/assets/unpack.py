"""Unpack the zip files of data sets safely, and publish them as whole folders.

An archive is refused before anything is written if a member would leave the folder or is a link, or if the disk is too
small for the sizes that it declares.
"""

from __future__ import annotations

import functools
import logging
import re
import shutil
import stat
import zipfile
import zlib
from collections.abc import Callable
from pathlib import Path, PurePosixPath

from everypoint.base.artifacts.atomic import write_with
from everypoint.base.artifacts.folder import FolderWriter, check_folder
from everypoint.errors import ArtifactError, AssetError, ResourceError

log = logging.getLogger(__name__)

NAME = re.compile(r"[A-Za-z0-9_][A-Za-z0-9._-]{0,63}")

Layout = Callable[[PurePosixPath], "PurePosixPath | None"]


def pickles_layout(member: PurePosixPath) -> PurePosixPath | None:
    """Pickles, without their folders."""
    return PurePosixPath(member.name) if member.suffix == ".pkl" else None


def csv_layout(member: PurePosixPath) -> PurePosixPath | None:
    """Tables, without their folders."""
    return PurePosixPath(member.name) if member.suffix == ".csv" else None


def davis_layout(member: PurePosixPath) -> PurePosixPath | None:
    """DAVIS's images and masks at 480p, as ``videos/SEQ/color/*.jpg`` and ``videos/SEQ/mask/*.png``."""
    kinds = {("JPEGImages", ".jpg"): "color", ("Annotations", ".png"): "mask"}
    if len(member.parts) < 4:
        return None
    kind, size, sequence, name = member.parts[-4:]
    target = kinds.get((kind, member.suffix))
    return PurePosixPath("videos", sequence, target, name) if target and size == "480p" else None


LAYOUTS: dict[str, Layout] = {"pickles": pickles_layout, "csv": csv_layout, "davis": davis_layout}


def unpacked_files(folder: Path) -> list[Path] | None:
    """The files of an unpacked archive if all of them are present in full size, otherwise None."""
    try:
        manifest = check_folder(folder)
    except ArtifactError:
        return None
    return [folder / name for name in sorted(manifest["items"])]


def unpack(archive: Path, folder: Path, layout: Layout) -> list[Path]:
    """Unpack the members that ``layout`` selects and publish them as ``folder``, with a manifest.

    Only one process at a time may unpack into the same folder.

    Args:
        archive: a zip file.
        folder: the folder to publish; an older one is replaced.
        layout: maps a member's path to its path in the folder, or to None to skip it.

    Returns:
        The files, sorted.

    Raises:
        AssetError: the archive is damaged or unsafe, or contains no usable file.
        ResourceError: the disk is too small.
    """
    try:
        with zipfile.ZipFile(archive) as opened:
            members = _select(archive, opened, layout)
            _check_space(archive, sum(info.file_size for info in members.values()), folder.parent)
            log.info("unpacking %d files of %s", len(members), archive.name)
            writer = FolderWriter(folder, sorted(members))
            for name, info in members.items():
                with opened.open(info) as inside:
                    copy = functools.partial(write_with, write=functools.partial(shutil.copyfileobj, inside))
                    writer.add(name, copy, resumable=False)
    except (zipfile.BadZipFile, zlib.error, EOFError, NotImplementedError, RuntimeError) as error:
        raise AssetError(f"{archive} is not a valid zip file", str(error), "delete it and fetch it again") from error
    writer.publish()
    return [folder / name for name in sorted(members)]


def _select(archive: Path, opened: zipfile.ZipFile, layout: Layout) -> dict[str, zipfile.ZipInfo]:
    """Path in the folder -> member; refuses the whole archive if any member is unsafe."""
    members: dict[str, zipfile.ZipInfo] = {}
    for info in opened.infolist():
        path = PurePosixPath(info.filename)
        if path.is_absolute() or ".." in path.parts or "\\" in info.filename or ":" in info.filename:
            raise AssetError(f"{archive} is refused", f"its member {info.filename!r} would leave the folder")
        if stat.S_IFMT(info.external_attr >> 16) not in (0, stat.S_IFREG, stat.S_IFDIR):
            raise AssetError(f"{archive} is refused", f"its member {info.filename!r} is a link or a device")
        if info.is_dir() or "__MACOSX" in path.parts or path.name.startswith("."):
            continue
        target = layout(path)
        if target is None:
            continue
        if not all(NAME.fullmatch(part) for part in target.parts) or str(target) in members:
            raise AssetError(f"{archive} is refused", f"the name {info.filename!r} is unsafe or appears twice")
        members[str(target)] = info
    if not members:
        raise AssetError(f"{archive} contains no usable file")
    return members


def _check_space(archive: Path, needed: int, folder: Path) -> None:
    free = shutil.disk_usage(folder).free
    if needed > free:
        raise ResourceError(
            f"the disk is too small to unpack {archive}",
            f"{needed / 1e6:.0f} MB needed, {free / 1e6:.0f} MB free",
            "free space or set EVERYPOINT_ASSETS to another folder",
        )
