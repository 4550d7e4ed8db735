"""Support points: tracks all over the key frames, which show how each surface moves and what occludes it.

They give each query the candidate of :mod:`.neighbours`, and the selection some of its cues.
"""

import functools
from collections.abc import Iterable
from typing import NamedTuple

import numpy as np
from scipy.spatial import cKDTree

from everypoint.base.host.progress import Progress
from everypoint.base.host.threads import in_threads
from everypoint.base.track_arrays import TrackArrays, even_batches
from everypoint.config.cost import SUPPORT_EVERY_FRAMES, SUPPORT_POINTS, SUPPORT_SPAN_FRAMES
from everypoint.geometry import length
from everypoint.trackers.alignment.texture import PLAIN, grey_of, noise_of, texture
from everypoint.trackers.chaining.cycle import Flows
from everypoint.trackers.chaining.evidence import Evidence
from everypoint.trackers.chaining.intervals import chain_flows
from everypoint.trackers.windows.ranges import windows_around

CELL_PX = 8  # between places where a support point may start
MOVING_PX = 1.0  # per frame against the camera, from which a place counts as moving
MIN_VOTES = 3
TEXTURED_POINTS, TEXTURE_WINDOW_PX = 500, 11  # so few that the nearest reach far; and where their texture is measured
JAGS = 0.01  # share of the texture across an edge that its pixels feign along it in such a window
POINTS_AT_ONCE = 1024  # of one thread


class Block(NamedTuple):
    """Support points that start near each other in time, in the frames through which they were followed."""

    first: int  # frame
    tracks: TrackArrays  # [F, M] from that frame on; their confidence is how much they look like their starts

    @property
    def stop(self) -> int:
        return self.first + len(self.tracks.visible)


def track_support_points(evidence: Evidence, frames: int, share: float = 1.0) -> list[Block]:
    """The support points of so many frames, which show this ``share`` of the picture.

    Each is tracked in one temporal window, so their cost is linear.
    """
    queries = starts(evidence.store, frames, max(1, round(share * SUPPORT_POINTS)))
    windows, found = windows_around(frames, SUPPORT_SPAN_FRAMES), []
    with Progress(len(queries), "support points", unit="points") as progress:
        for number, followed in enumerate(windows):
            own = queries[windows.at(queries[:, 0]) == number]
            if parts := [own[some] for some in even_batches(len(own), POINTS_AT_ONCE)]:
                tracks = in_threads(functools.partial(_tracked, evidence, followed), parts)
                found.append(Block(followed.start, TrackArrays(*map(np.hstack, zip(*tracks, strict=True)))))
                progress.advance(len(own))
    return found


def _tracked(evidence: Evidence, frames: range, queries: np.ndarray) -> TrackArrays:
    """Track support points through some frames around their queries."""
    part, moved = evidence.between(frames.start, frames.stop), queries - np.array([frames.start, 0, 0], np.float32)
    chained = chain_flows(part, moved, len(frames), 2 * POINTS_AT_ONCE, only_visible=True)
    appearance, alike = part.appearance(moved), np.zeros(chained.visible.shape, np.float32)
    for t, rows in enumerate(map(np.flatnonzero, chained.visible)):
        alike[t, rows] = appearance.similarity(rows, chained.tracks[t, rows], t)
    return chained._replace(confidence=alike)


def starts(store: Flows, frames: int, count: int) -> np.ndarray:
    """Queries float32 [M, 3] of up to ``count`` support points per frame: half spread evenly, half on moving things."""
    grid = np.stack(np.meshgrid(*(np.arange(CELL_PX / 2, of, CELL_PX) for of in store.size[::-1])), -1).reshape(-1, 2)
    found = [np.zeros((0, 3))]
    for t in range(0, frames, SUPPORT_EVERY_FRAMES):
        other = next((s for s in (t + 1, t - 1) if store.has(t, s)), None)
        if other is None:
            continue
        moving = np.flatnonzero(_against_camera(grid, store.sample(t, other, grid)) > MOVING_PX)
        rows = np.union1d(spread(np.arange(len(grid)), count // 2), spread(moving, count - count // 2))
        found.append(np.column_stack([np.full(len(rows), t), grid[rows]]))
    return np.concatenate(found).astype(np.float32)


def nearest_seen(
    support: Iterable[Block], r: int, xy: np.ndarray, most: int, radius: float
) -> tuple[Block, np.ndarray, np.ndarray] | None:
    """The support points nearest to points [n, 2] of frame r, those [n, K] of each point, and their distances.

    Distances beyond the radius are inf. None if the frame shows too few.
    """
    parts = [block.tracks.tracks[r - block.first, shown] for block, shown in _shown(support, r)]
    if (count := sum(map(len, parts))) < MIN_VOTES:
        return None
    distance, index = cKDTree(np.concatenate(parts)).query(xy, k=min(most, count), distance_upper_bound=radius)
    chosen, members = np.unique(np.minimum(index, count - 1), return_inverse=True)
    return seen_in(support, r, chosen), members.reshape(index.shape), distance


def textured_in(support: Iterable[Block], r: int, image: np.ndarray) -> Block:
    """Some of the support points that lie on the strongest texture in frame r, which is the ``image``."""
    parts = [block.tracks.tracks[r - block.first, shown] for block, shown in _shown(support, r)]
    xy, grey = np.concatenate([np.zeros((0, 2)), *parts]), grey_of(image)
    x, y = np.rint(xy).astype(int).clip(0, np.array(grey.shape[::-1]) - 1).T
    strength = texture(grey, noise_of(grey), TEXTURE_WINDOW_PX, JAGS)[y, x]
    textured = np.flatnonzero(strength >= PLAIN)
    stronger = textured[np.argsort(strength[textured], kind="stable")[len(textured) // 2 :]]
    return seen_in(support, r, spread(np.sort(stronger), TEXTURED_POINTS))


def _shown(support: Iterable[Block], r: int) -> list[tuple[Block, np.ndarray]]:
    """The blocks that reach frame r, each with those of its support points that the frame shows."""
    return [(of, np.flatnonzero(of.tracks.visible[r - of.first])) for of in support if of.first <= r < of.stop]


def seen_in(support: Iterable[Block], r: int, chosen: np.ndarray) -> Block:
    """The support points that frame r shows as one block, only those with the sorted numbers ``chosen``."""
    shown = _shown(support, r)
    first = min((block.first for block, _ in shown), default=r)
    last = max((block.stop for block, _ in shown), default=r + 1)
    starts = np.cumsum([0, *(len(rows) for _, rows in shown)])  # the number of each block's first one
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
