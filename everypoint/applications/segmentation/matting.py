"""An object's opacity and own colours along the edge of its mask.

The opacity is that of closed-form matting (Levin et al., 2008), solved in a narrow band alone. The colours are those of
blur fusion (Forte and Pitié, 2021).

``pymatting`` is about as accurate, but several times slower, and compiles for over a minute at its first import.
"""

import cv2
import numpy as np
from scipy import sparse

from everypoint.applications.segmentation.views import CERTAIN
from everypoint.base.numerics.compiled import compiled
from everypoint.correspondences.flow.warps import resized

BAND = 0.006  # of the frame's longer side: how far the band reaches to either side of the mask's edge
MIN_BAND_PX = 2
SURE = 2.0  # logit that a thin part or gap needs for that; the colours decide on specks and pinholes
RIDGE = 0.8  # share of a thin part's greatest depth from which it is certain
NOISE = 1e-5  # variance of colours in 0..1 that does not count as an edge
MASK_WEIGHT = 0.002  # pull towards the mask, which decides where the colours do not
ITERATIONS = 80
SNAP = 0.05  # opacities this near to 0 or 1 are noise


def matte_of(logits: np.ndarray, frame: np.ndarray) -> np.ndarray:
    """The opacity uint8 [H, W] of a mask float32 [H, W] in a frame uint8 [H, W, 3]."""
    mask, band = logits > 0, _band_px(logits)
    matte = 255 * mask.astype(np.uint8)
    if mask.any() and not mask.all():
        box = _box(mask, 2 * band)
        alpha = _opacity(logits[box], frame[box] / np.float32(255), band)
        matte[box] = (255 * ((alpha - SNAP) / (1 - 2 * SNAP)).clip(0, 1)).round()
    return matte


def cut_out(matte: np.ndarray, frame: np.ndarray) -> np.ndarray:
    """The image uint8 [H, W, 4] with straight alpha, whose translucent pixels have lost the background's colour.

    Clear pixels near the edge continue the object's colours, because players and codecs mix neighbours. Others are 0.
    """
    cutout, band = np.zeros((*matte.shape, 4), np.uint8), _band_px(matte)
    if not matte.any():
        return cutout
    box = _box(matte > 0, 3 * band)
    alpha, image = matte[box] / np.float32(255), frame[box].astype(np.float32)
    fringe = np.nonzero((cv2.dilate(matte[box], np.ones((5, 5))) > 0) & (alpha < 1))
    front, back = (_local_mean(image, (side == 1) + side / 1000, band)[fringe] for side in (alpha, 1 - alpha))
    share = alpha[fringe][:, None]
    rest = image[fringe] - share * front - (1 - share) * back
    colours = frame[box] * (alpha == 1)[..., None]
    colours[fringe] = (front + share / (share**2 + (1 - share) ** 2) * rest).round().clip(0, 255)
    cutout[box] = np.dstack([colours, matte[box]])
    return cutout


def _band_px(image: np.ndarray) -> int:
    return max(MIN_BAND_PX, round(BAND * max(image.shape)))


def _box(mask: np.ndarray, margin: int) -> tuple[slice, slice]:
    left, top, width, height = cv2.boundingRect(mask.view(np.uint8))
    return slice(max(top - margin, 0), top + height + margin), slice(max(left - margin, 0), left + width + margin)


def _opacity(logits: np.ndarray, image: np.ndarray, band: int) -> np.ndarray:
    """Solve closed-form matting for the pixels within ``band`` px of the mask's edge. Returns alpha [H, W]."""
    alpha = (logits > 0).astype(np.float32)
    unknown = np.nonzero(~_core(logits, band) & ~_core(-logits, band))
    matrix, pull = laplacian(image, alpha, unknown)
    alpha[unknown] = _solved(matrix, MASK_WEIGHT, pull + MASK_WEIGHT * alpha[unknown], alpha[unknown])
    return alpha


def _core(logits: np.ndarray, band: int) -> np.ndarray:
    """The positive pixels that are certain: those beyond the band, and the middle of parts that lie within it."""
    depth = cv2.distanceTransform((logits > 0).view(np.uint8), cv2.DIST_L2, 5)
    deepest = cv2.dilate(depth, np.ones((band | 1,) * 2))
    return (depth > band) | ((depth > RIDGE * deepest) & (logits > SURE / CERTAIN * logits.max()))


def _local_mean(values: np.ndarray, weight: np.ndarray, band: int) -> np.ndarray:
    """The weighted means of values [H, W, C] within a few bands, where the nearest ones count most."""
    cell = max(1, band // 4)
    size = max(1, len(weight) // cell), max(1, weight.shape[1] // cell)
    sums = np.dstack([resized(values * weight[..., None], size), resized(weight, size)])
    near, far = (cv2.GaussianBlur(sums, (0, 0), reach * band / cell) for reach in (0.25, 0.8))
    sums = near + far / 20
    return resized(sums[..., :-1] / (sums[..., -1:] + 1e-20), weight.shape)


def laplacian(
    image: np.ndarray, alpha: np.ndarray, unknown: tuple[np.ndarray, ...]
) -> tuple[sparse.csr_array, np.ndarray]:
    """The matting Laplacian [N, N] among the unknown pixels, and the right-hand side [N] from the others' ``alpha``."""
    count = len(unknown[0])
    index = np.full(alpha.shape, -1, np.int32)
    index[unknown] = np.arange(count)
    centres = np.argwhere(cv2.dilate((index >= 0).view(np.uint8), np.ones((3, 3)))[1:-1, 1:-1]) + 1
    values, columns = np.zeros((count, 25), np.float32), np.zeros((count, 25), np.int32)
    pull = np.zeros(count, np.float32)
    _add_windows(*map(np.ascontiguousarray, (image, alpha, centres)), index, values, columns, pull)
    starts = 25 * np.arange(count + 1, dtype=np.int32)
    return sparse.csr_array((values.ravel(), columns.ravel(), starts), (count, count)), pull


@compiled
def _add_windows(
    image: np.ndarray,
    alpha: np.ndarray,
    centres: np.ndarray,
    index: np.ndarray,
    values: np.ndarray,
    columns: np.ndarray,
    pull: np.ndarray,
) -> None:
    """Add each window of 3x3 pixels: the identity less the projection on a constant and its three colours."""
    basis = np.empty((4, 12))  # the last three entries regularise the colours
    for n in range(len(centres)):
        top, left = centres[n, 0] - 1, centres[n, 1] - 1
        for c in range(4):  # Gram-Schmidt
            for i in range(9):
                basis[c, i] = image[top + i // 3, left + i % 3, c - 1] if c else 1.0
            for i in range(9, 12):
                basis[c, i] = (9 * NOISE) ** 0.5 if i == 8 + c else 0.0
            for other in range(c + 1):
                product = 0.0
                for i in range(12):
                    product += basis[c, i] * basis[other, i]
                factor = product if other < c else 1 - 1 / np.sqrt(product)
                for i in range(12):
                    basis[c, i] -= factor * basis[other, i]
        for i in range(9):
            row = index[top + i // 3, left + i % 3]
            for j in range(9 if row >= 0 else 0):
                value = 1.0 if i == j else 0.0
                for c in range(4):
                    value -= basis[c, i] * basis[c, j]
                y, x = top + j // 3, left + j % 3
                if index[y, x] < 0:
                    pull[row] -= value * alpha[y, x]
                else:
                    slot = 12 + 5 * (j // 3 - i // 3) + j % 3 - i % 3
                    values[row, slot] += value
                    columns[row, slot] = index[y, x]


def _solved(matrix: sparse.csr_array, weight: float, right: np.ndarray, x: np.ndarray) -> np.ndarray:
    """Solve ``matrix @ x + weight * x = right`` by conjugate gradients. SciPy's result depends on the threads."""
    diagonal, residual = matrix.diagonal() + weight, right - matrix @ x - weight * x
    direction, before = np.zeros_like(x), 1.0
    for _ in range(ITERATIONS):
        step = residual / diagonal
        if (error := (residual * step).sum()) < 1e-10:
            break
        direction = step + error / before * direction
        pushed = matrix @ direction + weight * direction
        length = error / (direction * pushed).sum()
        x = x + length * direction
        residual -= length * pushed
        before = error
    return x
