"""Decode still images to 8-bit RGB."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from pathlib import Path

import cv2
import numpy as np

from everypoint.data.video.decoding import tiff
from everypoint.data.video.decoding.image_header import image_size, orientation
from everypoint.data.video.decoding.pixels import check_pixels, over_black, turned
from everypoint.data.video.paths import UNREADABLE, bytes_of, shown
from everypoint.errors import InputError

NARROW = 1 << 14  # 16-bit images with fewer levels than this are spread over the whole range
OUTLYING = 4  # times the spread of most values, by which a defective pixel lies outside of them
SAMPLES = 5  # images whose 16-bit values tell the range of all


def read_image(path: Path) -> np.ndarray:
    """Read an image file as stored (see :func:`decode_raw`)."""
    return decode_raw(bytes_of(path), shown(path.name))


def decode_raw(data: bytes, name: str, *, any_type: bool = False, is_drawing: bool = False) -> np.ndarray:
    """Decode an image to uint8 or uint16 [H, W, 1, 3 or 4] in RGB(A) order, upright and with straight alpha.

    With ``any_type``, a TIFF of signed or 32-bit samples gives float32. ``is_drawing``: it is a mask or paint.
    Raises :class:`InputError` if the data are not a complete image of at most 65 million pixels.
    """
    if tiff.is_tiff(data):
        if (page := tiff.first_page(data, name, is_drawing=is_drawing)).dtype == np.float32 and not any_type:
            raise InputError(f"{name} cannot be used", "its pixels are signed or have 32 bits", "save it with 8 bits")
        return page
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


def levels_of(images: Sequence[np.ndarray], step: int = 1) -> tuple[float, float] | None:
    """The range of uint16 or float32 images [H, W, C] that becomes 0..255; None for the full one of 16 bits.

    Cameras with 12 bits and microscopes use a small part of the range, of which 8 bits would leave a few steps of grey.
    Every ``step``-th value counts. Defective pixels do not if they would double the range.
    """
    images = [image[..., :3] for image in images if image.shape == images[0].shape]
    values = np.concatenate([image.ravel()[::step] for image in images])
    low, high = _range_of(values)
    is_defect = np.concatenate([found.ravel()[::step] for found in _defects(images, values[values != 0])])
    scene = _range_of(values[~is_defect])
    low, high = scene if 2 * (scene[1] - scene[0]) < high - low else (low, high)
    if values.dtype != np.uint16:
        margin = 0.1 * (high - low) or 1
        return low - margin, high + margin
    margin = 0.1 * (high - low) + 1
    return (max(0.0, low - margin), high + margin) if high - low <= NARROW else None


def _range_of(values: np.ndarray, percent: float = 0.05) -> list[float]:
    """The lowest and the highest finite value, without this share at either end."""
    finite = values[np.isfinite(values)]
    return np.percentile(finite, (percent, 100 - percent)).tolist() if len(finite) else [0.0, 0.0]


def _defects(images: Sequence[np.ndarray], scene: np.ndarray) -> Iterator[np.ndarray]:
    """For each image, the pixels far outside of most values of the ``scene`` that are 0, stuck or isolated.

    Small bright objects on a dark ground are as far outside, but they cover several pixels, and change or have noise.
    """
    low, high = _range_of(scene, 10)
    reach = OUTLYING * (high - low)
    is_stuck = np.all([image == images[0] for image in images], axis=0) & (len(images) > 1)
    for image in images:
        around = cv2.medianBlur(np.ascontiguousarray(image), 3).reshape(image.shape)
        is_far, is_around_far = ((of < low - reach) | (of > high + reach) for of in (image, around))
        yield is_far & ((image == 0) | is_stuck | ~is_around_far) & (reach > 0)


def to_rgb8(image: np.ndarray, levels: tuple[float, float] | None = None) -> np.ndarray:
    """Convert a decoded image to uint8 [H, W, 3]: 16 bits are scaled, grey is repeated, alpha goes over black.

    ``levels`` are the values of more than 8 bits that become 0 and 255 (:func:`levels_of`). Floats need them.
    """
    if image.dtype != np.uint8 and levels:
        low, high = levels
        colours = np.nan_to_num((image[..., :3].astype(np.float32) - low) * (255 / (high - low))).round().clip(0, 255)
        image = np.concatenate([colours.astype(np.uint8), (image[..., 3:] // 257).astype(np.uint8)], axis=2)
    if image.dtype == np.uint16:
        image = ((image.astype(np.uint32) + 128) // 257).astype(np.uint8)
    if image.shape[2] == 1:
        image = np.repeat(image, 3, axis=2)
    return np.ascontiguousarray(over_black(image))


def decode_image(data: bytes, name: str) -> np.ndarray:
    """Decode an image to uint8 [H, W, 3] RGB."""
    return to_rgb8(decode_raw(data, name))
