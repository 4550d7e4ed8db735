"""Masks as COCO's ``segmentation``: a list of polygons [x, y, x, y ...], or a run-length encoding (RLE).

A mark holds one as JSON text. The functions raise one of :data:`MALFORMED` for one that is malformed.

We need nothing else of pycocotools, so this saves a compiled dependency.
"""

import json
from typing import Any

import cv2
import numpy as np

MALFORMED = (ValueError, TypeError, LookupError, AttributeError, OverflowError, RecursionError)
MAX_PIXELS = 2**28
DIGIT_BITS = 5  # a character of a compressed RLE holds these, and one that tells that another character follows
BASE = 1 << DIGIT_BITS


def checked_text(segmentation: Any) -> str:
    """The JSON text of a segmentation."""
    if isinstance(segmentation, dict):
        _runs(segmentation)
    else:
        segmentation = [polygon.ravel().round(3).tolist() for polygon in polygons_of(segmentation)]
    return json.dumps(segmentation, separators=(",", ":"))


def polygons_of(segmentation: Any) -> list[np.ndarray]:
    """The corners [n, 2] of each polygon."""
    polygons = [np.array(polygon, float).reshape(-1, 2) for polygon in segmentation]
    if not polygons or not all(len(polygon) and np.isfinite(polygon).all() for polygon in polygons):
        raise ValueError("a polygon lacks its corners")
    return polygons


def mask_of(text: str, size: tuple[int, int]) -> np.ndarray:
    """The mask bool [H, W] of ``size``. Polygons are in its raster pixels; an RLE is scaled to it."""
    segmentation = json.loads(text)
    if isinstance(segmentation, dict):
        runs = _runs(segmentation)
        columns = np.repeat((np.arange(len(runs)) % 2).astype(np.uint8), runs).reshape(segmentation["size"][::-1])
        return cv2.resize(cv2.transpose(columns), size[::-1], interpolation=cv2.INTER_NEAREST_EXACT) > 0
    mask = np.zeros(size, bool)
    for polygon in polygons_of(segmentation):
        _fill(mask, polygon)
    return mask


def _fill(mask: np.ndarray, polygon: np.ndarray) -> None:
    """Set the pixels whose centres are inside. OpenCV and Pillow also set the outline, which enlarges small masks."""
    rows = np.ceil(polygon[:, 1] - 0.5).clip(0, len(mask)).astype(int)
    counts = abs(np.roll(rows, -1) - rows)  # of the rows that each edge crosses
    edges = np.repeat(np.arange(len(polygon)), counts)
    y = (np.minimum(rows, np.roll(rows, -1)) - counts.cumsum() + counts)[edges] + np.arange(len(edges))
    steps = (np.roll(polygon, -1, 0) - polygon)[edges]
    x = polygon[edges, 0] + (y + 0.5 - polygon[edges, 1]) * steps[:, 0] / steps[:, 1]
    crossings = np.zeros((np.ptp(rows), mask.shape[1] + 1), bool)
    np.logical_xor.at(crossings, (y - rows.min(), np.ceil(x - 0.5).clip(0, mask.shape[1]).astype(int)), True)
    mask[rows.min() : rows.max()] |= np.logical_xor.accumulate(crossings, 1)[:, :-1]


def rle_of(mask: np.ndarray) -> dict[str, Any]:
    """The compressed RLE of a mask bool [H, W]."""
    pixels = cv2.transpose(mask.view(np.uint8)).ravel().view(bool)
    runs = np.diff(np.flatnonzero(np.diff(pixels, prepend=False)), prepend=0, append=pixels.size)
    runs[3:] = runs[3:] - runs[1:-2]
    digits = []
    for value in runs.tolist():
        rest = value
        while not -BASE // 2 <= rest < BASE // 2:
            rest, digit = divmod(rest, BASE)
            digits.append(BASE + digit)
        digits.append(rest % BASE)
    return {"size": list(mask.shape), "counts": "".join(chr(ord("0") + digit) for digit in digits)}


def _runs(rle: dict[str, Any]) -> np.ndarray:
    """The lengths of the runs down the columns, of background and object in turn."""
    if isinstance(rle["counts"], str):
        codes = np.frombuffer(rle["counts"].encode("ascii"), np.uint8).astype(np.int64) - ord("0")
        last = codes < BASE  # of a number; this digit is signed
        digits = codes % BASE - BASE * (last & (codes >= BASE // 2))
        firsts = np.flatnonzero(np.append(True, last)[:-1])
        places = np.arange(len(codes)) - firsts[last.cumsum() - last]
        runs = np.add.reduceat(digits << DIGIT_BITS * places, firsts)
        runs[1::2] = runs[1::2].cumsum()
        runs[2::2] = runs[2::2].cumsum()
    else:
        runs = np.array(rle["counts"], np.int64).ravel()
    height, width = rle["size"]
    if not all(isinstance(side, int) and side > 0 for side in (height, width)) or height * width > MAX_PIXELS:
        raise ValueError(f"a mask cannot have {width}x{height} pixels")
    if (runs < 0).any() or runs.sum() != height * width:
        raise ValueError("the counts of a mask do not add up to its size")
    return runs
