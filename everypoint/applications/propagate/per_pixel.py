"""Carries paint that lies on several surfaces through the frames beside the painted one.

Every pixel looks up its paint in that frame, so there are no holes and nothing accumulates. An optical flow against the
warped frame removes the last pixels of error. Where the two then look different, something covers the paint.
"""

from collections.abc import Iterable, Iterator

import cv2
import numpy as np
from scipy.ndimage import distance_transform_edt

from everypoint.applications.propagate.lookups import Window
from everypoint.correspondences.flow.warps import Warp, along_edges, flows, resized
from everypoint.geometry import small_size

SIDE = 854  # px along the longer side, at which frames are compared
MARGIN = 24  # px around the paint in which they are
CORRECTION, CYCLE = 10.0, 1.0  # px of the flow, and of its way back, that halve its weight
SMOOTHING, EDGE = 10.0, 6.0  # px over which motions are averaged, and by which those of two surfaces differ
TORN = 1.5  # px of motion per px from which a place lies between two surfaces
CHANGE = 45.0  # levels of colour by which a surface may differ from the painted frame
ALIKE = 0.4  # cosine of features from which a place is the same surface, if nothing else tells
Box = tuple[slice, slice]


def propagate_paint(
    paint: np.ndarray, frames: np.ndarray, windows: Iterable[Window]
) -> Iterator[tuple[np.ndarray, np.ndarray]]:
    """For each frame of the windows: its paint uint8 [H, W, 4], and whether the painted frame sees its cells."""
    size = small_size(frames.shape[1:3], SIDE)
    layer = cv2.cvtColor(paint, cv2.COLOR_RGBA2mRGBA)  # or transparent pixels would lend their colour to the edges
    whole, seen = Warp(np.zeros((*size, 2), np.float32)), np.ones(size, np.float32)
    for window in windows:
        earlier, known, source = whole, seen, resized(frames[window.start], size)
        painted = earlier.pull(resized(layer[..., 3], size))
        for t in window.frames:
            image, (warp, unique, like) = resized(frames[t], size), window.lookup(t)
            (warp, intact), evidence = _smoothed(warp, size), resized(4 * (like - ALIKE) + 2 * unique - 1, size)
            left, top, width, height = cv2.boundingRect(warp.pull(painted) * intact)
            if width:
                box = np.s_[max(0, top - MARGIN) : top + height + MARGIN, max(0, left - MARGIN) : left + width + MARGIN]
                warp = _aligned(image, source, warp, box)
                trusted = (warp.pull(painted) > 0) & intact & (evidence > 0.5)
                better = _extend(image, source, warp, trusted, box)
                evidence[box][better], intact[box][better] = 0.5, True
                evidence[box] = _unoccluded(image[box], warp.pull(source)[box], evidence[box])
            whole, seen = warp.then(earlier), evidence.clip(0, 1) * intact * warp.inside * warp.pull(known)
            found = cv2.cvtColor(whole.pull(layer), cv2.COLOR_mRGBA2RGBA)
            found[..., 3] = found[..., 3] * resized(seen, paint.shape) + 0.5
            # A frame that wrongly claims to see a pixel erases the paint of other frames, so the colours must agree.
            yield found, (seen > 0.5) & (_change(image, warp.pull(source)) < CHANGE / 2)


def _smoothed(warp: Warp, size: tuple[int, int]) -> tuple[Warp, np.ndarray]:
    """Smooth a warp with a bilateral filter and resize it. Also return where it is continuous, bool [H, W]."""
    cell, pixels = size[0] / len(warp.shift), warp.shift * np.array(size[::-1], np.float32)
    reach = SMOOTHING / cell
    smooth = cv2.bilateralFilter(np.dstack([pixels, 0 * pixels[..., 0]]), 2 * round(2 * reach) + 1, EDGE, reach)
    pixels = resized(smooth[..., :2], size)
    jumps = cv2.morphologyEx(pixels, cv2.MORPH_GRADIENT, np.ones((3, 3)))
    return Warp.of(pixels, size), np.maximum(jumps[..., 0], jumps[..., 1]) < 2 * TORN


def _aligned(image: np.ndarray, source: np.ndarray, warp: Warp, box: Box) -> Warp:
    """Refine a warp within a box by the small, cycle-consistent part of the residual flow."""
    flow, cycle = flows(image[box], warp.pull(source)[box])
    weight = (1 / (1 + (cycle / CYCLE) ** 2) / (1 + (np.linalg.norm(flow, axis=-1) / CORRECTION) ** 4))[..., None]
    mean = cv2.GaussianBlur(np.dstack([flow * weight, weight]), (0, 0), SMOOTHING)
    correction = np.zeros_like(warp.shift)
    correction[box] = mean[..., :2] / (mean[..., 2:] + 0.02)
    return Warp.of(correction, image.shape).then(warp)


def _extend(image: np.ndarray, source: np.ndarray, warp: Warp, trusted: np.ndarray, box: Box) -> np.ndarray:
    """Give pixels in a box the motion of the nearest trusted one, if that fits them much better; returns where.

    Motion is blurred around an occluder, which would leave a gap between it and the paint.
    """
    gap, nearest = distance_transform_edt(~trusted[box], return_indices=True)
    other = Warp(warp.shift.copy())
    other.shift[box] = warp.shift[box][*nearest]
    own, new = (_change(image[box], of.pull(source)[box]) for of in (warp, other))
    better = trusted.any() & (gap < MARGIN) & (new < np.minimum(0.7 * own, CHANGE / 3))
    warp.shift[box][better] = other.shift[box][better]
    return better


def _change(image: np.ndarray, warped: np.ndarray) -> np.ndarray:
    """By how many levels [H, W] the colours of two images differ around each pixel."""
    return cv2.GaussianBlur(cv2.absdiff(image, warped).mean(-1, dtype=np.float32), (0, 0), 1.0)


def _unoccluded(image: np.ndarray, warped: np.ndarray, evidence: np.ndarray) -> np.ndarray:
    """A visibility score per pixel, from coarse ``evidence`` and the colour difference to the warped frame."""
    change = _change(image, warped)
    likely = 0.5 + 0.5 * (evidence.clip(-2, 1) + 2 * (1 - change / CHANGE).clip(-2, 0.5)).clip(-1, 1)
    return 4 * along_edges(likely[..., None], image)[..., 0] - 1.5
