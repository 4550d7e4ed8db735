"""Random points in random frames, of which a chosen share lies on what moves."""

from __future__ import annotations

import logging
import zlib
from collections.abc import Callable

import cv2
import numpy as np
from scipy.spatial import KDTree

from everypoint.base.artifacts.video import VideoMeta
from everypoint.config.sections import QueryOptions
from everypoint.errors import InputError
from everypoint.geometry import inside_mask

MAX_QUERY_FRAMES = 64  # trackers have a fixed cost per frame with queries
SIDE_PX = 128  # of the square images in which motion is detected
GAP_FRAMES = 4  # between the frames that are compared
MIN_FLOW_PX = 0.75
MIN_CHANGE_LEVELS = 4  # of grey. Flow spreads from a moving thing into its background, where nothing changes

logger = logging.getLogger(__name__)


def random_queries(
    frames: np.ndarray, meta: VideoMeta, options: QueryOptions, mask_of: Callable[[int], np.ndarray | None], seed: int
) -> np.ndarray:
    """Queries float32 [N, 3] (t, x, y) inside the masks, in the order of their frames.

    They depend on the seed and on the pixels, so each clip gets other points, whatever its name or container.
    """
    random = np.random.default_rng([seed, zlib.crc32(np.ascontiguousarray(frames[0]).data)])
    masks = {}
    for t in random.permutation(meta.frames).tolist():
        if (cells := _cells_of(mask_of(t))).any():
            masks[t] = cells
        if len(masks) == MAX_QUERY_FRAMES:
            break
    if not masks:
        raise InputError(f"no point of {meta.name} lies in its mask", cure="use a larger mask")
    times, on_motion = sorted(masks), round(options.random * options.moving)
    allowed = moving = np.stack([masks[t] for t in times])
    if on_motion:
        moving = allowed & np.stack([_moving_cells(frames, t) for t in times])
    if not moving.any():
        logger.warning("nothing moves in %s, so its random points lie anywhere", meta.name)
        moving = allowed
    groups = (moving, on_motion), (allowed, options.random - on_motion)
    drawn = np.sort(np.concatenate([random.choice(np.flatnonzero(cells), count) for cells, count in groups]))
    number, row, column = np.unravel_index(drawn, allowed.shape)
    xy = (np.column_stack([column, row]) + random.random((len(drawn), 2))) * meta.original_size[::-1] / SIDE_PX
    for index, t in enumerate(times):
        xy[number == index] = _moved_into(mask_of(t), xy[number == index], meta.original_size)
    return np.column_stack([np.take(times, number), xy]).astype(np.float32)


def _moved_into(mask: np.ndarray | None, xy: np.ndarray, size: tuple[int, int]) -> np.ndarray:
    """Move the points [n, 2] of a frame of ``size`` that miss a mask, which is thinner than a cell, onto its pixels."""
    if mask is None or (inside := inside_mask(xy, mask, size)).all():
        return xy
    centres = (np.argwhere(mask)[:, ::-1] + 0.5) / np.divide(mask.shape, size)[::-1]
    return np.where(inside[:, None], xy, centres[KDTree(centres).query(xy)[1]])


def _small(image: np.ndarray) -> np.ndarray:
    return cv2.resize(np.ascontiguousarray(image), (SIDE_PX, SIDE_PX), interpolation=cv2.INTER_AREA)


def _cells_of(mask: np.ndarray | None) -> np.ndarray:
    """The cells that lie wholly inside a mask; for a thin mask, those that it covers most."""
    if mask is None:
        return np.ones((SIDE_PX, SIDE_PX), bool)
    coverage = _small((mask > 0).astype(np.float32))
    return coverage > 0.99 * coverage.max()


def _moving_cells(frames: np.ndarray, t: int) -> np.ndarray:
    """What moves in frame t, both from an earlier frame and to a later one. One alone would include the background."""
    numbers = {max(0, t - GAP_FRAMES), t, min(len(frames) - 1, t + GAP_FRAMES)}
    greys = {number: cv2.cvtColor(_small(frames[number]), cv2.COLOR_RGB2GRAY) for number in numbers}
    own, moving = greys.pop(t), np.ones((SIDE_PX, SIDE_PX), bool)
    search = cv2.DISOpticalFlow.create(cv2.DISOPTICAL_FLOW_PRESET_FAST)
    search.setFinestScale(0)
    for other in greys.values():
        flow = search.calc(own, other, None)  # type: ignore[call-overload]
        change = cv2.medianBlur(cv2.absdiff(own, other), 3)
        moving &= (np.linalg.norm(flow, axis=-1) > MIN_FLOW_PX) & (change >= MIN_CHANGE_LEVELS)
    return moving
