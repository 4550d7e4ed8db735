"""Background subtraction under a moving camera, computed only in the parts of a frame that are asked for."""

import functools
import itertools
from collections.abc import Iterable
from typing import NamedTuple

import cv2
import numpy as np

from everypoint.base.host.threads import for_each
from everypoint.base.numerics import bilinear
from everypoint.base.numerics.compiled import compiled
from everypoint.base.numerics.lookups import packed, pixels_at
from everypoint.base.numerics.vectors import WIDE_LANES, larger, load_wide, magnitude, rounded, smaller, store
from everypoint.data.video.originals import Originals

GAPS = (-8, -5, -3, 3, 5, 8)  # to the frames that show the background
BLOCK_FRAMES = 16  # that are decoded together; at most two blocks are in memory
TILE_PX = 96
FAR_PX = 1e4  # where a point stays that has passed behind the camera
FULL_LEVELS = 60  # of a difference that is surely foreground
SURROUND, SURROUND_WEIGHT = 2.5, 1.3  # of the wider Gaussian; above 1, so that large things give no blobs
CROWD_SIGMAS = 24  # side of the square in which other motion crowds a blob
MAX_BLOBS, MIN_STRENGTH = 40, 1.0
_GRID = (np.indices((5, 5), np.float32).reshape(2, -1).T - 2) * np.float32(0.7)  # of a patch, in sigmas
_COLUMNS = np.arange(TILE_PX, dtype=np.float32)
_CORE = np.abs(_GRID).max(1) < 1


class Blobs(NamedTuple):
    """Small regions of a frame that differ from its background."""

    xy: np.ndarray  # [B, 2], index points
    strength: np.ndarray  # [B], see `blob_response`
    crowding: np.ndarray  # [B], the share of foreground around each


class Footage:
    """Frames of ``size`` (H, W), with homographies ``camera`` [T, 3, 3] from each to the first one."""

    def __init__(self, read: Originals, size: tuple[int, int], camera: np.ndarray) -> None:
        self.size, self.count = size, len(camera)
        self._read, self._camera, self._inverse = read, camera, np.linalg.pinv(camera)
        self._blocks: dict[int, list[np.ndarray]] = {}

    def frame(self, t: int) -> np.ndarray:
        """Frame t, uint8 [H, W, 3]. Reading is fast in either direction of time."""
        number, index = divmod(t, BLOCK_FRAMES)
        if number not in self._blocks:
            self._blocks = {other: block for other, block in self._blocks.items() if abs(other - number) == 1}
            frames = self._read(range(self.count)[t - index :][:BLOCK_FRAMES])
            self._blocks[number] = [cv2.resize(of, self.size[::-1], interpolation=cv2.INTER_AREA) for of in frames]
        return self._blocks[number][index]

    def carried(self, xy: np.ndarray, source: int | np.ndarray, target: int) -> np.ndarray:
        """Where resting points [N, 2] of a frame, or of frames [N], are in another one."""
        moved = np.matvec(self._inverse[target] @ self._camera[source], np.column_stack([xy, np.ones(len(xy))]))
        return (moved[:, :2] / moved[:, 2:].clip(min=1e-2)).clip(-FAR_PX, FAR_PX)

    def view(self, t: int, like: int, corner: np.ndarray, sides: tuple[int, int]) -> np.ndarray:
        """What frame t shows in a rectangle of the frame ``like``, given by its ``corner`` (x, y) and ``sides``."""
        warp, flags = self.homography(t, like, corner), cv2.INTER_LINEAR | cv2.WARP_INVERSE_MAP
        return cv2.warpPerspective(self.frame(t), warp, sides, flags=flags, borderMode=cv2.BORDER_REPLICATE)

    def homography(self, t: int | np.ndarray, like: int, corner: np.ndarray) -> np.ndarray:
        """The matrices [..., 3, 3] that map offsets from a ``corner`` (x, y) of the frame ``like`` into frames t."""
        return self._inverse[t] @ self._camera[like] @ np.array([[1, 0, corner[0]], [0, 1, corner[1]], [0, 0, 1]])


class Foreground:
    """How frame t differs from its background in some ``windows``, each two corners int [2, 2] (x, y) inside it."""

    def __init__(self, footage: Footage, t: int, windows: Iterable[np.ndarray]) -> None:
        self.image, self._change = footage.frame(t), np.zeros(footage.size, np.uint8)
        others, tiles = [t + gap for gap in GAPS if 0 <= t + gap < footage.count], set[tuple[int, ...]]()
        for window in windows:
            tiles.update(itertools.product(*(range(a - a % TILE_PX, b, TILE_PX) for a, b in window.T)))
        if others and tiles:
            self._views = [packed(footage.frame(other))[0] for other in others]
            self._homographies = functools.partial(footage.homography, np.array(others), t)
            for_each(self._subtract_tile, tiles)

    def blobs(self, window: np.ndarray, sigma: float) -> Blobs:
        """The strongest blobs of a scale ``sigma`` in one of the windows."""
        (left, top), (right, bottom) = window
        if min(right - left, bottom - top) < 3:
            return Blobs(np.zeros((0, 2)), np.zeros(0), np.zeros(0))
        found = _blobs_in(self._change[top:bottom, left:right], sigma)
        return found._replace(xy=found.xy + np.array([left, top]))

    def _subtract_tile(self, corner: tuple[int, ...]) -> None:
        """Compute the :func:`difference` of one tile from the other frames, without storing their views."""
        box = np.s_[corner[1] : corner[1] + TILE_PX, corner[0] : corner[0] + TILE_PX]
        height, width = self._change[box].shape
        planes = np.zeros((3, height, TILE_PX), np.float32)  # padded to whole vectors
        planes[..., :width] = self.image[box].transpose(2, 0, 1)
        least, second = np.full((2, height, TILE_PX), FULL_LEVELS, np.float32)
        for view, warp in zip(self._views, self._homographies(np.array(corner)).astype(np.float32), strict=True):
            _compare_view(planes, view, warp, least, second)
        self._change[box] = (second if len(self._views) > 2 else least)[:, :width]


@compiled
def _compare_view(tile: np.ndarray, image: np.ndarray, warp: np.ndarray, least: np.ndarray, second: np.ndarray) -> None:
    """Update the two smallest differences [h, TILE_PX] of a tile [3, h, TILE_PX] with those from another frame.

    That ``image`` is :func:`packed`, and the homography ``warp`` maps the tile's pixels into it.
    """
    for row in range(len(least)):
        for column in range(0, TILE_PX, WIDE_LANES):
            columns, at = load_wide(_COLUMNS, column), row * TILE_PX + column
            scale = 1 / (warp[2, 0] * columns + (warp[2, 1] * row + warp[2, 2]))
            x = scale * (warp[0, 0] * columns + (warp[0, 1] * row + warp[0, 2]))
            y = scale * (warp[1, 0] * columns + (warp[1, 1] * row + warp[1, 2]))
            apart = 0 * columns
            for channel, level in enumerate(pixels_at(image, x, y)):
                apart = larger(apart, magnitude(rounded(level) - load_wide(tile, channel * least.size + at)))
            store(second, at, smaller(load_wide(second, at), larger(load_wide(least, at), apart)))
            store(least, at, smaller(load_wide(least, at), apart))


def difference(image: np.ndarray, views: list[np.ndarray]) -> np.ndarray:
    """How much each pixel differs from all ``views`` but one, which may show a slow thing itself; uint8 [h, w].

    Among one or two views, none is exempt. The result is at most ``FULL_LEVELS``.
    """
    least = second = np.full(image.shape[:2], FULL_LEVELS, np.uint8)
    for view in views:
        red, green, blue = cv2.split(cv2.absdiff(image, view))
        apart = np.maximum(np.maximum(red, green), blue)
        least, second = np.minimum(least, apart), np.minimum(second, np.maximum(least, apart))
    return second if len(views) > 2 else least


def blob_response(change: np.ndarray, sigma: float) -> np.ndarray:
    """A difference of Gaussians, in levels, which peaks on isolated blobs with a radius of about two ``sigma``."""
    levels, wide = change.astype(np.float32), round(np.sqrt(6) * SURROUND * sigma) | 1
    surround = cv2.blur(cv2.blur(levels, (wide, wide)), (wide, wide))  # two boxes are nearly a Gaussian, and faster
    return cv2.GaussianBlur(levels, (round(5 * sigma) | 1,) * 2, sigma) - SURROUND_WEIGHT * surround


def patches_at(image: np.ndarray, xy: np.ndarray, sigma: float) -> np.ndarray:
    """The colours float32 [N, 25, 3] on small grids around points [N, 2]."""
    if not len(xy):
        return np.zeros((0, len(_GRID), 3), np.float32)
    return bilinear.read(image, (xy[:, None] + sigma * _GRID).astype(np.float32)).astype(np.float32)


def colours_of(patches: np.ndarray) -> np.ndarray:
    """The mean colours [N, 3] in the middle of :func:`patches_at`."""
    return patches[:, _CORE].mean(1)


def rim_of(patches: np.ndarray) -> np.ndarray:
    """The colours [..., 16, 3] along the rim of :func:`patches_at`."""
    return patches[..., ~_CORE, :]


def _blobs_in(change: np.ndarray, sigma: float) -> Blobs:
    """The highest local maxima of the response, placed between the pixels by a parabola along each axis."""
    response, around = blob_response(change, sigma), cv2.blur(change, (round(CROWD_SIGMAS * sigma) | 1,) * 2)
    is_peak = (response == cv2.dilate(response, np.ones((7, 7)))) & (response > MIN_STRENGTH)
    y, x = np.add(np.divmod(np.flatnonzero(is_peak[1:-1, 1:-1]), response.shape[1] - 2), 1)
    best = np.argsort(-response[y, x], kind="stable")[:MAX_BLOBS]
    y, x = y[best], x[best]
    before, after = (np.column_stack([response[y, x + step], response[y + step, x]]) for step in (-1, 1))
    vertex = (after - before) / (4 * response[y, x, None] - 2 * (before + after) + 1e-3)
    return Blobs(np.column_stack([x, y]) + vertex, response[y, x], around[y, x] / FULL_LEVELS)
