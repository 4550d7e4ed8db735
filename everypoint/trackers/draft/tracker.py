"""How ``draft`` follows points: outward from their queries, frame by frame."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import TYPE_CHECKING, NamedTuple

import numpy as np

from everypoint.base.track_arrays import TracksWithError, batches
from everypoint.trackers.alignment import patches
from everypoint.trackers.confidence.regression import predicted, weights_of
from everypoint.trackers.draft.frames import Pyramids
from everypoint.trackers.draft.points import Align, Points

if TYPE_CHECKING:
    from everypoint.config.tracking.draft import DraftOptions
    from everypoint.trackers.track_inputs import TrackInputs

POINTS_AT_ONCE = 1024  # of open_tracker: each takes about 150 kB
FEW = 16  # points that plain numpy aligns quickly enough


class Arrived(NamedTuple):
    """Where N points are in frame ``t``, in index coordinates of the working frame."""

    t: int
    xy: np.ndarray  # float32 [N, 2]
    visible: np.ndarray  # bool [N]
    confidence: np.ndarray  # float32 [N], 0..1
    error: np.ndarray  # float32 [N], px that each is expected to be off


class Draft:
    """Points of one video, followed as fast as it plays. Several threads may call it at once.

    Args:
        images: ``images[t]`` is uint8 [H, W, 3] RGB at working size. A frame is read only when a point arrives there.
        options: of the preset.
        compiled: whether to wait for the compiled alignment even for a few points. It differs by rounding errors.
    """

    def __init__(
        self, images: Sequence[np.ndarray] | np.ndarray, options: DraftOptions, compiled: bool = False
    ) -> None:
        self._images, self._options, self._compiled = images, options, compiled
        self._frames = Pyramids(images, options.memory_mb)

    def outward(self, queries: np.ndarray, direction: int) -> Iterator[Arrived]:
        """Follow queries float32 [N, 3] (t, x, y index) of one frame to the end (1) or the start (-1) of the video.

        Yields the frames one after another, beginning beside the query's. What is found in a frame depends only on
        frames between it and the query.
        """
        for arrived, _ in self.sweep(queries, direction):
            yield arrived

    def sweep(self, queries: np.ndarray, direction: int) -> Iterator[tuple[Arrived, np.ndarray]]:
        """As :meth:`outward` for queries of several frames, which join on the way; with the rows that have joined."""
        for t, points, rows in self.states(queries, direction):
            rating = predicted(points.predictors(rows), weights_of("draft"))
            yield Arrived(t, points.xy[rows], points.hidden[rows] == 0, *rating), rows

    def states(self, queries: np.ndarray, direction: int) -> Iterator[tuple[int, Points, np.ndarray]]:
        """Yield each frame of a :meth:`sweep` with the unrated state of all points, and the rows that have joined."""
        start = queries[:, 0].astype(int) * direction
        order = np.argsort(start, kind="stable")
        ends = len(self._images) - 1 if direction == 1 else 0
        points = Points(len(queries), self._aligner(len(queries)))
        for t in range(start.min(initial=ends), ends):
            first, last = np.searchsorted(start[order], [t, t + 1])
            here, there, rows = self._frames[abs(t)], self._frames[abs(t + 1)], order[:last]
            if last > first:
                points.begin(order[first:last], here, queries[order[first:last], 1:].astype(np.float32))
            points.carry(rows, here, there, self._options.similarity)
            yield abs(t + 1), points, rows

    def _aligner(self, count: int) -> Align:
        if count <= FEW and not self._compiled:
            return patches.align
        from everypoint.trackers.alignment.patch_loops import align

        return align


def open_tracker(preset: DraftOptions, inputs: TrackInputs, device: object = "cpu") -> Callable[..., TracksWithError]:
    """See :func:`everypoint.trackers.base.open_tracker`. Points do not influence each other."""
    draft = Draft(inputs.frames, preset, compiled=True)

    def follow(queries: np.ndarray) -> TracksWithError:
        found = TracksWithError.empty(len(inputs.frames), queries)
        found.error[:] = 0
        for some in batches(len(queries), POINTS_AT_ONCE):
            for direction in (1, -1):
                for arrived, rows in draft.sweep(queries[some], direction):
                    for of, new in zip(found, arrived[1:], strict=True):
                        of[arrived.t, some.start + rows] = new
        return found

    return follow
