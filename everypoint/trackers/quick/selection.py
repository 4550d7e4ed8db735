"""The second step of ``quick``: one decision on position, visibility and confidence, in every frame.

The motion models, their long tracks and the geometry call it too, with candidates of their own.
"""

import numpy as np

from everypoint.base.host.threads import in_threads
from everypoint.base.track_arrays import TracksWithError, batches, concatenate_tracks
from everypoint.trackers.alignment.templates import SAME_PX
from everypoint.trackers.quick.proposal import Proposal
from everypoint.trackers.quick.rating import Rater
from everypoint.trackers.quick.sources import semantic
from everypoint.trackers.quick.video import AllFrames
from everypoint.trackers.selection.cues import Cues
from everypoint.trackers.selection.decision import SWITCH_COST, RatedCandidates, decide, keeping_exact
from everypoint.trackers.track_inputs import TrackInputs

POSITIONS_AT_ONCE = 2**14  # of one search for paths, which compares all pairs of candidates: 2 kB each


class Selection:
    """The selection in one video.

    Args:
        frames: all of them.
        cues: of the key frames.
        keys: the key frames, if DINOv2 is to search them.
    """

    def __init__(self, frames: AllFrames, cues: Cues, keys: TrackInputs | None = None) -> None:
        self._frames, self.rater = frames, Rater(frames, cues)
        self._semantic = semantic.SemanticSource(frames, keys)

    def select(self, proposal: Proposal) -> TracksWithError:
        """Decide on the candidates. Lost points get DINOv2's match as a further one, and are decided again."""
        rated = self.rate(proposal)
        tracks = self.decide(rated, proposal)
        if found := self._semantic.propose(proposal, tracks):
            rows, matches = found
            rated = RatedCandidates.joined([rated.columns(rows), matches])
            costs = np.append(np.full(len(rated.xy) - 1, SWITCH_COST), semantic.SWITCH_COST)
            tracks.put(rows, self.decide(rated, proposal.columns(rows), np.minimum.outer(costs, costs)))
        return tracks

    def rate(self, proposal: Proposal) -> RatedCandidates:
        """The ratings of all its candidates."""
        return self.rater.rate(proposal)

    def decide(
        self, rated: RatedCandidates, proposal: Proposal, switch_cost: float | np.ndarray = SWITCH_COST
    ) -> TracksWithError:
        """The tracks through the ``rated`` candidates of a proposal."""
        queries, size, unit = proposal.queries, self._frames.size, self.rater.unit
        parts = batches(len(queries), max(1, POSITIONS_AT_ONCE // len(proposal.is_disputed)))
        decided = in_threads(lambda rows: decide(rated.columns(rows), queries[rows], size, unit, switch_cost), parts)
        found = concatenate_tracks(decided)
        same_px = SAME_PX * self._frames.placement.scale
        return keeping_exact(found, proposal.extension.xy[0], proposal.is_exact, same_px).through(queries)
