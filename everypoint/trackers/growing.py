"""Tracks that become final step by step, from where a person looks outwards.

Both sweeps of a point advance on demand, so the result does not depend on the order of the steps.
"""

from collections.abc import Callable, MutableMapping, Sequence
from typing import Protocol

import numpy as np

from everypoint.base.artifacts.points import NO_CORRECTIONS, Corrections
from everypoint.base.track_arrays import TracksWithError, cut
from everypoint.trackers.corrections import corrections_of, occlude
from everypoint.trackers.preview import Piece
from everypoint.trackers.quick.tracker import QuickTracker
from everypoint.trackers.shots import occluded_in


class Growing(Protocol):
    """Tracks that are computed step by step, in pixels of the original frames."""

    def distance(self, look: int, within: range) -> int | None:
        """How many frames the next step is away from the frame ``look``; None if the frames ``within`` are final."""

    def extend(self, look: int, within: range) -> list[Piece]:
        """Take that step, and return what is new."""


class NearestFirst:
    """Several growing tracks as one. They have these ``labels``, and are occluded in the ``interruptions``."""

    def __init__(
        self,
        parts: Sequence[Growing],
        labels: Corrections = NO_CORRECTIONS,
        interruptions: Sequence[Sequence[int]] = (),
    ) -> None:
        self._parts, self._labels, self._interruptions = parts, labels, interruptions

    def distance(self, look: int, within: range) -> int | None:
        """See :class:`Growing`."""
        return min(self._distances(look, within).values(), default=None)

    def extend(self, look: int, within: range) -> list[Piece]:
        """See :class:`Growing`."""
        distances = self._distances(look, within)
        pieces = min(distances, key=distances.__getitem__).extend(look, within)
        return list(map(self._occluded, pieces)) if self._interruptions else pieces

    def _occluded(self, piece: Piece) -> Piece:
        columns, first, tracks, rank = piece
        labels = corrections_of(self._labels, columns)
        return Piece(columns, first, occluded_in(tracks, labels, self._interruptions, first), rank)

    def _distances(self, look: int, within: range) -> dict[Growing, int]:
        return {part: away for part in self._parts if (away := part.distance(look, within)) is not None}


class Group:
    """The sweeps of index queries [N, 3] that begin in the same step."""

    def __init__(self, tracker: QuickTracker, queries: np.ndarray) -> None:
        self.queries, self._tracker = queries, tracker
        self._sweeps = tracker.start(queries) if len(tracker.steps) > 1 else None
        self.tracks = self._sweeps.tracks if self._sweeps else TracksWithError.empty(tracker.length, queries)
        self._next = {1: int(queries[:, 0].min()), -1: int(queries[:, 0].max()) - 1}  # frame of each sweep

    @property
    def final(self) -> range:
        """The frames that both sweeps have passed."""
        return range(self._next[-1] + 1, self._next[1])

    def distances(self, look: int, within: range) -> dict[int, int]:
        """How far from the frame ``look`` each direction's next step is, unless it has passed the frames ``within``."""
        steps = {way: self._next_frames(way) for way in (-1, 1) if way * (within[::way][-1] - self._next[way]) >= 0}
        return {way: max(min(frames) - look, look - max(frames), 0) for way, frames in steps.items()}

    def _next_frames(self, direction: int) -> range:
        """The frames that the next step of one sweep decides, in its direction."""
        steps, first = self._tracker.steps, self._next[direction]
        return range(first, steps.last_decided(steps.at(first, direction), direction) + direction, direction)

    def extend(self, direction: int) -> None:
        """Take that step. A short video is tracked in both directions at once."""
        if self._sweeps:
            self._sweeps.reach(frames := self._next_frames(direction), np.arange(len(self.queries)))
            self._next[direction] = frames.stop
        else:
            self.tracks, self._next = self._tracker(self.queries), {1: self._tracker.length, -1: -1}


def groups_of(tracker: QuickTracker, queries: np.ndarray, known: MutableMapping[bytes, Group]) -> list[Group]:
    """The group of each query. Queries that are not ``known`` get new groups, which are added there."""
    new = queries[[query.tobytes() not in known for query in queries]]
    home = tracker.steps.at(new[:, 0], 1)
    groups = [Group(tracker, new[home == number]) for number in np.unique(home)]
    known.update({query.tobytes(): group for group in groups for query in group.queries})
    return [known[query.tobytes()] for query in queries]


class GrowingPoints:
    """The growing tracks of some points of one group, which have no visible corrections.

    Args:
        group: tracks them. It may be ahead, if they were tracked before with other labels "occluded".
        columns: their numbers among the queries.
        queries: [N, 3] (t, x, y index) of all points.
        corrections: of all points.
        convert: turns tracks into pixels of the original frames.
    """

    def __init__(
        self,
        group: Group,
        columns: np.ndarray,
        queries: np.ndarray,
        corrections: Corrections,
        convert: Callable[[TracksWithError], TracksWithError],
    ) -> None:
        self._group, self._columns, self._convert = group, columns, convert
        self._queries, self._marks = queries[columns], corrections_of(corrections, columns)
        in_group = {query.tobytes(): k for k, query in enumerate(group.queries)}
        self._in_group = np.array([in_group[query.tobytes()] for query in self._queries])
        self._returned = range(0)

    def distance(self, look: int, within: range) -> int | None:
        """See :class:`Growing`."""
        if self._returned != self._group.final:
            return 0
        return min(self._group.distances(look, within).values(), default=None)

    def extend(self, look: int, within: range) -> list[Piece]:
        """See :class:`Growing`."""
        if self._returned == self._group.final:
            distances = self._group.distances(look, within)
            self._group.extend(min(distances, key=distances.__getitem__))
        before, after, found, own = self._returned, self._group.final, self._group.tracks, self._in_group
        if len(self._marks.column):
            found, own = found.columns(own), np.arange(len(own))
            occlude(found, self._queries, self._marks)
        new = [range(after.start, before.start), range(before.stop, after.stop)] if before else [after]
        self._returned = after
        return [Piece(self._columns, of.start, self._convert(cut(found, of, own))) for of in new if of]
