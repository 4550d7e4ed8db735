"""Read the size and the orientation of an encoded image from its header, without decoding it."""

import contextlib
import importlib
import io
import struct
from typing import Any

FORMATS = {b"\x89PNG": "Png", b"\xff\xd8": "Jpeg", b"BM": "Bmp", b"RIFF": "WebP"}
DAMAGED = OSError, SyntaxError, ValueError, TypeError, LookupError, struct.error


def image_size(data: bytes) -> tuple[int, int] | None:
    """(H, W) from the header of a PNG, JPEG, BMP, WebP or TIFF; None for other or damaged images."""
    from PIL import Image

    with contextlib.suppress(*DAMAGED):
        if not data.startswith((b"II*\0", b"MM\0*")):
            return _opened(data).size[::-1]
        tags = Image.Exif()  # laid out like a TIFF, and read whatever the kind of its pixels
        tags.load(data)
        if min(tags[257], tags[256]) > 0:
            return int(tags[257]), int(tags[256])
    return None


def orientation(data: bytes) -> int:
    """How a PNG or WebP is to be turned, as in EXIF: from 1 (it is upright) to 8."""
    with contextlib.suppress(*DAMAGED):  # Pillow decodes a PNG to look for it, so it is asked only if there may be one
        if (b"eXIf" in data or b"EXIF" in data) and (value := _opened(data).getexif()[274]) in range(1, 9):
            return value
    return 1


def _opened(data: bytes) -> Any:
    """Pillow's image. ``Image.open`` would refuse a large one without telling its size."""
    (name,) = (name for start, name in FORMATS.items() if data.startswith(start))
    return getattr(importlib.import_module(f"PIL.{name}ImagePlugin"), f"{name}ImageFile")(io.BytesIO(data))
