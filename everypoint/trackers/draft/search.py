"""Small patches, compared with every place of a neighbourhood."""

import cv2
import numpy as np


def cut(image: np.ndarray, xy: np.ndarray, radius: int) -> np.ndarray:
    """Square patches uint8 [N, D, D] around index points [N, 2] of a grey image, where D = 2 radius + 1."""
    size = (2 * radius + 1, 2 * radius + 1)
    made = np.empty((len(xy), *size), np.uint8)
    for patch, place in zip(made, xy.tolist(), strict=True):
        cv2.getRectSubPix(image, size, place, patch)
    return made


def likeness(looks: np.ndarray, image: np.ndarray, near: np.ndarray, reach: int) -> np.ndarray:
    """Correlations of patches with all places up to ``reach`` px away, float32 [N, S, S], where S = 2 reach + 1.

    Args:
        looks: the patches, uint8 [N, D, D].
        image: uint8 [H, W].
        near: float32 [N, 2], the middle of each neighbourhood.
        reach: its size.
    """
    side, steps = looks.shape[1], 2 * reach + 1
    patterns = looks - looks.mean((1, 2), keepdims=True, dtype=np.float32)
    patterns /= np.sqrt((patterns * patterns).sum((1, 2), keepdims=True)) + 1e-3
    inner = slice(side // 2, side // 2 + steps)
    found = np.empty((len(near), steps, steps), np.float32)
    variance = np.empty_like(found)
    for n, place in enumerate(near.tolist()):
        values = cv2.getRectSubPix(image, (steps + side - 1, steps + side - 1), place, patchType=cv2.CV_32F)
        # OpenCV's own normalisation takes three times as long as the correlation.
        mean = cv2.boxFilter(values, -1, (side, side))[inner, inner]
        variance[n] = cv2.sqrBoxFilter(values, -1, (side, side))[inner, inner] - mean * mean
        found[n] = cv2.matchTemplate(values, patterns[n], cv2.TM_CCORR)
    return found / (side * np.sqrt(np.maximum(variance, 1)))


def twice(maps: np.ndarray) -> np.ndarray:
    """Maps [N, S, S] with a value between every two, [N, 2 S - 1, 2 S - 1]."""
    side = 2 * maps.shape[1] - 1
    found = np.empty((len(maps), side, side), maps.dtype)
    found[:, ::2, ::2] = maps
    found[:, 1::2, ::2] = (maps[:, 1:] + maps[:, :-1]) / 2
    found[:, :, 1::2] = (found[:, :, 2::2] + found[:, :, :-2:2]) / 2
    return found


def best(maps: np.ndarray, near: np.ndarray, price: float) -> np.ndarray:
    """The places float32 [N, 2] of highest likeness, which at the edge must exceed that in the middle by ``price``."""
    reach = maps.shape[1] // 2
    steps = np.arange(-reach, reach + 1, dtype=np.float32)
    rated = maps - price / reach * np.hypot(steps[:, None], steps)
    row, column = np.divmod(rated.reshape(len(maps), -1).argmax(1), len(steps))
    return near + np.stack([steps[column], steps[row]], axis=1)
