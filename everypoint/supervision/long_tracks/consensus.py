"""Where a point goes, by the consensus of the long tracks around it.

Each neighbour proposes that the point moves as it does. A proposal counts more if the neighbour is near, and if its
places look like the point: in all frames, so that a point keeps to one surface, and in the frame at hand. The weighted
geometric median is the result. One chain of flows drifts or stays on an occluder, but most of its neighbours do not.
At an edge, :mod:`.surfaces` prefers the neighbours on the point's own side.
"""

import math
from typing import NamedTuple

import numpy as np
from scipy.spatial import cKDTree

from everypoint.base.artifacts.long_tracks import LongTracks
from everypoint.base.numerics.compiled import compiled, subroutine
from everypoint.base.numerics.lookups import between
from everypoint.supervision.long_tracks.surfaces import surface_weights

SOFTENING = 3.0  # px that are added to every distance, so that no neighbour decides alone
SHARPNESS = 2.0, 6.0  # a weight is exp(these times the cosine in its frame, and the mean cosine of its whole proposal)
UNKNOWN = 0.45  # cosine without features
ROUNDS = 8  # of Weiszfeld's iteration


class Consensus(NamedTuple):
    """Of N points in L frames."""

    xy: np.ndarray  # float32 [N, L, 2]; NaN where no neighbour is visible
    support: np.ndarray  # float32 [N, L], weighted share of the neighbours that are visible
    similarity: np.ndarray  # float32 [N, L], cosine of the place with the point

    @property
    def evidence(self) -> np.ndarray:
        """That the points are visible, [N, L]; about 0.6 is as likely as not."""
        return self.similarity + 0.5 * self.support


def consensus(tracks: LongTracks, queries: np.ndarray, first: np.ndarray, span: int, neighbours: int) -> Consensus:
    """Follow queries [N, 3] (t, x, y index) through ``span`` frames, each from its frame ``first`` [N] on."""
    queries = np.ascontiguousarray(queries, np.float32)
    near, weight = nearest_tracks(tracks, queries, neighbours)
    weight *= surface_weights(tracks, queries, near)
    shape = len(queries), span
    out = Consensus(np.full((*shape, 2), np.nan, np.float32), *np.zeros((2, *shape), np.float32))
    cells_per_px = np.divide(tracks.appearance.shape[1:3], tracks.size)
    _vote(
        tracks=(tracks.xy, tracks.visible, tracks.first),
        features=(tracks.appearance, cells_per_px),
        queries=queries,
        first=first,
        voters=(near, weight),
        out=tuple(out),
    )
    return out


def nearest_tracks(tracks: LongTracks, queries: np.ndarray, count: int) -> tuple[np.ndarray, np.ndarray]:
    """The nearest tracks int [N, count] on the object of each query, and their weights, which fall with the distance.

    If an object has too few tracks, the remaining weights are 0.
    """
    near, weight = np.zeros((len(queries), count), np.int64), np.zeros((len(queries), count), np.float32)
    for t in np.unique(queries[:, 0]):
        in_frame = np.flatnonzero(queries[:, 0] == t)
        for on_object, track_rows, track_xy in tracks.by_object(int(t), queries[in_frame, 1:]):
            if len(track_rows):
                query_rows = in_frame[on_object]
                distance, nearest = cKDTree(track_xy).query(queries[query_rows, 1:], count)
                near[query_rows] = track_rows[np.minimum(nearest, len(track_rows) - 1)]
                weight[query_rows] = (distance + SOFTENING) ** -2
    return near, weight


@subroutine
def _feature(maps: np.ndarray, cells: np.ndarray, t: int, x: float, y: float, out: np.ndarray) -> np.float32:
    """Write the feature at an index point of frame t, bilinear with edges extended, and return its length."""
    left, right, a = between((x + 0.5) * cells[1] - 0.5, maps.shape[2])
    top, low, b = between((y + 0.5) * cells[0] - 0.5, maps.shape[1])
    square = np.float32(1e-6)
    for k in range(len(out)):
        upper, lower = np.float32(maps[t, top, left, k]), np.float32(maps[t, low, left, k])
        upper += a * (np.float32(maps[t, top, right, k]) - upper)
        lower += a * (np.float32(maps[t, low, right, k]) - lower)
        out[k] = upper + b * (lower - upper)
        square += out[k] * out[k]
    return np.sqrt(square)


@subroutine
def _cosine(
    maps: np.ndarray, cells: np.ndarray, t: int, x: float, y: float, own: np.ndarray, scratch: np.ndarray
) -> float:
    """Of the feature at an index point with the unit vector ``own``; ``scratch`` is overwritten."""
    length, product = _feature(maps, cells, t, x, y, scratch), np.float32(0)
    for k in range(len(own)):
        product += own[k] * scratch[k]
    return product / length if len(own) else UNKNOWN


@subroutine
def _median(x: np.ndarray, y: np.ndarray, weight: np.ndarray, count: int) -> tuple[np.float32, np.float32]:
    """The weighted geometric median of the first ``count`` points, starting from the heaviest."""
    heaviest = 0
    for k in range(count):
        if weight[k] > weight[heaviest]:
            heaviest = k
    at_x, at_y = x[heaviest], y[heaviest]
    for _ in range(ROUNDS):
        total = sum_x = sum_y = np.float32(0)
        for k in range(count):
            share = weight[k] / np.sqrt((x[k] - at_x) ** 2 + (y[k] - at_y) ** 2 + np.float32(1))
            total, sum_x, sum_y = total + share, sum_x + share * x[k], sum_y + share * y[k]
        at_x, at_y = sum_x / total, sum_y / total
    return at_x, at_y


@subroutine
def _visible_columns(visible: np.ndarray, shift: int, out: np.ndarray) -> int:
    """Write the columns c below ``len(out)`` for which a track is ``visible`` at c + shift, and return their number."""
    count = 0
    for c in range(max(0, -shift), min(len(out), len(visible) - shift)):
        if visible[c + shift]:
            out[count] = c
            count += 1
    return count


@compiled
def _vote(tracks: tuple, features: tuple, queries: np.ndarray, first: np.ndarray, voters: tuple, out: tuple) -> None:
    """Write the arrays of a :class:`Consensus` into ``out``. :func:`consensus` shows what the tuples contain.

    It avoids lists and expressions on whole arrays, which take numba several seconds to compile.
    """
    xy, visible, begins = tracks
    maps, cells = features
    near, prior = voters
    found, support, similarity = out
    own, scratch = np.empty(maps.shape[3], np.float32), np.empty(maps.shape[3], np.float32)
    span, neighbours = found.shape[1], near.shape[1]
    proposals = np.empty((3, span, neighbours), np.float32)
    x, y, weight = proposals[0], proposals[1], proposals[2]
    count, shown, cosine = np.empty(span, np.int64), np.empty(span, np.int64), np.empty(span, np.float32)
    for n in range(len(queries)):
        start, count[:] = int(queries[n, 0]), 0
        length = _feature(maps, cells, start, queries[n, 1], queries[n, 2], own)
        for k in range(len(own)):
            own[k] /= length
        total = 1e-30
        for k in range(neighbours):
            if not prior[n, k]:
                continue
            m, shift = near[n, k], first[n] - begins[near[n, k]]
            columns = shown[: _visible_columns(visible[m], shift, shown)]
            at_start = xy[m, start - begins[m]]
            offset_x, offset_y = queries[n, 1] - at_start[0], queries[n, 2] - at_start[1]
            mean = 0.0
            for c in columns:
                x[c, count[c]], y[c, count[c]] = xy[m, c + shift, 0] + offset_x, xy[m, c + shift, 1] + offset_y
                cosine[c] = _cosine(maps, cells, first[n] + c, x[c, count[c]], y[c, count[c]], own, scratch)
                mean += cosine[c] / len(columns)
            for c in columns:
                weight[c, count[c]] = prior[n, k] * math.exp(SHARPNESS[0] * cosine[c] + SHARPNESS[1] * mean)
                support[n, c] += prior[n, k] * math.exp(SHARPNESS[1] * mean)
                count[c] += 1
            total += prior[n, k] * math.exp(SHARPNESS[1] * mean)
        for c in range(span):
            support[n, c] /= total
            if count[c]:
                found[n, c, 0], found[n, c, 1] = at_x, at_y = _median(x[c], y[c], weight[c], count[c])
                similarity[n, c] = _cosine(maps, cells, first[n] + c, at_x, at_y, own, scratch)
