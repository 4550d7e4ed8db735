"""Decode still images to 8-bit RGB."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

import cv2
import numpy as np

from everypoint.data.video.decoding import tiff
from everypoint.data.video.decoding.image_header import image_size, orientation
from everypoint.data.video.decoding.pixels import check_pixels, over_black, turned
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
    if tiff.is_tiff(data):
        return tiff.first_page(data, name)
    if (size := image_size(data)) is None:
        raise InputError(f"{name} is not a readable image", cure=UNREADABLE)
    check_pixels(name, *size)
    is_jpeg = data.startswith(b"\xff\xd8")
    try:
        image = cv2.imdecode(np.asarray(memoryview(data)), cv2.IMREAD_COLOR if is_jpeg else cv2.IMREAD_UNCHANGED)
    except cv2.error as error:
        raise InputError(f"{name} cannot be decoded", str(error.err), UNREADABLE) from error
    if image is None:
        raise InputError(f"{name} cannot be decoded", "it is damaged or not an image", UNREADABLE)
    pixels = image[..., None] if image.ndim == 2 else image[..., [2, 1, 0, 3][: image.shape[2]]]
    return pixels if is_jpeg else turned(pixels, orientation(data))  # OpenCV has turned a JPEG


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
