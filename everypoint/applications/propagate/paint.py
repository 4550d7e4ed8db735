"""Carries paint through the frames around the painted one, piece by piece.

Each connected piece gets a warp from ``shapes``, and its occlusions and light from ``matte``. A piece that lies on
several surfaces has no such warp, and is left to ``per_pixel``.
"""

import itertools
from collections.abc import Iterable, Iterator
from typing import NamedTuple

import cv2
import numpy as np
from PIL import Image
from scipy.ndimage import find_objects
from scipy.spatial import cKDTree

from everypoint.applications.propagate.lookups import Window
from everypoint.applications.propagate.matte import Surface, blurred
from everypoint.applications.propagate.per_pixel import propagate_paint
from everypoint.applications.propagate.shapes import Shape
from everypoint.applications.segmentation.objects import Objects
from everypoint.config.sections import PaintOptions
from everypoint.correspondences.flow.warps import resized
from everypoint.geometry import inside_index, scale_index
from everypoint.trackers.clip import ClipTracker

JOINED = 12 / 854  # of the longer side: strokes that touch after growing so far are one piece, as a word's letters are
AROUND = 7  # times as far lie further tracks, which carry a piece on their surface while it is occluded
MARGIN_PX = 8  # around a grown piece, in which occluders are seen coming
POINTS, ALL_POINTS, SPACING_PX = 240, 1500, 4  # tracks per piece and in all, at most; least distance between them
MIN_UNDER = 6  # tracks under a piece; a thinner one takes those right beside it too
SURE = 0.4  # confidence from which a track places a piece
TORN = 0.015  # share of the frame that a piece may cover of other surfaces; a moving shadow looks like one
MAX_PIECES = 50  # with a warp of their own, the largest first
BESIDE_OBJECT_PX = 12  # within which an object's matte alone decides


class Piece(NamedTuple):
    """A connected part of the paint."""

    grid: np.ndarray  # float32 [h, w, 2], the index points of its box in the working frame
    layer: np.ndarray  # uint8 [H, W, 4], premultiplied: the piece at the paint's own size
    corner: np.ndarray  # (x, y) of the layer in the paint
    shape: Shape
    visible: np.ndarray  # bool [T, N], of its tracks
    nearest: np.ndarray  # int [h, w], the track of each pixel
    owner: int  # the object on which it lies; 0: none


class Paint:
    """The ``image`` uint8 [H, W, 4] of the frame ``start``, tracked through some ``frames`` around that."""

    def __init__(
        self,
        image: np.ndarray,
        clip: ClipTracker,
        start: int,
        frames: range,
        options: PaintOptions,
        objects: Objects | None,
    ) -> None:
        self._frames, self._start, self._first, self._size = clip.frames, start, frames.start, clip.meta.size
        self._options, self._objects, self._rest, self.pieces = options, objects, image.copy(), list[Piece]()
        painted = (resized(image[..., 3].astype(np.float32), self._size) > 0).view(np.uint8)
        reach = max(3, round(JOINED * max(self._size)))
        grown = cv2.dilate(painted, np.ones((2 * reach + 1,) * 2))
        _, parts, stats, _ = cv2.connectedComponentsWithStats(grown)
        numbers = 1 + np.argsort(-stats[1:, cv2.CC_STAT_AREA], kind="stable")[:MAX_PIECES]
        if not len(numbers):
            return
        count, wide = min(POINTS, ALL_POINTS // len(numbers)), np.ones((2 * AROUND * reach + 1,) * 2)
        regions = ((parts == k).view(np.uint8) for k in numbers)
        points = [np.vstack([_spread(of, count // 2), _spread(cv2.dilate(of, wide), count // 2)]) for of in regions]
        found = clip.within(np.insert(np.concatenate(points), 0, start, 1), frames)
        inner = cv2.erode(grown, np.ones((2 * reach + 1,) * 2)) > 0
        labels = objects.labels(start, self._size) if objects else 0 * painted
        owners = cv2.resize(parts, image.shape[1::-1], interpolation=cv2.INTER_NEAREST_EXACT)
        for k, xy, end in zip(numbers, points, np.cumsum([*map(len, points)]), strict=True):
            own, near = found.columns(np.arange(end - len(xy), end)), parts[xy[:, 1], xy[:, 0]] == k
            under, sure = near & inner[xy[:, 1], xy[:, 0]], own.visible & (own.confidence > SURE)
            under = under if under.sum() >= MIN_UNDER else near
            box = _box(np.array([stats[k, :2], stats[k, :2] + stats[k, 2:4]]), MARGIN_PX, self._size)
            shape = Shape(own.tracks.astype(float), sure, under, start - frames.start, box, options.warp)
            torn = options.warp == "auto" and shape.astray * np.mean(inner & (parts == k)) > TORN
            if torn or not (where := find_objects((owners == k).view(np.uint8))):
                continue
            crop, grid = where[0], _grid(box)
            layer = cv2.cvtColor(image[crop] * (owners[crop] == k)[..., None], cv2.COLOR_RGBA2mRGBA)
            self._rest[owners == k], corner = 0, np.array([crop[1].start, crop[0].start])
            nearest, owner = cKDTree(xy[shape.own]).query(grid)[1], np.bincount(labels[inner & (parts == k)]).argmax()
            self.pieces.append(Piece(grid, layer, corner, shape, own.visible[:, shape.own], nearest, int(owner)))

    def layers(
        self, way: range, windows: Iterable[Window], *, competes: bool
    ) -> Iterator[tuple[np.ndarray, np.ndarray]]:
        """Yield the paint of each frame in ``way``, with a mask of the cells that the painted frame also shows.

        The latter is known beside the paint only if it ``competes`` with that of other frames.
        """
        rest: Iterable[tuple[np.ndarray, np.ndarray]] = itertools.repeat((0 * self._rest, np.ones((1, 1), bool)))
        if competes or self._rest[..., 3].any():
            rest = propagate_paint(self._rest, self._frames, windows)
        surfaces = [Surface(_sampled(self._frames[self._start], of.grid).astype(np.float32)) for of in self.pieces]
        for t, (below, seen) in zip(way, rest, strict=False):
            canvas = Image.fromarray(below).copy()
            mattes = self._objects.mattes(t, self._frames[t]) if self._objects else {}
            for piece, surface in zip(self.pieces, surfaces, strict=True):
                self._draw(canvas, piece, surface, t, mattes)
            found = np.array(canvas)
            yield found, seen | (resized(found[..., 3], seen.shape) > 127) if competes else seen

    def _draw(self, canvas: Image.Image, piece: Piece, surface: Surface, t: int, mattes: dict[int, np.ndarray]) -> None:
        """Warp one piece into frame t, apply its occlusion and shading, and composite it onto the canvas."""
        places, size = piece.shape.forth(t - self._first, piece.grid), canvas.size[::-1]
        if not (inside := inside_index(places, *self._size)).any():
            return
        patch = _sampled(self._frames[t], places).astype(np.float32)
        matte = surface.matte(patch, blurred(piece.visible[t - self._first].astype(np.float32)[piece.nearest], 6))
        if mattes:
            matte = _with_objects(matte, {k: _sampled(of, places) for k, of in mattes.items()}, piece.owner)
        effects = np.dstack([matte, surface.light(patch, matte * inside)])
        box = _box(scale_index(places[inside], self._size, size), 2 * size[0] // self._size[0], size)
        home = piece.shape.back(t - self._first, scale_index(_grid(box), size, self._size).astype(np.float32))
        area = cv2.contourArea(places[[0, 0, -1, -1], [0, -1, -1, 0]]) / matte.size
        layer = blurred(piece.layer, 0.4 / max(area, 0.01) ** 0.5) if area < 0.6 else piece.layer  # against aliasing
        layer = _sampled(layer, scale_index(home, self._size, size) - piece.corner, cv2.BORDER_CONSTANT)
        layer, effects = cv2.cvtColor(layer, cv2.COLOR_mRGBA2RGBA), _sampled(effects, home - piece.grid[0, 0])
        layer[..., 3] = layer[..., 3] * effects[..., 0] + 0.5
        if self._options.shading:
            layer[..., :3] = cv2.convertScaleAbs(layer[..., :3] * effects[..., 1:2] + effects[..., 2:])
        canvas.alpha_composite(Image.fromarray(layer), (box[0], box[1]))


def _with_objects(matte: np.ndarray, objects: dict[int, np.ndarray], owner: int) -> np.ndarray:
    """Limit a matte to its ``owner`` and cut out the other objects, using their mattes uint8 at the edges."""
    shown = np.min([of if k == owner else 255 - of for k, of in objects.items()], axis=0) / np.float32(255)
    square = np.ones((2 * BESIDE_OBJECT_PX + 1,) * 2)
    return shown * np.where(cv2.erode(shown, square) < 0.5, cv2.dilate(matte, square), matte)


def _spread(region: np.ndarray, count: int) -> np.ndarray:
    """At most so many pixels (x, y) of a region, evenly spread."""
    xy = np.argwhere(region)[:, ::-1]
    spacing = max(SPACING_PX, int(np.ceil((len(xy) / count) ** 0.5)))
    xy = xy[~((xy - xy[len(xy) // 2]) % spacing).any(1)]
    return xy[np.linspace(0, len(xy) - 1, min(count, len(xy))).astype(int)]


def _box(xy: np.ndarray, margin: int, size: tuple[int, ...]) -> tuple[int, ...]:
    """Left, top, width and height of the pixels of a frame (H, W) around index points [N, 2]."""
    low, high = np.clip([xy.min(0) - margin, xy.max(0) + margin + 2], 0, size[::-1]).astype(int)
    return *low.tolist(), *(high - low).tolist()


def _grid(box: tuple[int, ...]) -> np.ndarray:
    return np.dstack(np.meshgrid(*(np.arange(box[k], box[k] + box[k + 2], dtype=np.float32) for k in (0, 1))))


def _sampled(image: np.ndarray, xy: np.ndarray, border: int = cv2.BORDER_REPLICATE) -> np.ndarray:
    x, y = cv2.split(xy.astype(np.float32))
    return cv2.remap(np.ascontiguousarray(image), x, y, cv2.INTER_LINEAR, borderMode=border)
