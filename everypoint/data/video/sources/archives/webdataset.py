"""WebDataset's tar files, in which the files of a sample share their name up to the first dot.

Nothing is unpacked, so the name of a member is never used as a path: ffmpeg reads a range of the tar file's bytes.
"""

from __future__ import annotations

import contextlib
import json
import posixpath
import tarfile
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any, BinaryIO

from everypoint.data.video.cache import cached_per_file
from everypoint.data.video.paths import VIDEO_SUFFIXES
from everypoint.data.video.sources.archives.base import Member, check_count, unreadable
from everypoint.data.video.sources.listing import Listing
from everypoint.errors import InputError, shown

SUFFIXES = (".tar",)
MAX_LABEL_BYTES = 10**5  # of a text or JSON file that becomes columns


@cached_per_file(64)
def _index(path: Path) -> tuple[dict[str, range], str]:
    """The bytes of each ordinary file by its name, and the error that has ended the listing early, if any."""
    files: dict[str, range] = {}
    try:
        with open(path, "rb") as data, tarfile.open(fileobj=data, mode="r:") as archive:
            for number, item in enumerate(archive, 1):
                check_count(path, number)
                if item.isreg() and not item.issparse():
                    files[item.name] = range(item.offset_data, item.offset_data + item.size)
            data.seek(archive.offset)  # tarfile takes a damaged or missing header for the end
            if data.read(tarfile.BLOCKSIZE) != bytes(tarfile.BLOCKSIZE):
                raise tarfile.ReadError(f"it is damaged or cut off at byte {archive.offset}")
    except (OSError, tarfile.TarError) as error:
        if not files or isinstance(error, OSError):
            raise unreadable(path, error) from error
        return files, str(unreadable(path, error))
    return files, ""


def members(path: Path) -> Iterator[Member]:
    """The videos of a tar file. The damaged end of one becomes a clip that fails."""
    files, damage = _index(path)
    with open(path, "rb") as data:
        for name in files:
            folder, base = posixpath.split(name)
            stem, suffix = posixpath.splitext(base)
            if suffix.lower() not in VIDEO_SUFFIXES or base.startswith("."):
                continue
            sample, _, camera = stem.partition(".")
            sample = posixpath.join(folder, sample)
            columns = _labels(data, files, sample) | {"given_name": sample} | ({"camera": camera} if camera else {})
            inner = posixpath.normpath(posixpath.join(folder, stem)).replace("/", "-")
            yield Member(f"{path.stem}-{inner}", "tar", path, name, Listing(columns=columns))
    if damage:
        yield Member(f"{path.stem}-rest", "tar", path, "?", Listing(problem=damage))


def _labels(data: BinaryIO, files: Mapping[str, range], sample: str) -> dict[str, Any]:
    """The columns of a sample: the keys of its JSON file, its caption ``txt`` and its class ``cls``."""
    columns: dict[str, Any] = {}
    for suffix in ("json", "txt", "cls"):
        span = files.get(f"{sample}.{suffix}")
        if span and len(span) <= MAX_LABEL_BYTES:
            data.seek(span.start)
            columns[suffix] = data.read(len(span)).decode(errors="replace")
    with contextlib.suppress(ValueError, RecursionError):  # then it stays text
        if isinstance(values := json.loads(columns.get("json", "")), dict):
            del columns["json"]
            return values | columns
    return columns


def span_of(path: Path, name: str) -> range:
    """The positions of a member's bytes in its tar file."""
    span = _index(path)[0].get(name)
    if not span or span.stop > path.stat().st_size:
        raise InputError(f"{shown(name)} in {shown(path.name)} is missing, empty or incomplete")
    return span
