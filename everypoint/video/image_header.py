"""Read the size and the orientation of an encoded image from its header, without decoding it."""

from __future__ import annotations

import struct


def image_size(data: bytes) -> tuple[int, int] | None:
    """(H, W) from the header of a PNG, JPEG, BMP, WebP or TIFF; None for other or damaged images."""
    readers = {
        b"\x89PNG\r\n\x1a\n": _png,
        b"\xff\xd8": _jpeg,
        b"BM": _bmp,
        b"RIFF": _webp,
        b"II*\0": _tiff,
        b"MM\0*": _tiff,
    }
    try:
        size = next((read(data) for magic, read in readers.items() if data.startswith(magic)), None)
    except (struct.error, IndexError):  # the data end within the header
        return None
    return size if size and min(size) > 0 else None


def orientation(data: bytes) -> int:
    """How a PNG or WebP is to be turned, as in EXIF: from 1 (it is upright) to 8."""
    try:
        exif = _exif(data)
        value = _tags(exif, (274,)).get(274, 1) if exif else 1
    except (struct.error, IndexError):
        return 1
    return value if 1 <= value <= 8 else 1


def _exif(data: bytes) -> bytes:
    """The EXIF data of a PNG or WebP, which are laid out like a TIFF; empty if there are none."""
    png = data[:8] == b"\x89PNG\r\n\x1a\n"
    if not png and (data[:4], data[8:12]) != (b"RIFF", b"WEBP"):
        return b""
    at = 8 if png else 12
    while at + 8 <= len(data):
        length, name = struct.unpack_from(">I4s", data, at) if png else struct.unpack_from("<4sI", data, at)[::-1]
        if name in (b"eXIf", b"EXIF"):
            return data[at + 8 : at + 8 + length].removeprefix(b"Exif\0\0")
        at += 8 + length + (4 if png else length % 2)  # a checksum, or up to an even length
    return b""


def _png(data: bytes) -> tuple[int, int]:
    width, height = struct.unpack_from(">II", data, 16)
    return height, width


def _bmp(data: bytes) -> tuple[int, int]:
    if struct.unpack_from("<I", data, 14)[0] == 12:  # OS/2 header
        width, height = struct.unpack_from("<HH", data, 18)
    else:
        width, height = struct.unpack_from("<ii", data, 18)
    return abs(height), width  # a negative height means that the first row is the top one


def _jpeg(data: bytes) -> tuple[int, int] | None:
    """The largest size in any frame header before the image data."""
    at, size = 2, None
    while True:
        while data[at] == 0xFF:
            at += 1
        marker, length = data[at], struct.unpack_from(">H", data, at + 1)[0]
        if 0xC0 <= marker <= 0xCF and marker not in (0xC4, 0xC8, 0xCC):
            side = struct.unpack_from(">HH", data, at + 4)
            size = side if size is None else (max(size[0], side[0]), max(size[1], side[1]))
        if marker in (0xD9, 0xDA) or length < 2:
            return size
        at += 1 + length


def _webp(data: bytes) -> tuple[int, int] | None:
    if data[8:12] != b"WEBP":
        return None
    kind = data[12:16]
    if kind == b"VP8X":  # 24 bits each, minus one
        width, height = (int.from_bytes(data[at : at + 3], "little") + 1 for at in (24, 27))
    elif kind == b"VP8L":  # 14 bits each, minus one
        bits = struct.unpack_from("<I", data, 21)[0]
        width, height = (bits & 0x3FFF) + 1, (bits >> 14 & 0x3FFF) + 1
    elif kind == b"VP8 ":
        width, height = (value & 0x3FFF for value in struct.unpack_from("<HH", data, 26))
    else:
        return None
    return height, width


def _tiff(data: bytes) -> tuple[int, int] | None:
    """The size of the first picture."""
    tags = _tags(data, (256, 257))
    return (tags[257], tags[256]) if len(tags) == 2 else None


def _tags(data: bytes, wanted: tuple[int, ...]) -> dict[int, int]:
    """Tags of 16 or 32 bits in the first directory of a TIFF."""
    order = "<" if data[:2] == b"II" else ">"
    start = struct.unpack_from(order + "I", data, 4)[0]
    count = struct.unpack_from(order + "H", data, start)[0]
    tags: dict[int, int] = {}
    for at in range(start + 2, start + 2 + 12 * count, 12):
        tag, kind = struct.unpack_from(order + "HH", data, at)
        if tag in wanted and kind in (3, 4):  # other kinds may hold an offset instead of the value
            tags[tag] = struct.unpack_from(order + ("H" if kind == 3 else "I"), data, at + 8)[0]
        if len(tags) == len(wanted):
            break
    return tags
