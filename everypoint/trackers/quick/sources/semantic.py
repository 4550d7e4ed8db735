"""DINOv2's matches, which find a foot or a tail again. They are expensive, so only lost points get them.

The selection's networks expect a position within a pixel or two, but a match finds only the right part. So a regression
rates this candidate.
"""

from __future__ import annotations

import numpy as np

from everypoint.base.host import progress
from everypoint.base.track_arrays import TracksWithError
from everypoint.trackers.confidence.regression import weights_of
from everypoint.trackers.quick.proposal import PROPOSED, Proposal
from everypoint.trackers.quick.video import AllFrames, KeyVideo
from everypoint.trackers.redetection.semantic.search import Matches, SemanticSearch
from everypoint.trackers.selection.candidates import tracked
from everypoint.trackers.selection.decision import ABSENT, VISIBLE_ABOVE, RatedCandidates

MIN_MERIT = 0.3  # a match that is too doubtful to be shown is still a better guess than the place of the loss
SWITCH_COST = 0.12  # of a jump to or from a match; it is low because the search has already priced its jumps


class SemanticSource:
    """The search in the key frames of one video. It finds nothing if the preset has none."""

    def __init__(self, video: KeyVideo, frames: AllFrames) -> None:
        inputs, self._frames = video.inputs, frames
        keys = inputs.key_frames
        self._search = None if keys is None else SemanticSearch(inputs.frames, keys, inputs.cuts, inputs.labels)

    @progress.within(PROPOSED, 1.0)
    def propose(self, proposal: Proposal, found: TracksWithError) -> tuple[np.ndarray, RatedCandidates] | None:
        """The numbers of the points that the tracks ``found`` have lost, and one candidate for them."""
        if self._search is None:
            return None
        on_keys = TracksWithError(*(of[self._frames.keys.times] for of in found))
        on_keys = on_keys._replace(tracks=self._frames.placement.in_keys(on_keys.tracks))
        rows = self._search.lost(on_keys, proposal.key_queries)
        lost, key_queries = on_keys.columns(rows), proposal.key_queries[rows]
        if not (len(rows) and self._search.provide(lost, key_queries)):
            return None
        return rows, self._rated(self._search, self._search.matches(lost, key_queries), proposal.queries[rows])

    def _rated(self, search: SemanticSearch, matches: Matches, queries: np.ndarray) -> RatedCandidates:
        """The matches in all frames. They are absent unless they move a point, or show an occluded one."""
        margin, confidence, error = search.estimates(matches, weights_of("semantic of quick"))
        extension = self._frames.extend([tracked("semantic", matches.xy, margin > 0)], queries)
        is_new = extension.spread(matches.changes(margin > 0)) > 0.5
        merit = np.maximum(VISIBLE_ABOVE + extension.spread(margin), MIN_MERIT)
        return RatedCandidates(
            xy=extension.xy,
            merit=np.where(is_new, merit, ABSENT),
            visible_above=np.where(extension.is_covered, np.inf, VISIBLE_ABOVE),
            weight=np.full_like(merit, ABSENT),  # it is too coarse to be averaged with the others
            confidence=extension.spread(confidence) * ~extension.is_covered,
            error=extension.spread(error) * self._frames.placement.scale,
        )
