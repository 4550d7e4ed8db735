"""Another package's tracker as a source of matches and long tracks. It tracks grids of points."""

import logging
from collections.abc import Iterator
from typing import Any

import numpy as np

from everypoint.base.host.progress import counted
from everypoint.supervision.sources.base import SparseVideo, TrackerSource
from everypoint.trackers.trained.plugin import plugin_tracker
from everypoint.trackers.trained.point_tracks import PointTracks, query_groups

logger = logging.getLogger(__name__)


class PluginSource(TrackerSource):
    """A position counts where the tracker calls it visible; there is no cycle check."""

    def describe(self) -> dict[str, Any]:
        return {"source": "plugin", "per_pair": self._per_pair} | self._options.depends()

    def _groups(self, video: SparseVideo, seed: int) -> Iterator[tuple[PointTracks, np.ndarray]]:
        options, frames, size = self._options, video.frames, video.frames.shape[1:3]
        tracker = plugin_tracker(options, frames, self._device)
        at_once = options.points_at_once or 1  # without a limit, each grid is a group
        groups = list(query_groups(len(frames), size, options.query_stride, options.grid, at_once, seed))
        for queries in counted(groups, options.name, "groups of queries", logger):
            found = tracker.track(queries)
            yield found, found.usable(size, options.visibility).astype(np.uint8)


SOURCE = PluginSource
