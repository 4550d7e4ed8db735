"""WebDataset's tar files, in which the files of a sample share their name up to the first dot.

Nothing is unpacked, so the name of a member is never used as a path: ffmpeg reads a range of the tar file's bytes.
"""

import contextlib
import json
import posixpath
import tarfile
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any, BinaryIO, NamedTuple

from everypoint.data.video.cache import cached_per_file
from everypoint.data.video.paths import VIDEO_SUFFIXES
from everypoint.data.video.sources.archives.base import Member, check_count, unreadable
from everypoint.data.video.sources.listing import Listing
from everypoint.data.video.sources.notices import Notice
from everypoint.errors import InputError, shown

SUFFIXES = (".tar",)
MAX_LABEL_BYTES = 10**5  # of a text or JSON file that becomes columns
LABEL_SUFFIXES = ("json", "txt", "cls")


class _Index(NamedTuple):
    """What the headers of a tar file tell."""

    files: dict[str, range]  # the bytes of each ordinary file, by its name
    skipped: list[Notice]
    damage: str = ""  # the error that has ended the listing early


@cached_per_file(64)
def _index(path: Path) -> _Index:
    files: dict[str, range] = {}
    skipped = []
    try:
        with open(path, "rb") as data, tarfile.open(fileobj=data, mode="r:") as archive:
            for number, item in enumerate(archive, 1):
                check_count(path, number)
                if item.name in files:
                    skipped.append(_left_out("a later file has the same name", path, item.name))
                if item.isreg() and not item.issparse():
                    files[item.name] = range(item.offset_data, item.offset_data + item.size)
                elif not item.isdir():
                    skipped.append(_left_out("they are links or special files", path, item.name))
            data.seek(archive.offset)  # tarfile takes a damaged or missing header for the end
            if data.read(tarfile.BLOCKSIZE) != bytes(tarfile.BLOCKSIZE):
                raise tarfile.ReadError(f"it is damaged or cut off at byte {archive.offset}")
    except (OSError, tarfile.TarError) as error:
        if not files or isinstance(error, OSError):
            raise unreadable(path, error) from error
        return _Index(files, skipped, str(unreadable(path, error)))
    return _Index(files, skipped)


def _left_out(why: str, path: Path, name: str) -> Notice:
    return Notice(f"Left out, because {why}", f"{path.name}/{name}")


def members(path: Path) -> Iterator[Member | Notice]:
    """The videos of a tar file, and notices of its unread files. Its damaged end becomes a clip that fails."""
    files, skipped, damage = _index(path)
    yield from skipped
    samples: dict[str, dict[str, range]] = {}
    for name, span in files.items():
        folder, slash, base = name.rpartition("/")
        key, dot, extension = base.partition(".")
        if key:  # not a hidden file
            samples.setdefault(folder + slash + key, {})[dot + extension] = span
    with open(path, "rb") as data:
        for sample, spans in samples.items():
            yield from _sample_members(path, data, sample, spans)
    if damage:
        yield Member(f"{path.stem}-rest", "tar", path, "?", Listing(problem=damage))


def _sample_members(path: Path, data: BinaryIO, sample: str, spans: Mapping[str, range]) -> Iterator[Member | Notice]:
    """The videos of one sample, whose files are given by their extensions, such as ``.top.mp4``."""
    cameras, texts = {}, {}
    for extension, span in spans.items():
        middle, _, suffix = extension[1:].rpartition(".")
        if f".{suffix.lower()}" in VIDEO_SUFFIXES:
            cameras[extension] = middle
        elif suffix.lower() not in LABEL_SUFFIXES:
            yield _left_out("they are neither videos nor labels", path, sample + extension)
        elif len(span) > MAX_LABEL_BYTES:
            yield _left_out(f"labels may have up to {MAX_LABEL_BYTES // 1000} kB", path, sample + extension)
        elif span:
            data.seek(span.start)
            texts[middle, suffix.lower()] = data.read(len(span)).decode(errors="replace")
    if texts and not cameras:
        yield _left_out("these samples have no video", path, sample)
    for extension, camera in cameras.items():
        others = set(cameras.values()) - {camera, ""}
        columns = _columns({key: text for key, text in texts.items() if key[0] not in others})
        columns |= {"given_name": sample} | ({"camera": camera} if camera else {})
        inner = posixpath.normpath(sample + extension.rpartition(".")[0])
        listing = Listing(columns=columns, label=inner.rpartition("/")[2])
        yield Member(f"{path.stem}-{inner.replace('/', '-')}", "tar", path, sample + extension, listing)


def _columns(texts: Mapping[tuple[str, str], str]) -> dict[str, Any]:
    """The columns of a sample's labels, each given by the middle and the suffix of its name.

    A JSON object gives its keys. Any other text gives one column: ``KEY.txt`` is ``txt``, and ``KEY.caption.txt`` is
    ``caption``. A name that is taken gets the extension of its file as a prefix.
    """
    columns: dict[str, Any] = {}
    for middle, suffix in sorted(texts, key=lambda key: (key[0], LABEL_SUFFIXES.index(key[1]))):
        values = {middle or suffix: texts[middle, suffix]}
        with contextlib.suppress(ValueError, RecursionError):  # then it stays text
            if suffix == "json" and isinstance(parsed := json.loads(texts[middle, suffix]), dict):
                values = parsed
        for name, value in values.items():
            columns[f"{middle}.{suffix}.{name}" if middle and name in columns else name] = value
    return columns


def span_of(path: Path, name: str) -> range:
    """The positions of a member's bytes in its tar file."""
    span = _index(path).files.get(name)
    if not span or span.stop > path.stat().st_size:
        raise InputError(f"{shown(name)} in {shown(path.name)} is missing, empty or incomplete")
    return span
