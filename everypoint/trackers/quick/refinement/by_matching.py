"""Hidden points found again by matches of single points.

Flows carry a point from frame to frame. Where they fail, at thin, fast or briefly covered parts, the track ends. A
match compares two frames directly, however far apart they are: outwards from its query, through the frames in which a
point is hidden, it is matched from the query's frame and from a later one that shows it. Where the match looks like the
point, that is visible. Most hidden points are covered, so a match is tried only where something near looks alike.

Support points predict a position only roughly. So a position that they have restored is matched too, starting there.
"""

from __future__ import annotations

from typing import NamedTuple

import numpy as np

from everypoint.base.track_arrays import TrackArrays
from everypoint.geometry import inside_index, length
from everypoint.trackers.alignment.appearance import Appearance
from everypoint.trackers.chaining.evidence import Evidence
from everypoint.trackers.redetection.matcher import Matcher

AROUND_PX = 32.0  # around the expected place in which something must be alike, or no match is tried
EVERY_FRAMES = 4  # matches start in the queries' frames and in every so many others, which a network encodes again
AGREE_PX = 8.0  # between two matches of a point that mean the same place
SLOWER = 0.9  # a hidden point is expected to keep this share of its motion from frame to frame


def redetect_by_matching(
    found: TrackArrays,
    queries: np.ndarray,
    matcher: Matcher,
    evidence: Evidence,
    predicted: np.ndarray | None = None,
    appearance: Appearance | None = None,
) -> TrackArrays:
    """Search the occluded positions of the tracks [T, N] of queries [N, 3] (t, x, y index) near their expected places.

    ``predicted``, bool [T, N], marks visible positions that a match replaces if it is more similar to the point.
    """
    searched = ~found.visible if predicted is None else ~found.visible | predicted
    typical = (appearance or evidence.appearance(queries)).as_tracked(found)
    search = _Search(queries, matcher, evidence, typical, searched)
    return search.outwards(search.outwards(found, 1), -1)


class _Search(NamedTuple):
    """Looks for the hidden points of the queries."""

    queries: np.ndarray  # [N, 3] (t, x, y index)
    matcher: Matcher
    evidence: Evidence
    appearance: Appearance
    searched: np.ndarray  # bool [T, N]

    def outwards(self, found: TrackArrays, direction: int) -> TrackArrays:
        """The tracks [T, N], searched from their queries on in one direction of time."""
        tracks, visible, confidence = (each.copy() for each in found)
        own = self.queries[:, 0].astype(int)
        last = own.copy()  # the last frame that shows each point, of those in which matches start
        motion = np.zeros((len(own), 2), np.float32)  # px per frame
        for t in range(len(tracks))[::direction][1:]:
            before, passed = t - direction, np.flatnonzero((t - own) * direction > 0)
            rows = passed[self.searched[t, passed]]
            if len(rows):
                expected = self._expected(tracks[before, rows], visible[before, rows], motion[rows], (before, t))
                tracks[t, rows] = np.where(visible[t, rows, None], tracks[t, rows], expected)
                rows, there = self._found(t, rows, tracks[t, rows], last, tracks)
                new, old = (self.appearance.similarity(rows, xy, t) for xy in (there, tracks[t, rows]))
                better = ~visible[t, rows] | (new > old)
                rows, there = rows[better], there[better]
                tracks[t, rows], visible[t, rows], confidence[t, rows] = there, True, 0.5
            seen = visible[t, passed]
            steady = seen & visible[before, passed]
            moved = tracks[t, passed] - tracks[before, passed]
            motion[passed] = np.where(steady[:, None], moved, SLOWER * motion[passed])
            if t % EVERY_FRAMES == 0:
                last[passed[seen]] = t
        places = np.where(visible[..., None], tracks, found.tracks)
        return TrackArrays(places, visible, confidence)

    def _expected(self, xy: np.ndarray, visible: np.ndarray, motion: np.ndarray, step: tuple[int, int]) -> np.ndarray:
        """Where points [n, 2] go between neighbouring frames: with the flow, or on as they moved if hidden."""
        flow = np.nan_to_num(self.evidence.store.sample(*step, xy))
        return (xy + np.where(visible[:, None], flow, motion)).astype(np.float32)

    def _found(
        self, t: int, rows: np.ndarray, expected: np.ndarray, last: np.ndarray, tracks: np.ndarray
    ) -> tuple[np.ndarray, np.ndarray]:
        """Those of the ``rows`` that frame t shows near where they are ``expected``, and where [n, 2].

        They are matched from the ``last`` frames [N] that show them, and from their queries. Matches from the queries
        do not drift, so they win where both agree.
        """
        near = inside_index(expected, *self.evidence.size)
        near[near] = self.appearance.best_around(rows[near], expected[near], t, AROUND_PX) > self.matcher.alike
        rows, expected = rows[near], expected[near]
        there, looks = self._match(t, rows, last[rows], tracks[last[rows], rows], expected)
        own = self.queries[rows, 0].astype(int)
        other = np.flatnonzero(last[rows] != own)
        start = np.where(looks[other, None] > self.matcher.alike, there[other], expected[other])
        direct, direct_looks = self._match(t, rows[other], own[other], self.queries[rows[other], 1:], start)
        agree = (direct_looks > self.matcher.alike) & (length(direct - there[other]) < AGREE_PX)
        better = agree | (direct_looks > looks[other])
        there[other[better]], looks[other[better]] = direct[better], direct_looks[better]
        return rows[looks > self.matcher.alike], there[looks > self.matcher.alike]

    def _match(
        self, t: int, rows: np.ndarray, i: np.ndarray, xy: np.ndarray, start: np.ndarray
    ) -> tuple[np.ndarray, np.ndarray]:
        """Matches [n, 2] in frame t of points ``xy`` in frames ``i``, and their likeness [n] to the points.

        Outside of the frame nothing is alike.
        """
        there = self.matcher.match(i, np.full(len(xy), t), xy, start)
        looks = self.appearance.similarity(rows, there, t)
        return there, np.where(inside_index(there, *self.evidence.size), looks, -1)
