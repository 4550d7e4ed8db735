"""Every pixel of a frame tracked at once: along the flows, with their detail, and steadied by a grid of full tracks.

1. Walk: as for single points (everypoint.trackers.chaining.intervals), each pixel reaches a frame from the best of
   several earlier ones. It is hidden where no flow there and back agrees, and where the frame no longer looks like its
   surroundings: what covers a point takes its flow along.
2. Steady: long chains of flows drift. A grid of points is tracked by the preset's own tracker, and every pixel takes
   over the corrections of the points around it that move as it does.
3. Smooth: on surfaces without texture flows follow the camera's noise, so pixels there move as those around them.

Pixels are tracked on a grid of half the frame's sides, whose cells tile the frame.
"""

from __future__ import annotations

from typing import NamedTuple

import cv2
import numpy as np
from scipy.spatial import cKDTree

from everypoint import geometry
from everypoint.base.numerics import bilinear
from everypoint.base.track_arrays import Follow, TrackArrays
from everypoint.config.tracking.walk import WalkOptions
from everypoint.correspondences.flow.live import LiveFlows
from everypoint.trackers.alignment.texture import PLAIN, POINT_WINDOW, grey_of, noise_of, texture
from everypoint.trackers.chaining.boundary import CONTRAST_SHARE, NOISE_LEVELS
from everypoint.trackers.chaining.intervals import MAX_ERROR_PX, NEVER, consistent

CELL = 2  # px, side of a cell
WINDOW = (5, 5)  # cells whose colours are compared together
BLUR = 1.0  # px, removes noise before
POINTS = 32  # along the frame's longer side, of the grid of full tracks
NEAREST = 8  # points that can correct a pixel
SAME_MOTION = 1.0  # px between the motions of a pixel and of a point at which the point's weight is a quarter ...
STRETCH = 0.1  # ... and so much more per px between them
LARGEST = 5.0  # px, corrections beyond which say that one of both has left its surface
NARROW_WINDOW_PX = 11  # in which the texture of a cell itself is measured
AROUND = (11, 11)  # cells that move together on plain surfaces
STRONG, PLAIN_WEIGHT = 40.0, 0.1  # texture at which a cell counts half there, and how much one without any counts
LEAST = 0.05  # weight that resists corrections where no point moves as the pixel does


class Field(NamedTuple):
    """Where the cells of one frame are in T frames, in index coordinates."""

    places: np.ndarray  # float32 [T, h, w, 2]
    visible: np.ndarray  # bool [T, h, w]


def dense_tracks(flows: LiveFlows, images: np.ndarray, start: int, options: WalkOptions, follow: Follow) -> Field:
    """Track all cells of the frame ``start`` through images uint8 [T, H, W, 3]; ``follow`` tracks single queries."""
    walked = walk(flows, images, start, options)
    h, w = walked.visible.shape[1:]
    step = max(h, w) / POINTS
    rows, columns = (np.arange(min(step, side) / 2, side, step).astype(int) for side in (h, w))
    chosen = np.stack(np.meshgrid(rows, columns, indexing="ij"), -1).reshape(-1, 2)
    places = walked.places[start, chosen[:, 0], chosen[:, 1]]
    found = follow(np.column_stack([np.full(len(places), start), places]).astype(np.float32))
    field = smooth(steady(walked, start, chosen, found), images[start], start)
    return field._replace(visible=field.visible & geometry.inside_index(field.places, *images.shape[1:3]))


def followed(size: tuple[int, int], start: int, follow: Follow) -> Field:
    """Track all cells of the frame ``start`` by a tracker that follows many points as fast as one."""
    own = cells_of(size)
    found = follow(np.column_stack([np.full(own[..., 0].size, start), own.reshape(-1, 2)]).astype(np.float32))
    return Field(found.tracks.reshape(-1, *own.shape), found.visible.reshape(-1, *own.shape[:2]))


def cells_of(size: tuple[int, int]) -> np.ndarray:
    """Centres float32 [h, w, 2] of the cells of a frame, in its index coordinates."""
    grid = tuple(max(1, side // CELL) for side in size)
    cells = np.stack(np.meshgrid(np.arange(grid[1]), np.arange(grid[0])), -1).astype(np.float32)
    return geometry.raster_to_index(geometry.scale_raster(geometry.index_to_raster(cells), grid, size))


def walk(flows: LiveFlows, images: np.ndarray, start: int, options: WalkOptions) -> Field:
    """Follow all cells of the frame ``start`` along the flows alone."""
    size, frames, own = flows.size, len(images), cells_of(flows.size)
    grid = own.shape[:2]
    places, visible = np.repeat(own[None], frames, axis=0), np.zeros((frames, *grid), bool)
    cost = np.zeros((frames, *grid), np.float32)
    visible[start] = True
    looks = Looks(images[start], own)
    for direction in (1, -1):
        for t in range(start + direction, frames if direction > 0 else -1, direction):
            rank = np.full(grid, np.inf)
            for s in (t - direction * interval for interval in options.intervals):
                if (s - start) * direction < 0 or not (flows.has(s, t) and flows.has(t, s)):
                    continue
                there = places[s] + _read(flows.field(s, t), places[s], size)
                error = np.linalg.norm(there + _read(flows.field(t, s), there, size) - places[s], axis=-1)
                holds = visible[s] & consistent(places[s], there, error, options) & geometry.inside_index(there, *size)
                price = cost[s] + options.step_cost + np.minimum(error, MAX_ERROR_PX) ** 2
                better = np.where(holds, price, price + NEVER) < rank
                rank[better] = np.where(holds, price, price + NEVER)[better]
                places[t][better], visible[t][better] = there[better], holds[better]
                cost[t][better] = price[better]
            visible[t] &= looks.stay(images[t], places[t])
            cost[t] += np.where(visible[t], 0, options.occlusion_cost)
    return Field(places, visible)


class Looks:
    """How the cells of a frame and their surroundings look, to be found again in other frames.

    Args:
        image: uint8 [H, W, 3].
        places: index points [h, w, 2] of the cells.
    """

    def __init__(self, image: np.ndarray, places: np.ndarray) -> None:
        self._own = self._colours(image, places)
        mean, square = (cv2.blur(of, WINDOW) for of in (self._own, self._own**2))
        contrast = 3 * np.sqrt(np.maximum(square - mean**2, 0)).mean(-1)
        self._most = CONTRAST_SHARE * (contrast + NOISE_LEVELS)

    def stay(self, image: np.ndarray, places: np.ndarray) -> np.ndarray:
        """Whether cells look the same at other places [h, w, 2] of another frame, bool [h, w]."""
        away = np.abs(self._colours(image, places) - self._own).sum(-1)
        return cv2.blur(away, WINDOW) <= self._most

    def _colours(self, image: np.ndarray, places: np.ndarray) -> np.ndarray:
        smooth = cv2.GaussianBlur(image, (0, 0), BLUR).astype(np.float32)
        x, y = places[..., 0], places[..., 1]
        return bilinear.read(smooth, x, y)


def _read(field: np.ndarray, xy: np.ndarray, size: tuple[int, int]) -> np.ndarray:
    """A flow [a, b, 2] over a frame of ``size`` (H, W) at index points [h, w, 2]; 0 where it is unknown."""
    at = geometry.raster_to_index(geometry.scale_raster(geometry.index_to_raster(xy), size, field.shape[:2]))
    found = bilinear.read(field, at[..., 0], at[..., 1])
    return np.nan_to_num(found)


def steady(walked: Field, start: int, chosen: np.ndarray, found: TrackArrays) -> Field:
    """Correct the walk of all cells by the tracks ``found`` [T, A] of some, in rows and columns ``chosen`` [A, 2]."""
    frames, (h, w) = len(walked.visible), walked.visible.shape[1:]
    moved = (walked.places - walked.places[start]).reshape(frames, h * w, 2)
    seen = walked.visible.reshape(frames, h * w)
    cells = np.stack(np.meshgrid(np.arange(h), np.arange(w), indexing="ij"), -1).reshape(-1, 2)
    distance, near = cKDTree(chosen).query(cells, k=min(NEAREST, len(chosen)))
    own = chosen[:, 0] * w + chosen[:, 1]  # [A]
    apart, common = np.zeros(near.shape, np.float32), np.zeros(near.shape, np.float32)
    for motion, visible in zip(moved, seen, strict=True):
        both = visible[:, None] & visible[own][near]
        apart += both * np.linalg.norm(motion[own][near] - motion[:, None], axis=-1)
        common += both
    apart /= np.maximum(common, 1)
    alike = 1 / (1 + (apart / (SAME_MOTION + STRETCH * CELL * distance)) ** 2) ** 2
    weight = (alike / (1 + distance)).astype(np.float32)
    weight /= weight.max(1, keepdims=True)
    places, visible = walked.places.copy().reshape(frames, h * w, 2), seen.copy()
    for t in range(frames):
        away = found.tracks[t] - places[t, own]  # [A, 2]
        counts = found.visible[t] & seen[t, own] & (np.linalg.norm(away, axis=-1) < LARGEST)
        votes = weight * counts[near]
        correction = np.einsum("pk,pkc->pc", votes, away[near]) / (votes.sum(1) + LEAST)[:, None]
        along = (found.tracks[t] - found.tracks[start])[near]
        carried = np.einsum("pk,pkc->pc", weight, along) / weight.sum(1)[:, None]
        places[t] = np.where(seen[t, :, None], places[t] + correction, places[start] + carried)
    return Field(places.reshape(walked.places.shape), visible.reshape(walked.visible.shape))


def smooth(found: Field, image: np.ndarray, start: int) -> Field:
    """Let cells on plain surfaces of the frame ``start``, uint8 [H, W, 3], move as the cells around them.

    The filter keeps the edges between motions: it is He et al.'s (Guided Image Filtering, 2010), guided by the motion
    itself, and textured cells count most.
    """
    grey = grey_of(image)
    noise, grid = noise_of(grey), found.visible.shape[:0:-1]
    wide, narrow = (
        cv2.resize(texture(grey, noise, window), grid, interpolation=cv2.INTER_AREA)
        for window in (POINT_WINDOW, NARROW_WINDOW_PX)
    )
    plain = (1 / (1 + (wide / PLAIN) ** 2))[..., None]
    if plain.max() < LEAST:
        return found
    trust = np.maximum(PLAIN_WEIGHT, narrow / (narrow + STRONG))
    places = found.places.copy()
    for t, visible in enumerate(found.visible):
        weight = (trust * visible + 1e-4).astype(np.float32)[..., None]
        total = cv2.blur(weight, AROUND)[..., None]

        def mean(values: np.ndarray, weight: np.ndarray = weight, total: np.ndarray = total) -> np.ndarray:
            return cv2.blur(weight * values, AROUND).reshape(values.shape) / total

        moved = found.places[t] - found.places[start]
        middle = mean(moved)
        variance = np.maximum(mean(moved * moved) - middle**2, 0).sum(-1, keepdims=True)
        kept = variance / (variance + SAME_MOTION**2)
        places[t] += plain * (mean(kept) * moved + mean((1 - kept) * middle) - moved)
    return found._replace(places=places)
