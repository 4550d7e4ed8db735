"""A clip's answer part by part, for a caller that shows tracks while they are computed."""

from collections.abc import Callable

import numpy as np

from everypoint.base.artifacts.stored_tracks import Tracks
from everypoint.trackers.preview import Piece, rated_of


class WholeAnswer:
    """The interface :class:`Growing` for tracks that ``compute`` finishes all at once, as with geometry."""

    def __init__(self, compute: Callable[[], Tracks]) -> None:
        self._compute, self._is_done = compute, False

    def distance(self, look: int, within: range) -> int | None:
        """0, or None once the tracks are final."""
        return None if self._is_done else 0

    def extend(self, look: int, within: range) -> list[Piece]:
        """Compute the final tracks."""
        tracks, self._is_done = self._compute(), True
        return [Piece(np.arange(len(tracks.queries)), 0, rated_of(tracks))]
