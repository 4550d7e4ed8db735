"""What applies to all frames, whatever they were read from: a largest size, no transparency, one way to shrink."""

from typing import NamedTuple

import numpy as np

from everypoint.errors import InputError

MAX_PIXELS = 65_000_000  # per frame; 8K UHD has 33 million


class Margins(NamedTuple):
    """The pixels that a crop removes at each side of a frame."""

    top: int = 0
    bottom: int = 0
    left: int = 0
    right: int = 0

    def turned(self, degrees: int) -> Margins:
        """The margins after a clockwise rotation. An angle that is no multiple of 90 degrees changes nothing."""
        top, bottom, left, right = self
        sides = {90: (left, right, bottom, top), 180: (bottom, top, right, left), 270: (right, left, top, bottom)}
        return Margins(*sides.get(degrees, self))

    def around(self, size: tuple[int, int]) -> tuple[int, int]:
        """The size (H, W) of a frame before the crop, from its size after it."""
        return size[0] + self.top + self.bottom, size[1] + self.left + self.right


NO_MARGINS = Margins()


def check_pixels(name: str, height: int, width: int) -> None:
    """Raise :class:`InputError` if a frame has too many pixels to decode."""
    if height * width > MAX_PIXELS:
        raise InputError(
            f"{name} is refused",
            f"its frames have {width}x{height} pixels, more than the limit of {MAX_PIXELS // 10**6} million",
            "scale down a copy, and move it elsewhere",
        )


def size_text(shape: tuple[int, ...]) -> str:
    """The size of a frame of shape (H, W, ...) in messages, width first."""
    return f"{shape[1]}x{shape[0]}"


def over_black(image: np.ndarray) -> np.ndarray:
    """Composite uint8 [H, W, 3 or 4] with straight alpha over black; returns uint8 [H, W, 3]."""
    if image.shape[2] == 3:
        return image
    alpha = image[..., 3:].astype(np.uint16)
    return ((image[..., :3] * alpha + 127) // 255).astype(np.uint8)


def resize_frame(frame: np.ndarray, size: tuple[int, int]) -> np.ndarray:
    """Resize a frame uint8 [H, W, 3] to ``size`` (H, W): by area average if a side shrinks, bilinearly if it grows.

    Raster coordinates are multiplied by the scale, as in :func:`everypoint.geometry.scale_raster`.
    """
    import cv2  # planning does without it

    height, width = frame.shape[:2]
    shrunk = (min(size[0], height), min(size[1], width))
    if shrunk != (height, width):
        frame = cv2.resize(frame, shrunk[::-1], interpolation=cv2.INTER_AREA)
    if shrunk != tuple(size):
        frame = cv2.resize(frame, (size[1], size[0]), interpolation=cv2.INTER_LINEAR)
    return frame


def turned(image: np.ndarray, orientation: int) -> np.ndarray:
    """Show an image upright that is stored with an EXIF orientation, from 1 (upright) to 8."""
    if orientation >= 5:  # rows and columns are exchanged
        image = image.swapaxes(0, 1)
        orientation = {5: 1, 6: 2, 7: 3, 8: 4}[orientation]
    rows, columns = {1: (1, 1), 2: (1, -1), 3: (-1, -1), 4: (-1, 1)}[orientation]
    return image[::rows, ::columns]
