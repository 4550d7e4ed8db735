"""Support points: tracked all over the video, they tell where an occluded point has gone with its surroundings.

A point that the flows have lost keeps moving with what is around it; see :mod:`.coherent_neighbours`.
"""

from __future__ import annotations

import functools
from collections.abc import Callable, Iterable, Iterator
from typing import NamedTuple

import numpy as np
from scipy.spatial import cKDTree

from everypoint.base.track_arrays import TrackArrays
from everypoint.config.tracking.walk import CompanionOptions
from everypoint.geometry import length
from everypoint.trackers.chaining.cycle import Flows

CELL_PX = 8  # between places where a support point may start
MOVING_PX = 1.0  # px a frame against the camera, from which a place counts as moving
LEAST_VOTES = 3


class Block(NamedTuple):
    """Support points that start near each other in time, in the frames through which they were followed."""

    first: int  # frame
    tracks: TrackArrays  # [F, M] from that frame on; their confidence is how much they look like their starts

    @property
    def stop(self) -> int:
        return self.first + len(self.tracks.visible)


class Later(Iterable[Block]):
    """Blocks that are made when they are first read: points that stay in sight need none."""

    def __init__(self, make: Callable[[], list[Block]]) -> None:
        self._blocks = functools.cache(make)

    def __iter__(self) -> Iterator[Block]:
        return iter(self._blocks())

    def compute_now(self) -> None:
        """Make the blocks before anything reads them."""
        self._blocks()


def starts(store: Flows, frames: int, options: CompanionOptions) -> np.ndarray:
    """Queries float32 [M, 3] (t, x, y index) of support points: half spread evenly, half on things that move."""
    grid = np.stack(np.meshgrid(*(np.arange(CELL_PX / 2, of, CELL_PX) for of in store.size[::-1])), -1).reshape(-1, 2)
    found = [np.zeros((0, 3))]
    for t in range(0, frames, options.every):
        other = next((s for s in (t + 1, t - 1) if store.has(t, s)), None)
        if other is None:
            continue
        moving = np.flatnonzero(_against_camera(grid, store.sample(t, other, grid)) > MOVING_PX)
        half = options.points // 2
        rows = np.union1d(spread(np.arange(len(grid)), half), spread(moving, options.points - half))
        found.append(np.column_stack([np.full(len(rows), t), grid[rows]]))
    return np.concatenate(found).astype(np.float32)


def nearest_seen(
    support: Iterable[Block], r: int, xy: np.ndarray, most: int, radius: float
) -> tuple[Block, np.ndarray, np.ndarray] | None:
    """The support points nearest to points [n, 2] of frame r, those [n, K] of each point, and their distances.

    Distances beyond the radius are inf. None if the frame shows too few.
    """
    parts = [block.tracks.tracks[r - block.first, shown] for block, shown in _shown(support, r)]
    if (count := sum(map(len, parts))) < LEAST_VOTES:
        return None
    distance, index = cKDTree(np.concatenate(parts)).query(xy, k=min(most, count), distance_upper_bound=radius)
    chosen, members = np.unique(np.minimum(index, count - 1), return_inverse=True)
    return seen_in(support, r, chosen), members.reshape(index.shape), distance


def _shown(support: Iterable[Block], r: int) -> list[tuple[Block, np.ndarray]]:
    """The blocks that reach frame r, each with those of its support points that the frame shows."""
    return [(of, np.flatnonzero(of.tracks.visible[r - of.first])) for of in support if of.first <= r < of.stop]


def seen_in(support: Iterable[Block], r: int, chosen: np.ndarray | None = None) -> Block:
    """The support points that frame r shows as one block, all or those of the sorted numbers ``chosen`` among them."""
    shown = _shown(support, r)
    first = min((block.first for block, _ in shown), default=r)
    last = max((block.stop for block, _ in shown), default=r + 1)
    starts = np.cumsum([0, *(len(rows) for _, rows in shown)])  # the number of each block's first one
    chosen = np.arange(starts[-1]) if chosen is None else chosen
    shape = last - first, len(chosen)
    seen = TrackArrays(np.zeros((*shape, 2), np.float32), np.zeros(shape, bool), np.zeros(shape, np.float32))
    for (block, rows), start in zip(shown, starts, strict=False):
        own = slice(*np.searchsorted(chosen, [start, start + len(rows)]))
        frames, rows = slice(block.first - first, block.stop - first), rows[chosen[own] - start]
        for whole, part in zip(seen, block.tracks, strict=True):
            whole[frames, own] = part[:, rows]
    return Block(first, seen)


def spread(rows: np.ndarray, count: int) -> np.ndarray:
    """At most ``count`` of ``rows``, evenly."""
    if len(rows) <= count:
        return rows
    return rows[np.linspace(0, len(rows) - 1, count).round().astype(int)]


def _against_camera(xy: np.ndarray, flow: np.ndarray) -> np.ndarray:
    """Px [N] by which flows [N, 2] differ from the affine motion that most of them share; 0 where there is none."""
    known = np.isfinite(flow).all(-1)
    places = np.column_stack([xy, np.ones(len(xy))])
    weight, residual = known.astype(float), np.zeros(len(xy))
    target = np.where(known[:, None], flow, 0)
    for _ in range(10):
        root = np.sqrt(weight)[:, None]
        fit = np.linalg.lstsq(root * places, root * target, rcond=None)[0]
        residual = length(places @ fit - target)
        weight = known / (1 + (residual / MOVING_PX) ** 2)
    return np.where(known, residual, 0)
