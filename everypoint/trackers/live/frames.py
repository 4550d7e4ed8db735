"""The two sizes at which the live tracker sees a frame."""

import math

import cv2
import numpy as np

WORKING_SIDE = 256  # of a square with the area of the working frame
MULTIPLE, MIN_SIDE = 16, 32  # of its sides


def working_size(size: tuple[int, int], working_side: int | None = None) -> tuple[int, int]:
    """The size (H, W) of flows and descriptors for frames of ``size``. The tracker measures in its pixels."""
    scale = (working_side or WORKING_SIDE) / math.sqrt(size[0] * size[1])
    height, width = (max(MIN_SIDE, MULTIPLE * round(scale * side / MULTIPLE)) for side in size)
    return height, width


def resized(frame: np.ndarray, size: tuple[int, int]) -> tuple[np.ndarray, np.ndarray]:
    """A frame at the working ``size``, and its detail for the templates, with two to four times that per side."""
    height, width = size
    if frame.shape[0] < 2 * height or frame.shape[1] < 2 * width:
        how = cv2.INTER_AREA if frame.shape[0] > height else cv2.INTER_CUBIC
        detail = cv2.resize(frame, (2 * width, 2 * height), interpolation=cv2.INTER_CUBIC)
        return cv2.resize(frame, (width, height), interpolation=how), detail
    detail = frame
    while detail.shape[0] >= 4 * height and detail.shape[1] >= 4 * width:
        detail = halved(detail)
    # Two cheap steps, because OpenCV averages areas slowly at any other ratio than two.
    working = halved(cv2.resize(detail, (2 * width, 2 * height)))
    return working, detail.copy() if detail is frame else detail  # a camera may reuse its buffer


def halved(image: np.ndarray) -> np.ndarray:
    """An image with half the pixels per side."""
    return cv2.resize(image, (image.shape[1] // 2, image.shape[0] // 2))
