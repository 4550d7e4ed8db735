"""The second step of ``quick``: one decision on position, visibility and confidence, in every frame."""

from __future__ import annotations

import numpy as np

from everypoint.base.track_arrays import TracksWithError, batches, concatenate_tracks
from everypoint.trackers.alignment.templates import SAME_PX
from everypoint.trackers.quick.proposal import Proposal
from everypoint.trackers.quick.rating import Rater
from everypoint.trackers.quick.sources import semantic
from everypoint.trackers.quick.video import AllFrames, KeyVideo
from everypoint.trackers.selection.decision import SWITCH_COST, RatedCandidates, decide, keeping_exact

POSITIONS_AT_ONCE = 2**14  # of one search for paths, which compares all pairs of candidates: 2 kB each


class Selection:
    """The selection in one video."""

    def __init__(self, video: KeyVideo, frames: AllFrames) -> None:
        self._frames, self._rater = frames, Rater(video, frames)
        self._semantic = semantic.SemanticSource(video, frames)

    def select(self, proposal: Proposal) -> TracksWithError:
        """Decide on the candidates. Lost points get DINOv2's match as a further one, and are decided again."""
        rated = self._rater.rate(proposal)
        tracks = self._decide(rated, proposal, SWITCH_COST)
        if found := self._semantic.propose(proposal, tracks):
            rows, matches = found
            rated = RatedCandidates.joined([rated.columns(rows), matches])
            costs = np.append(np.full(len(rated.xy) - 1, SWITCH_COST), semantic.SWITCH_COST)
            tracks.put(rows, self._decide(rated, proposal.columns(rows), np.minimum.outer(costs, costs)))
        return tracks

    def _decide(self, rated: RatedCandidates, proposal: Proposal, switch_cost: float | np.ndarray) -> TracksWithError:
        queries, size, unit = proposal.queries, self._frames.size, self._rater.unit
        parts = batches(len(queries), max(1, POSITIONS_AT_ONCE // len(proposal.is_disputed)))
        found = concatenate_tracks(
            decide(rated.columns(rows), queries[rows], size, unit, switch_cost) for rows in parts
        )
        same_px = SAME_PX * self._frames.placement.scale
        return keeping_exact(found, proposal.extension.xy[0], proposal.is_exact, same_px).through(queries)
