"""CoTracker as a source of matches: it tracks grids of points, and each track gives matches between its frames.

In every ``query_stride``-th frame, CoTracker starts a grid of points and tracks them to both ends of the video. A track
gives a match for each pair of frames in which it is visible. Frames in which it is within a pixel of the border do not
count, because points that have left the frame collect there. At most ``sparse.per_pair`` matches per pair are kept,
chosen at random.

The optional cycle check doubles the time. The parts of a track before and after its query are checked separately. Each
part is tracked back from its last visible frame, and frames where both tracks agree to ``cycle_threshold`` px are
confirmed. If the way back also reaches the query, these frames match with the query and with confirmed frames of the
other part. Otherwise they match only with each other. Unconfirmed frames produce no match.
"""

from __future__ import annotations

import functools
import logging
from collections.abc import Iterator
from typing import Any

import numpy as np

from everypoint.base.artifacts.matches import CYCLE
from everypoint.base.host.progress import counted
from everypoint.correspondences.filter.checked import UncheckedTracks
from everypoint.supervision.sources.base import SparseVideo, TrackerSource
from everypoint.trackers.trained.cotracker.runner import CotrackerRunner
from everypoint.trackers.trained.point_tracks import PointTracks, query_groups

logger = logging.getLogger(__name__)

TRUSTED, AFTER, BEFORE = 1, 2, 3  # sets of frames of a track; frames in the same set match with each other


class CotrackerSource(TrackerSource):
    """Matches from CoTracker's tracks."""

    FLAGS = CYCLE

    @functools.cached_property
    def _runner(self) -> CotrackerRunner:
        return CotrackerRunner(self._options, self._device)

    def describe(self) -> dict[str, Any]:
        own = self._options.model_dump(exclude={"weights"})
        return {"source": "cotracker", "per_pair": self._per_pair} | own | self._runner.describe()

    def tracks(self, video: SparseVideo, seed: int) -> Iterator[UncheckedTracks]:
        for queries, tracks, error, at_query in self._round_trips(video.frames, seed):
            usable = tracks.usable(video.frames.shape[1:3], self._options.visibility)
            start = queries[:, 0].astype(int)
            usable[start, np.arange(len(start))] = True
            yield UncheckedTracks(tracks.xy, usable, np.maximum(error, at_query), start)

    def _groups(self, video: SparseVideo, seed: int) -> Iterator[tuple[PointTracks, np.ndarray]]:
        """The tracks of each group of queries, with the result of the cycle check that is explained at the top."""
        frames, threshold = video.frames, self._options.cycle_threshold
        for queries, tracks, error, at_query in self._round_trips(frames, seed):
            alone = np.where(np.arange(len(frames))[:, None] > queries[:, 0], AFTER, BEFORE)
            yield tracks, ((error <= threshold) * np.where(at_query <= threshold, TRUSTED, alone)).astype(np.uint8)

    def _round_trips(
        self, frames: np.ndarray, seed: int
    ) -> Iterator[tuple[np.ndarray, PointTracks, np.ndarray, np.ndarray]]:
        """Each group of queries with its tracks and their :meth:`_cycle_errors`."""
        options, count, size = self._options, len(frames), (frames.shape[1], frames.shape[2])
        groups = list(query_groups(count, size, options.query_stride, options.grid, options.points_at_once, seed))
        for queries in counted(groups, "cotracker", "groups of queries", logger):
            tracks = self._runner.track(frames, queries)
            yield queries, tracks, *self._cycle_errors(frames, queries, tracks)

    def _cycle_errors(self, frames: np.ndarray, queries: np.ndarray, tracks: PointTracks) -> np.ndarray:
        """How far the way back is from the tracks of queries [N, 3] (t, x, y index), in pixels [2, T, N].

        The first array has that distance in each frame, and the second the distance at which the same way back misses
        the query. Both are infinite where a track is not usable, and 0 at its query.
        """
        usable = tracks.usable(frames.shape[1:3], self._options.visibility)
        times, query_frames = np.arange(len(frames))[:, None], queries[:, 0].astype(int)
        errors = np.full((2, *usable.shape), np.inf, np.float32)
        for ahead in (True, False):
            half = usable & (times > query_frames if ahead else times < query_frames)
            some = np.flatnonzero(half.any(axis=0))
            half = half[:, some]
            end = len(frames) - 1 - half[::-1].argmax(axis=0) if ahead else half.argmax(axis=0)
            starts = np.column_stack([end, tracks.xy[end, some]])
            back = self._runner.track(frames, starts, forward=not ahead, backward=ahead)
            error = np.linalg.norm(back.xy - tracks.xy[:, some], axis=-1)  # [T, n]
            error[~(back.confidence > 0)] = np.inf  # the tracker gave no valid position
            t, n = np.nonzero(half)
            errors[:, t, some[n]] = error[t, n], error[query_frames[some[n]], n]
        errors[:, query_frames, np.arange(len(query_frames))] = 0
        return errors


SOURCE = CotrackerSource
