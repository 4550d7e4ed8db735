"""Random points in random frames, of which a chosen share lies on what moves."""

import functools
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
GAP_FRAMES = 1, 4  # between the frames that are compared; a vibration may be back in its place after the longer one
STAGES, GAP_STAGES = 16, (2, 5)  # slow motion shows between evenly spaced frames, so many of these apart
MIN_CHANGE_LEVELS, MIN_CHANGE_SHARE = 4, 0.25  # of grey, plus a share of what the light has changed
NOISE_FACTOR, MAX_NOISE_LEVELS = 6, 12  # times the median change that noise does not reach, and a limit for pans
LIGHT_PX = 63  # side of the squares in which the light changes evenly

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
        moving = allowed & _moving_cells(frames, times)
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


def _moving_cells(frames: np.ndarray, times: list[int]) -> np.ndarray:
    """What moves in each of some frames, bool [n, S, S].

    A cell must differ from two other frames, since one alone would include the background that a thing covers there.
    Distant frames count only where nothing fast ever passes, which might cover a cell in both.
    """
    grey = functools.cache(lambda t: cv2.cvtColor(_small(frames[t]), cv2.COLOR_RGB2GRAY))
    stages = np.linspace(0, len(frames) - 1, STAGES + 1).round().astype(int)
    fast, slow = np.zeros((2, len(times), SIDE_PX, SIDE_PX), bool)
    for row, t in enumerate(times):
        for gap in GAP_FRAMES:
            before, after = (_changed(grey(t), grey(other)) for other in _two_others(t, gap, len(frames) - 1))
            fast[row] |= before & after
        for gap in GAP_STAGES:
            others = stages[_two_others(int(np.abs(stages - t).argmin()), gap, STAGES)].tolist()
            slow[row] |= _changed(grey(t), grey(others[0])) & _changed(grey(t), grey(others[1]))
    return fast | (slow & ~fast.any(0))


def _two_others(own: int, gap: int, last: int) -> list[int]:
    """The numbers at a ``gap`` before and after one. Near 0 and ``last``, both lie on the other side."""
    others = [other for other in (own - gap, own + gap, own - 2 * gap, own + 2 * gap) if 0 <= other <= last]
    farthest = 0 if 2 * own > last else last
    return [*others, farthest, farthest][:2]


def _changed(own: np.ndarray, other: np.ndarray) -> np.ndarray:
    """Where two grey images differ by more than noise and a change of the light explain, bool [S, S]."""
    before, after = own + np.float32(1), other + np.float32(1)
    # The light's gain is the local median of their ratio. OpenCV's wide median needs bytes, and a sample is enough.
    log_ratio = (128 + 100 * np.log(before[::4, ::4] / after[::4, ::4])).clip(0, 255).round().astype(np.uint8)
    gain = np.exp((cv2.medianBlur(log_ratio, LIGHT_PX // 4) - np.float32(128)) / 100)
    relit = np.minimum(after * cv2.resize(gain, own.shape), 256)
    change = np.abs(cv2.medianBlur(before - relit, 3))
    noise = np.clip(NOISE_FACTOR * np.median(change[::4, ::4]), MIN_CHANGE_LEVELS, MAX_NOISE_LEVELS)
    is_clipped = (other == 255) & (before > relit)
    return np.asarray((change >= noise + MIN_CHANGE_SHARE * np.abs(relit - after)) & ~is_clipped)
