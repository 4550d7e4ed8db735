"""TIFF files with many pages, as microscopes and ImageJ write them: each page is a frame."""

from __future__ import annotations

import re
import struct
from pathlib import Path
from typing import BinaryIO, NamedTuple

from everypoint.errors import InputError
from everypoint.video.paths import shown

SUFFIXES = frozenset({".tif", ".tiff"})
MOST = 200_000  # pages; a damaged file may have a ring of them
_WIDTH, _HEIGHT, _KIND, _DESCRIPTION = 256, 257, 254, 270  # tags
_SHORT = 3  # type of 16-bit values; the others that we need have 32 bits


class Page(NamedTuple):
    """One page."""

    number: int  # among all pages of the file
    link: bytes  # the bytes that lead to it from the start of the file
    size: tuple[int, int]  # (H, W)


class _Layout(NamedTuple):
    """How numbers are stored: as in TIFF, or in its variant for files of 4 GB and more."""

    order: str
    offset: str  # format of positions in the file
    entries: str  # format of the number of entries in a directory
    entry: int  # bytes per entry
    value: int  # where its value begins


def is_stack(path: Path) -> bool:
    """Whether a file is a TIFF with more than one page of the same size."""
    if path.suffix.lower() not in SUFFIXES:
        return False
    try:
        return len(_pages(path, most=2)[0]) > 1
    except (InputError, OSError):
        return False


def pages_of(path: Path) -> list[Page]:
    """The pages that follow each other in time, of the first channel and plane. Previews of another size are left out.

    Raises :class:`InputError` if the file is damaged, or has more images than pages.
    """
    pages, every = _pages(path, MOST)
    return pages[::every] if len(pages) % every == 0 else pages


def _pages(path: Path, most: int) -> tuple[list[Page], int]:
    """At most so many pages, and how many there are for each moment."""
    pages: list[Page] = []
    every = 1
    try:
        with open(path, "rb") as file:
            layout, at = _start(file)
            seen: set[int] = set()
            while at and at not in seen and len(pages) < most:
                seen.add(at)
                tags, following = _directory(file, layout, at)
                size = tags.get(_HEIGHT, 0), tags.get(_WIDTH, 0)
                if not pages:
                    every = _every(_described(path, file, tags.get(_DESCRIPTION, 0), following))
                if not tags.get(_KIND, 0) & 1 and size == (pages[0].size if pages else size):
                    pages.append(Page(len(seen) - 1, struct.pack(layout.order + layout.offset, at), size))
                at = following
    except struct.error as error:
        if not pages:
            raise InputError(f"{shown(path.name)} is not a readable TIFF", "it is damaged or incomplete") from error
    return pages, every


def _start(file: BinaryIO) -> tuple[_Layout, int]:
    """The layout, and where the first directory is."""
    head = file.read(16)
    order = "<" if head[:2] == b"II" else ">"
    if head[2:4] in (b"+\0", b"\0+"):
        return _Layout(order, "Q", "Q", 20, 12), struct.unpack_from(order + "Q", head, 8)[0]
    return _Layout(order, "I", "H", 12, 8), struct.unpack_from(order + "I", head, 4)[0]


def _directory(file: BinaryIO, layout: _Layout, at: int) -> tuple[dict[int, int], int]:
    """Its tags with one number each, and the position of the next directory (0 for none)."""
    order, offset, number, entry, value = layout
    file.seek(at)
    (entries,) = struct.unpack(order + number, file.read(struct.calcsize(order + number)))
    data = file.read(entries * entry + struct.calcsize(order + offset))
    tags = {}
    for place in range(0, entries * entry, entry):
        tag, kind = struct.unpack_from(order + "HH", data, place)
        tags[tag] = struct.unpack_from(order + ("H" if kind == _SHORT else "I"), data, place + value)[0]
    return tags, struct.unpack_from(order + offset, data, entries * entry)[0]


def _described(path: Path, file: BinaryIO, at: int, following: int) -> dict[str, int]:
    """The numbers in ImageJ's description of a stack: images, channels, slices, frames.

    Files that name only the first of their images, as it writes them from 4 GB on, are refused.
    """
    if not at:
        return {}
    file.seek(at)
    text = file.read(1000).partition(b"\0")[0]
    if not text.startswith(b"ImageJ="):
        return {}
    numbers = {name.decode(): int(value) for name, value in re.findall(rb"\n([a-z]+)=(\d{1,9})(?=\n|$)", text)}
    if not following and (images := numbers.get("images", 1)) > 1:
        why = f"ImageJ has stored {images} images in it as one page"
        raise InputError(f"{shown(path.name)} cannot be read", why, "save it in ImageJ as an image sequence or as AVI")
    return numbers


def _every(numbers: dict[str, int]) -> int:
    """Pages per moment. ImageJ stores all channels of a plane, then the other planes, then the next moment."""
    planes = numbers.get("slices", 1) if numbers.get("frames", 1) > 1 else 1  # without frames, the planes are moments
    return max(1, numbers.get("channels", 1) * planes)
