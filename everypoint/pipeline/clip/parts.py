"""A clip's answer part by part, for a caller that shows tracks while they are computed."""

from __future__ import annotations

from collections.abc import Callable

import numpy as np

from everypoint.base.artifacts.stored_tracks import Tracks
from everypoint.pipeline.clip.queries import Request
from everypoint.trackers.clip import ClipTracker
from everypoint.trackers.growing import Piece
from everypoint.trackers.preview import rated_of


class WindowedAnswer:
    """Tracks that become final step by step. See :class:`GrowingPoints`; positions are original pixels here."""

    def __init__(self, tracker: ClipTracker, request: Request) -> None:
        self._tracker, self._growing = tracker, tracker.grow(request.queries, request.corrections)
        self.distance = self._growing.distance

    def extend(self, look: int, within: range) -> list[Piece]:
        """Track the next step, and return what is new."""
        pieces = self._growing.extend(look, within)
        return [piece._replace(tracks=self._tracker.in_original(piece.tracks)) for piece in pieces]


class WholeAnswer:
    """The same interface for tracks that ``compute`` must finish in all frames at once, as with geometry."""

    def __init__(self, compute: Callable[[], Tracks]) -> None:
        self._compute, self._is_done = compute, False

    def distance(self, look: int, within: range) -> int | None:
        """0, or None once the tracks are final."""
        return None if self._is_done else 0

    def extend(self, look: int, within: range) -> list[Piece]:
        """Compute the final tracks."""
        tracks, self._is_done = self._compute(), True
        return [Piece(np.arange(len(tracks.queries)), 0, rated_of(tracks))]


Answer = WindowedAnswer | WholeAnswer
