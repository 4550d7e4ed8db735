"""Decode still images to 8-bit RGB."""

from __future__ import annotations

import io
from collections.abc import Sequence
from pathlib import Path

import cv2
import numpy as np

from everypoint.data.video.decoding import tiff
from everypoint.data.video.decoding.image_header import image_size, orientation
from everypoint.data.video.decoding.pixels import check_pixels, over_black
from everypoint.data.video.paths import UNREADABLE, bytes_of, shown
from everypoint.errors import InputError

NARROW = 1 << 14  # 16-bit images with fewer levels than this are spread over the whole range
SAMPLES = 5  # images whose 16-bit values tell the range of all


def read_image(path: Path) -> np.ndarray:
    """Read an image file as stored (see :func:`decode_raw`)."""
    return decode_raw(bytes_of(path), shown(path.name))


def decode_raw(data: bytes, name: str) -> np.ndarray:
    """Decode an image to uint8 or uint16 [H, W, 1, 3 or 4] in RGB(A) order, upright and with straight alpha.

    Raises :class:`InputError` if the data are not a complete image of at most 65 million pixels.
    """
    size = image_size(data)
    if size is None:
        raise InputError(f"{name} is not a readable image", cure=UNREADABLE)
    check_pixels(name, *size)
    start = data[:2]
    jpeg = start == b"\xff\xd8"
    try:
        image = cv2.imdecode(np.asarray(memoryview(data)), cv2.IMREAD_COLOR if jpeg else cv2.IMREAD_UNCHANGED)
    except cv2.error as error:
        raise InputError(f"{name} cannot be decoded", str(error.err), UNREADABLE) from error
    pixels = channels(image, name)
    if start not in (b"II", b"MM"):  # OpenCV has turned TIFFs and JPEGs
        return pixels if jpeg else turned(pixels, orientation(data))
    alpha = tiff.alpha_of(io.BytesIO(data)) if pixels.shape[2] == 4 else 0
    # OpenCV returns 16 bits as they are stored, but premultiplies straight alpha of 8 bits.
    return straightened(pixels, alpha == tiff.PREMULTIPLIED or (alpha == tiff.STRAIGHT and pixels.dtype == np.uint8))


def straightened(image: np.ndarray, premultiplied: bool) -> np.ndarray:
    """An image with straight alpha, from one whose colours may be ``premultiplied`` by their alpha."""
    opaque = np.iinfo(image.dtype).max
    if image.shape[2] != 4 or not premultiplied or image[..., 3].min() == opaque:
        return image
    alpha = image[..., 3:]
    colours = image[..., :3] * (np.float32(opaque) / np.maximum(alpha, 1))
    return np.dstack([colours.round().clip(max=opaque).astype(image.dtype), alpha])


def channels(image: np.ndarray | None, name: str) -> np.ndarray:
    """Check an image that OpenCV has decoded, and put its channels into RGB(A) order."""
    if image is None:
        raise InputError(f"{name} cannot be decoded", "it is damaged or not an image", UNREADABLE)
    if image.dtype not in (np.uint8, np.uint16):
        raise InputError(f"{name} cannot be used", f"its pixels are {image.dtype}", "save it with 8 or 16 bits")
    if image.ndim == 2:
        return image[..., None]
    order = {1: [0], 3: [2, 1, 0], 4: [2, 1, 0, 3]}.get(image.shape[2])
    if order is None:
        raise InputError(f"{name} cannot be used", f"it has {image.shape[2]} channels", "save it as grey, RGB or RGBA")
    return image[..., order]


def turned(image: np.ndarray, orientation: int) -> np.ndarray:
    """Show an image upright that is stored with an EXIF orientation, from 1 (upright) to 8."""
    if orientation >= 5:  # rows and columns are exchanged
        image = image.swapaxes(0, 1)
        orientation = {5: 1, 6: 2, 7: 3, 8: 4}[orientation]
    rows, columns = {1: (1, 1), 2: (1, -1), 3: (-1, -1), 4: (-1, 1)}[orientation]
    return image[::rows, ::columns]


def levels_of(images: Sequence[np.ndarray]) -> tuple[float, float] | None:
    """The range of 16-bit images that becomes 0..255; None for the full one.

    Cameras with 12 bits and microscopes use a small part of the range, of which 8 bits would leave a few steps of grey.
    """
    low, high = np.percentile(np.concatenate([image[..., :3].ravel() for image in images]), (0.05, 99.95))
    margin = 0.1 * (high - low) + 1
    return (max(0.0, low - margin), high + margin) if high - low <= NARROW else None


def to_rgb8(image: np.ndarray, levels: tuple[float, float] | None = None) -> np.ndarray:
    """Convert a decoded image to uint8 [H, W, 3]: 16 bits are scaled, grey is repeated, alpha goes over black.

    ``levels`` are the values of 16 bits that become 0 and 255 (:func:`levels_of`).
    """
    if image.dtype == np.uint16 and levels:
        low, high = levels
        colours = ((image[..., :3].astype(np.float32) - low) * (255 / (high - low))).round().clip(0, 255)
        image = np.concatenate([colours.astype(np.uint8), (image[..., 3:] // 257).astype(np.uint8)], axis=2)
    if image.dtype == np.uint16:
        image = ((image.astype(np.uint32) + 128) // 257).astype(np.uint8)
    if image.shape[2] == 1:
        image = np.repeat(image, 3, axis=2)
    return np.ascontiguousarray(over_black(image))


def decode_image(data: bytes, name: str) -> np.ndarray:
    """Decode an image to uint8 [H, W, 3] RGB."""
    return to_rgb8(decode_raw(data, name))
