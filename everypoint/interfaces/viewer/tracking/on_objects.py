"""Keeps occluded points with their objects while their tracks become final.

``Objects.hold`` moves a whole occlusion between two visible frames. So the frames of a range have their last positions
only once the occlusions that cross its ends are final too.
"""

import bisect
from collections.abc import Sequence
from typing import TYPE_CHECKING

import numpy as np

from everypoint.base.artifacts.stored_tracks import Tracks
from everypoint.base.artifacts.video import VideoMeta
from everypoint.base.track_arrays import TracksWithError, cut
from everypoint.interfaces.viewer.document.items import Marked
from everypoint.interfaces.viewer.tracking.board import Board, Piece, key_of, runs
from everypoint.trackers.preview import fields_of

if TYPE_CHECKING:
    from everypoint.applications.segmentation.objects import Objects


def tracks_of(marked: Sequence[Marked], rows: TracksWithError, meta: VideoMeta) -> Tracks:
    """The arrays [T, N] of these points with their queries and names."""
    return Tracks(
        **fields_of(rows),
        queries=np.array([point.places[0][:3] for point in marked], np.float32).reshape(-1, 3),
        query_ids=np.array([point.id for point in marked], np.str_),
        frame_size=meta.original_size,
        fps=meta.fps / meta.stride,
    )


class PointsOnObjects:
    """Those of the ``marked`` points whose queries lie on an object. ``columns`` are their indices."""

    def __init__(self, objects: Objects | None, marked: Sequence[Marked], meta: VideoMeta) -> None:
        self._objects, self._meta = objects, meta
        self.columns: list[int] = []
        if objects is not None and marked:
            queries_alone = tracks_of(marked, TracksWithError.empty(1, np.zeros((len(marked), 3))), meta)
            self.columns = np.flatnonzero(np.asarray(objects.label(queries_alone).objects) != "").tolist()
        self._points = [marked[n] for n in self.columns]

    def frames_needed(self, board: Board, within: range, cuts: Sequence[int]) -> range:
        """A range, widened on both sides to the first frame in which each point is visible or not yet final."""
        start, stop, bounds = within.start, within.stop, [0, *cuts, board.frames]
        for point in self._points:
            with board.changed:
                track = board.found(key_of(point.places))
                ends = np.flatnonzero(track.rows.visible[:, 0] | ~track.final)
            # A point cannot be visible before the shot of its first label, or after that of its last.
            shots = [bisect.bisect(cuts, place.t) for place in point.places if place.visible]
            ends = ends[(ends >= bounds[min(shots)]) & (ends < bounds[max(shots) + 1])]
            before, after = ends[ends <= within[0]], ends[ends >= within[-1]]
            start = min(start, int(before[-1])) if len(before) else start
            stop = max(stop, int(after[0]) + 1) if len(after) else stop
        return range(start, stop)

    def final_pieces(self, board: Board) -> dict[int, list[Piece]]:
        """All final frames of each point, by its index, with its occluded positions moved to its object."""
        if self._objects is None or not self._points:
            return {}
        keys = [key_of(point.places) for point in self._points]
        with board.changed:
            rows, final = board.rows(keys), np.column_stack([board.found(key).final for key in keys])
        without_drafts = tracks_of(self._points, rows._replace(visible=rows.visible & final), self._meta)
        rows = rows._replace(tracks=self._objects.hold(without_drafts).xy)
        return {
            n: [Piece(first, cut(rows, range(first, last), [k]), True) for first, last in runs(final[:, k])]
            for k, n in enumerate(self.columns)
        }
