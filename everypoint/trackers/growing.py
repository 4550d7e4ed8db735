"""Tracks that become final step by step, from where a person looks outwards.

Both sweeps of a point advance on demand, so the result does not depend on the order of the steps.
"""

from __future__ import annotations

from typing import NamedTuple

import numpy as np

from everypoint.base.artifacts.points import Corrections
from everypoint.base.track_arrays import TracksWithError, cut
from everypoint.trackers.corrections import Places, joined
from everypoint.trackers.quick.tracker import QuickTracker


class Piece(NamedTuple):
    """The final tracks of some points in successive frames."""

    columns: np.ndarray  # int [n], which points
    first: int  # frame
    tracks: TracksWithError  # [F, n], in index coordinates of the working frame


class Group:
    """Some ``rows`` of all places, which begin in the same step. They are tracked through the frames ``span``."""

    def __init__(self, tracker: QuickTracker, rows: np.ndarray, places: np.ndarray, span: range) -> None:
        self.rows, self.span, self._tracker, self._places = rows, span, tracker, places
        self._sweeps = tracker.start(places) if len(tracker.steps) > 1 else None
        self.tracks = self._sweeps.tracks if self._sweeps else TracksWithError.empty(tracker.length, places)
        self._next = {1: int(places[:, 0].min()), -1: int(places[:, 0].max()) - 1}  # frame of each sweep

    @property
    def final(self) -> range:
        """The frames that both sweeps have passed."""
        return range(self._next[-1] + 1, self._next[1])

    def wanted(self, within: range) -> range:
        """Those of the frames ``within`` through which it is tracked."""
        return range(max(within.start, self.span.start), min(within.stop, self.span.stop))

    def steps_left(self, within: range, direction: int) -> range:
        """The numbers of the steps that one sweep needs to reach the frames ``within``."""
        frames, first = self.wanted(within)[::direction], self._next[direction]
        if not frames or direction * (frames[-1] - first) < 0:
            return range(0)
        return self._tracker.steps.between(first, frames[-1], direction)

    def next_frames(self, direction: int) -> range:
        """The frames that the next step of one sweep decides, in its direction."""
        steps, first = self._tracker.steps, self._next[direction]
        return range(first, steps.last_decided(steps.at(first, direction), direction) + direction, direction)

    def extend(self, direction: int) -> None:
        """Take that step. A short video is tracked in both directions at once."""
        if self._sweeps:
            self._sweeps.reach(frames := self.next_frames(direction), np.arange(len(self.rows)))
            self._next[direction] = frames.stop
        else:
            self.tracks, self._next = self._tracker(self._places), {1: self._tracker.length, -1: -1}


class GrowingPoints:
    """The tracks of some points with their corrections while they grow; the result is that of ``Clip.track``.

    Args:
        tracker: of the video.
        images: uint8 [T, H, W, 3].
        queries: [N, 3] (t, x, y index).
        corrections: of these points, in the same coordinates.
    """

    def __init__(
        self, tracker: QuickTracker, images: np.ndarray, queries: np.ndarray, corrections: Corrections
    ) -> None:
        self._images, self._queries = images, queries
        self._given = given = Places(queries, corrections, len(images))
        needed = np.flatnonzero(np.diff(given.spans))
        home, self._groups = tracker.steps.at(given.places[needed, 0], 1), list[Group]()
        for rows in (needed[home == number] for number in np.unique(home)):
            span = range(given.spans[rows, 0].min(), given.spans[rows, 1].max())
            self._groups.append(Group(tracker, rows, given.places[rows], span))
        self._joined = range(0)  # frames in which corrected points are final

    def distance(self, look: int, within: range) -> int | None:
        """How many frames the next step is away from the frame ``look``; None: all is done."""
        if steps := self._steps(look, within):
            return min(steps)[0]
        return 0 if self._given.corrected and self._joined != self._common(within) else None

    def windows_left(self, within: range) -> int:
        """An estimate of how many steps must still be prepared, for the progress bar.

        Groups that all span the whole video share their steps. Otherwise each group counts for itself.
        """
        left = [len({*group.steps_left(within, 1), *group.steps_left(within, -1)}) for group in self._groups]
        return sum(left) if any(len(of.span) < len(self._images) for of in self._groups) else max(left, default=0)

    def extend(self, look: int, within: range) -> list[Piece]:
        """Take the nearest step to the frame ``look`` that leads to the frames ``within``; return what is new."""
        if not (steps := self._steps(look, within)):
            return [self._corrected(within)]
        _, nearest, direction = min(steps)
        group = self._groups[nearest]
        before, rows = group.final, group.rows
        group.extend(direction)
        after, own = group.final, (rows < len(self._queries)) & ~np.isin(rows, list(self._given.corrected))
        new = [range(after.start, before.start), range(before.stop, after.stop)] if before else [after]
        return [Piece(rows[own], of.start, cut(group.tracks, of, own)) for of in new if of and own.any()]

    def _steps(self, look: int, within: range) -> list[tuple[int, int, int]]:
        """What can be tracked next: its distance from the frame ``look``, the group's number and the direction."""
        return [
            (max(min(frames := group.next_frames(direction)) - look, look - max(frames), 0), number, direction)
            for number, group in enumerate(self._groups)
            for direction in (1, -1)
            if group.steps_left(within, direction)
        ]

    def _common(self, within: range) -> range:
        """The frames around ``within`` in which all tracks are final."""
        start, stop = 0, len(self._images)
        for group in self._groups:
            beside = range(group.span.stop, stop) if group.span.stop <= within.start else range(group.span.start)
            final = group.final if group.wanted(within) else beside
            start = max(start, final.start if final.start > group.span.start else 0)
            stop = min(stop, final.stop if final.stop < group.span.stop else stop)
        return range(start, stop)

    def _corrected(self, within: range) -> Piece:
        """The corrected points, joined from the tracks of all their places."""
        paths = {
            row: cut(group.tracks, range(*self._given.spans[row]), [k])
            for group in self._groups
            for k, row in enumerate(group.rows.tolist())
        }
        found = joined(TracksWithError.empty(len(self._images), self._queries), self._given, paths, self._images)
        self._joined, columns = self._common(within), np.array(list(self._given.corrected))
        return Piece(columns, self._joined.start, cut(found, self._joined, columns))
