"""AllTracker as a source of matches: it tracks grids of points, and each track gives matches between its frames.

In every ``query_stride``-th frame a grid of points starts, which AllTracker follows to both ends of the video. A track
gives a match for each pair of frames in which it is visible, with the lower score of its two ends. Frames in which it
is within a pixel of the border do not count. At most ``sparse.per_pair`` matches per pair are kept, chosen at random.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import numpy as np

from everypoint.base.artifacts.folder import sha256_of
from everypoint.data.assets.fetch import locate
from everypoint.supervision.sources.base import SparseVideo, TrackerSource
from everypoint.trackers.trained.alltracker.video import AllTrackerVideo
from everypoint.trackers.trained.point_tracks import PointTracks, query_groups


class AllTrackerSource(TrackerSource):
    """Matches from AllTracker's tracks, without flags: the way back is not checked."""

    def describe(self) -> dict[str, Any]:
        own = self._options.depends() | {"weights": sha256_of(locate(self._options.weights))}
        return {"source": "alltracker", "per_pair": self._per_pair} | own

    def _groups(self, video: SparseVideo, seed: int) -> Iterator[tuple[PointTracks, np.ndarray]]:
        """The tracks of each frame's grid, and where they count."""
        frames = video.frames
        options, size, tracker = self._options, frames.shape[1:3], AllTrackerVideo(frames, self._options, self._device)
        for queries in query_groups(len(frames), size, options.query_stride, options.grid, 1, seed):
            found = tracker.track(queries)
            yield found, found.usable(size, options.visibility).astype(np.uint8)


SOURCE = AllTrackerSource
