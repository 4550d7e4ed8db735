"""Tracks of points as trained trackers give them, and the grids of points from which they give matches."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

import numpy as np

from everypoint.base.track_arrays import TrackArrays
from everypoint.geometry import inside_index, raster_to_index

BORDER = 1.0  # px from the border within which there are no matches
INSET = 2.0  # px from the border within which there are no queries, as these would soon come too close to it


class PointTracks(NamedTuple):
    """Tracks of N queries over T frames. In its own frame, a query has visibility and confidence 1.

    Where there is no result, because a direction was not requested or a value is not finite, the position is that of
    the query, and visibility and confidence are 0.
    """

    xy: np.ndarray  # float32 [T, N, 2], index coordinates
    visibility: np.ndarray  # float32 [T, N], 0..1
    confidence: np.ndarray  # float32 [T, N], 0..1

    @property
    def score(self) -> np.ndarray:
        """Visibility times confidence, float32 [T, N], by which the authors of these trackers judge what is visible."""
        return self.visibility * self.confidence

    def usable(self, size: tuple[int, int], visibility: float) -> np.ndarray:
        """Where points may give matches, bool [T, N]: they are visible and not at the border of a frame (H, W)."""
        height, width = size
        inner = inside_index(self.xy - BORDER, height - 2 * BORDER, width - 2 * BORDER)
        return (self.score >= visibility) & inner


def untracked(frames: int, queries: np.ndarray) -> PointTracks:
    """Tracks of queries [N, 3] (t, x, y index) with only the queries filled in."""
    xy = np.repeat(queries[None, :, 1:].astype(np.float32), frames, axis=0)
    scores = np.zeros((2, frames, len(queries)), np.float32)
    scores[:, queries[:, 0].astype(int), np.arange(len(queries))] = 1
    return PointTracks(xy, *scores)


def query_groups(
    frames: int, size: tuple[int, int], stride: int, count: int, at_once: int, seed: int
) -> Iterator[np.ndarray]:
    """Yield the queries [N, 3] (t, x, y) of all query frames, in groups of at most ``at_once`` points or one frame."""
    group: list[np.ndarray] = []
    for t in range(0, frames, stride):
        points = query_points(size, count, seed, t)
        if group and sum(map(len, group)) + len(points) > at_once:
            yield np.concatenate(group)
            group = []
        group.append(np.column_stack([np.full(len(points), t), points]).astype(np.float32))
    if group:
        yield np.concatenate(group)


def query_points(size: tuple[int, int], count: int, seed: int, frame: int) -> np.ndarray:
    """One random point per cell of a regular grid over a frame of ``size`` (H, W), index (x, y), float32 [N, 2].

    The longer side has ``count`` cells, and the cells are almost square. The points depend on the seed and the frame,
    so that each frame has different ones. None lies within ``INSET`` px of the border.
    """
    height, width = size
    cell = max(size) / count
    columns, rows = max(1, round(width / cell)), max(1, round(height / cell))
    random = np.random.Generator(np.random.PCG64([seed, 2, frame]))
    y, x = np.meshgrid(np.arange(rows), np.arange(columns), indexing="ij")
    corner = np.stack([x, y], axis=-1).reshape(-1, 2)
    points = (corner + random.random((rows * columns, 2))) * [width / columns, height / rows]
    last = np.maximum(np.array([width, height]) - 1 - INSET, 0)
    return np.clip(raster_to_index(points), np.minimum(INSET, last), last).astype(np.float32)


def judged(found: PointTracks, queries: np.ndarray, size: tuple[int, int], least: float) -> TrackArrays:
    """Tracks of a trained tracker in frames of ``size`` (H, W).

    Confidence is visibility times confidence. A point is visible where that is at least ``least`` and the point lies in
    the frame, and always in the frame of its query.
    """
    visible = (found.score >= least) & inside_index(found.xy, *size)
    visible[queries[:, 0].astype(int), np.arange(len(queries))] = True
    return TrackArrays(found.xy, visible, found.score)
