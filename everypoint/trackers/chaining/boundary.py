"""Small patches of colour around points, and how much two of them differ."""

from __future__ import annotations

import cv2
import numpy as np

from everypoint.base.artifacts.flows import runs

HALF_PX = 3  # half the side of a patch
SIGMA_PX = 2.0  # of the weight over a patch
CONTRAST_SHARE = 0.5  # of a patch's contrast by which one of another surface differs, at least
NOISE_LEVELS = 15.0  # is added to that contrast, for patches that have hardly any

_RANGE = np.arange(-HALF_PX, HALF_PX + 1, dtype=np.float32)
_OFFSETS = np.stack(np.meshgrid(_RANGE, _RANGE), -1).reshape(-1, 2)  # [P, 2] (x, y)
_WEIGHTS = np.exp(-(_OFFSETS**2).sum(-1) / (2 * SIGMA_PX**2))
_WEIGHTS /= _WEIGHTS.sum()
_BY_CHANNEL = np.repeat(_WEIGHTS, 3).astype(np.float32)


def patches(images: np.ndarray, t: int | np.ndarray, xy: np.ndarray) -> np.ndarray:
    """Patches uint8 [N, P, 3] of images [T, H, W, 3] around index points [N, 2] of frames t, one or int [N]."""
    from everypoint.base.numerics.lookups import (  # the viewer's page must not wait for numba
        per_point,
        readable,
        squares_at,
    )

    (t, xy), found = per_point(t, xy), np.empty((len(xy), len(_OFFSETS), 3), np.uint8)
    if isinstance(images, np.ndarray) and images.flags.c_contiguous:
        squares_at(readable(images), np.arange(len(images))[t], xy, HALF_PX, found)
        return found
    for image, _, rows in runs(t, 0, len(xy)):  # frames that are decoded or enlarged when they are read
        found[rows] = patches(np.ascontiguousarray(images[image])[None], 0, xy[rows])
    return found


def difference(first: np.ndarray, second: np.ndarray) -> np.ndarray:
    """Mean absolute difference [N] of patches uint8 [N, P, 3], weighted towards their middle, summed over channels."""
    away = cv2.absdiff(first, second).reshape(len(first), _BY_CHANNEL.size).astype(np.float32)
    return np.einsum("np,p->n", away, _BY_CHANNEL)  # unlike BLAS, the same for a patch alone or among others


def contrast(of: np.ndarray) -> np.ndarray:
    """Standard deviation [N] of each of patches uint8 [N, P, 3], weighted and summed as in :func:`difference`."""
    values = of.reshape(len(of), -1, 3).astype(np.float32)
    mean = np.einsum("npc,p->nc", values, _WEIGHTS)
    variance = np.einsum("npc,p->nc", values * values, _WEIGHTS) - mean * mean
    return 3 * np.sqrt(np.maximum(variance.mean(1), 0))
