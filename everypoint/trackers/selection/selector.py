"""The selection of the motion models and the geometry: rates candidates with the networks, and decides on tracks."""

from __future__ import annotations

from collections.abc import Sequence

import numpy as np

from everypoint.base.track_arrays import TracksWithError, batches, concatenate_tracks
from everypoint.trackers import bundled
from everypoint.trackers.alignment.appearance import FeatureVolume
from everypoint.trackers.alignment.templates import SAME_PX
from everypoint.trackers.chaining.cycle import Flows
from everypoint.trackers.selection import network
from everypoint.trackers.selection.candidates import Candidate, at_rest, with_camera
from everypoint.trackers.selection.cues import VOTE, Cues
from everypoint.trackers.selection.decision import RatedCandidates, decide, keeping_exact
from everypoint.trackers.selection.outline import by_outline

POSITIONS_AT_ONCE = 2**13  # whose cues are in memory, 5 kB each


class Selector:
    """The selection in one video.

    Args:
        images: uint8 [T, H, W, 3].
        camera: as in :func:`with_camera`. None: rest against the camera is no candidate.
        features, flows: give further cues, if there are any. With flows, the outline's track is a candidate.
        head_start: is added to the score, from 0 to 1, of the tracker's own track.
    """

    def __init__(
        self,
        images: np.ndarray,
        camera: np.ndarray | None,
        features: FeatureVolume | None,
        flows: Flows | None = None,
        head_start: float = 0.0,
    ) -> None:
        self.cues, self._camera, self._head_start = Cues(images, features, flows), camera, head_start
        self._images, self._flows, self.weights = images, flows, [bundled.in_use(network.WEIGHTS)]

    def select(self, proposed: Sequence[Candidate], queries: np.ndarray, exact: np.ndarray) -> TracksWithError:
        """The tracks of queries [N, 3] (t, x, y index), given some candidates. The first is the tracker's own track.

        Where a template has measured that one, it is ``exact`` [T, N]; see :func:`keeping_exact`.
        """
        if len(exact) == 1:  # a single frame has only the queries
            return TracksWithError.empty(1, queries).through(queries)
        parts = batches(len(queries), max(1, POSITIONS_AT_ONCE // len(exact)))
        found = concatenate_tracks(
            self._select([of.part(np.s_[:, rows]) for of in proposed], queries[rows]) for rows in parts
        )
        return keeping_exact(found, proposed[0].xy, exact, SAME_PX)

    def completed(self, proposed: Sequence[Candidate], queries: np.ndarray) -> list[Candidate]:
        """The proposed candidates, and those that need no tracker."""
        against_camera = [] if self._camera is None else [with_camera(queries, self._camera)]
        outline = [] if self._flows is None else [by_outline(self._images, self._flows, queries)]
        return [*proposed, at_rest(queries, len(proposed[0].xy)), *against_camera, *outline]

    def score_first(self, proposed: Sequence[Candidate], queries: np.ndarray) -> np.ndarray:
        """The expected share [T, N] of TAP-Vid's thresholds that the first candidate meets; 0 if surely occluded."""
        return self._rated(proposed, queries, head_start=0).merit[0]

    def _select(self, proposed: Sequence[Candidate], queries: np.ndarray) -> TracksWithError:
        return decide(self._rated(proposed, queries, self._head_start), queries, self.cues.size, self.cues.unit)

    def _rated(self, proposed: Sequence[Candidate], queries: np.ndarray, head_start: float) -> RatedCandidates:
        candidates, unit = self.completed(proposed, queries), self.cues.unit
        cues, xy = self.cues.of(candidates, queries), np.array([of.xy for of in candidates], np.float32)
        ratings = network.rate(self.weights, cues, xy / unit, queries[:, 0])
        return RatedCandidates.of(ratings, xy, unit, cues[VOTE], head_start)
