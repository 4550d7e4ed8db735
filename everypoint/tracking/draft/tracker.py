"""How ``draft`` follows points: outward from their queries, frame by frame."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, NamedTuple

import numpy as np

from everypoint.tracking.draft.frames import GreyFrames
from everypoint.tracking.draft.points import Points, begin, carry

if TYPE_CHECKING:
    from everypoint.config.draft import DraftOptions
    from everypoint.tracking.base import Follow, TrackArrays, TrackInputs

POINTS_AT_ONCE = 2048  # of open_tracker: each takes about 40 kB


class Arrived(NamedTuple):
    """Where N points are in frame ``t``, in index coordinates of the working frame."""

    t: int
    xy: np.ndarray  # float32 [N, 2]
    visible: np.ndarray  # bool [N]
    confidence: np.ndarray  # float32 [N], 0..1


class Draft:
    """Points of one video, followed as fast as it plays. Several threads may call it at once.

    Args:
        images: ``images[t]`` is uint8 [H, W, 3] RGB at working size. A frame is read only when a point arrives there.
        options: of the preset.
    """

    def __init__(self, images: Sequence[np.ndarray] | np.ndarray, options: DraftOptions) -> None:
        self._images, self._options = images, options
        self._frames = GreyFrames(images, options.memory_mb)

    def outward(self, queries: np.ndarray, direction: int) -> Iterator[Arrived]:
        """Follow queries float32 [N, 3] (t, x, y index) of one frame to the end (1) or the start (-1) of the video.

        Yields the frames one after another, beginning beside the query's. What is found in a frame depends only on
        frames between it and the query.
        """
        for arrived, _ in self.sweep(queries, direction):
            yield arrived

    def sweep(self, queries: np.ndarray, direction: int) -> Iterator[tuple[Arrived, np.ndarray]]:
        """As :meth:`outward` for queries of several frames, which join on the way; with the rows that have joined."""
        start = queries[:, 0].astype(int) * direction
        order = np.argsort(start, kind="stable")
        ends = len(self._images) - 1 if direction == 1 else 0
        points: Points | None = None
        for t in range(start.min(initial=ends), ends):
            new = order[slice(*np.searchsorted(start[order], [t, t + 1]))]
            here, there = self._frames[abs(t)], self._frames[abs(t + 1)]
            if points is None or len(new):
                joining = begin(self._images[abs(t)], here, queries[new, 1:].astype(np.float32))
                points = joining if points is None else points.with_others(joining)
            points = carry(points, here, there, self._options.similarity)
            yield Arrived(abs(t + 1), points.xy, points.visible, points.sure), order[: len(points.xy)]


def open_tracker(preset: DraftOptions, inputs: TrackInputs, device: object = "cpu") -> Follow:
    """See :func:`everypoint.tracking.base.open_tracker`. Points do not influence each other."""
    from everypoint.tracking.base import empty_tracks  # its option classes take longer to load than a page may wait

    draft = Draft(inputs.frames, preset)

    def follow(queries: np.ndarray) -> TrackArrays:
        found = empty_tracks(len(inputs.frames), queries)
        for first in range(0, len(queries), POINTS_AT_ONCE):
            some = queries[first : first + POINTS_AT_ONCE]
            for direction in (1, -1):
                for arrived, rows in draft.sweep(some, direction):
                    for of, new in zip(found, arrived[1:], strict=True):
                        of[arrived.t, first + rows] = new
        return found

    return follow
