"""Make queries from annotated tracks, in the two ways of TAP-Vid."""

from __future__ import annotations

from dataclasses import dataclass

import numpy as np

from everypoint.base.track_arrays import has_position
from everypoint.errors import InputError
from everypoint.evaluate.tapvid import QueryMode


@dataclass(frozen=True)
class SampledQueries:
    """M queries, each with its annotated track.

    Attributes:
        query_points: float64 [M, 3], (t, y, x) as in TAP-Vid, in the units of the annotations.
        gt_tracks: [M, T, 2], (x, y).
        gt_occluded: bool [M, T].
        ids: str [M], ``first-<track>`` or ``strided-<track>-<t>``, unique within a video.
    """

    query_points: np.ndarray
    gt_tracks: np.ndarray
    gt_occluded: np.ndarray
    ids: np.ndarray

    @property
    def frames(self) -> np.ndarray:
        """Query frames, int64 [M]."""
        return self.query_points[:, 0].astype(np.int64)


def sample_queries(points: np.ndarray, occluded: np.ndarray, mode: QueryMode, stride: int = 5) -> SampledQueries:
    """Make queries from annotated tracks, in TAP-Vid's order.

    ``first`` makes one query per track, at its first visible frame, and none for tracks that are never visible.
    ``strided`` makes a query for every track visible at frames 0, stride, 2 * stride, ..., ordered by frame, then
    track.

    Args:
        points: [N, T, 2], (x, y) in any unit. Queries have the same unit.
        occluded: bool [N, T].
        mode: ``first`` or ``strided``.
        stride: frames between queries in mode ``strided``.

    Raises :class:`InputError` if a stride is needed and below 1.

    >>> points = np.array([[[3.0, 4.0], [3.5, 4.0]]])  # one track over two frames
    >>> sample_queries(points, np.array([[True, False]]), "first").query_points.tolist()  # visible from frame 1 on
    [[1.0, 4.0, 3.5]]
    """
    visible = has_position(points, occluded)
    if mode == "first":
        track = np.flatnonzero(visible.any(axis=1))
        time = np.argmax(visible[track], axis=1) if len(track) else track
        ids = [f"first-{n}" for n in track]
    else:
        if stride < 1:
            raise InputError(f"the query stride must be 1 or more, not {stride}")
        step, track = np.nonzero(visible[:, ::stride].T)
        time = step * stride
        ids = [f"strided-{n}-{t}" for n, t in zip(track, time, strict=True)]
    xy = points[track, time]  # [M, 2]
    return SampledQueries(
        query_points=np.column_stack([time, xy[:, 1], xy[:, 0]]).astype(np.float64),
        gt_tracks=points[track],
        gt_occluded=occluded[track],
        ids=np.array(ids, dtype=np.str_),
    )
