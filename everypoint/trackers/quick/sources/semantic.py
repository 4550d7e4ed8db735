"""DINOv2's matches, which find a foot or a tail again. They are expensive, so only lost points get them.

The selection's networks expect a position within a pixel or two, but a match finds only the right part. So a regression
rates this candidate.
"""

import numpy as np

from everypoint.base.host import progress
from everypoint.base.track_arrays import TracksWithError
from everypoint.geometry import length
from everypoint.trackers.confidence.regression import weights_of
from everypoint.trackers.quick.proposal import PROPOSED, Proposal
from everypoint.trackers.quick.video import AllFrames
from everypoint.trackers.redetection.semantic.search import Matches, SemanticSearch
from everypoint.trackers.selection import network
from everypoint.trackers.selection.candidates import tracked
from everypoint.trackers.selection.decision import ABSENT, RatedCandidates
from everypoint.trackers.track_inputs import TrackInputs

MIN_MERIT = 0.3  # a match that is too doubtful to be shown is still a better guess than the place of the loss
SWITCH_COST = 0.12  # of a jump to or from a match; it is low because the search has already priced its jumps
BLOB_PX = 4.0  # from a blob, within which a track lies on it


class SemanticSource:
    """The search in the key frames ``keys`` of one video. It finds nothing if these have no features of DINOv2."""

    def __init__(self, frames: AllFrames, keys: TrackInputs | None) -> None:
        self._frames, self._search = frames, None
        if keys is not None and keys.key_frames is not None:
            self._search = SemanticSearch(keys.frames, keys.key_frames, keys.cuts, keys.labels, flows=keys.flows)

    @progress.within(PROPOSED, 1.0)
    def propose(self, proposal: Proposal, found: TracksWithError) -> tuple[np.ndarray, RatedCandidates] | None:
        """The numbers of the points that the tracks ``found`` have lost, and one candidate for them."""
        if self._search is None:
            return None
        on_keys = TracksWithError(*(of[self._frames.keys.times] for of in found))
        on_keys = on_keys._replace(tracks=self._frames.placement.in_keys(on_keys.tracks))
        starts = proposal.points.key_anchors
        rows = self._search.lost(on_keys, starts)
        rows = rows[proposal.points.is_anchored[rows]]  # the search takes its examples from there
        lost, key_queries = on_keys.columns(rows), starts[rows]
        has_features = len(rows) > 0 and self._search.provide(lost, key_queries)  # runs DINOv2, the expensive step
        if not has_features:
            return None
        rated = self._rated(self._search, self._search.matches(lost, key_queries), proposal.queries[rows])
        # A hidden match must not displace a visible position. With a merit of 0, a path can still pass through it.
        is_outranked = found.visible[:, rows] & (rated.merit <= rated.visible_above)
        merit = np.where(is_outranked, np.minimum(rated.merit, 0), rated.merit)
        return rows, rated._replace(merit=np.where(self._shows_blob(proposal, found)[:, rows], ABSENT, merit))

    def _shows_blob(self, proposal: Proposal, found: TracksWithError) -> np.ndarray:
        """Where [T, N] the tracks show a small moving thing. DINOv2's cells are too coarse to overrule that."""
        is_blob, within = np.zeros_like(found.visible), BLOB_PX * self._frames.placement.scale
        for rival in proposal.rivals:
            if rival.kind == "moving":
                is_blob |= rival.visible & (length(found.tracks - rival.xy) < within)
        return is_blob & found.visible

    def _rated(self, search: SemanticSearch, matches: Matches, queries: np.ndarray) -> RatedCandidates:
        """The matches in all frames. They are absent unless they move a point, or show an occluded one."""
        margin, confidence, error = search.estimates(matches, weights_of("semantic"))
        extension = self._frames.extend([tracked("semantic", matches.xy, margin > 0)], queries)
        is_new = extension.spread(matches.changes(margin > 0)) > 0.5
        visible_above = network.in_use().calibration.visible_above
        merit = np.maximum(visible_above + extension.spread(margin), MIN_MERIT)
        return RatedCandidates(
            xy=extension.xy,
            merit=np.where(is_new, merit, ABSENT),
            visible_above=np.where(extension.is_covered, np.inf, visible_above),
            weight=np.full_like(merit, ABSENT),  # it is too coarse to be averaged with the others
            confidence=extension.spread(confidence) * ~extension.is_covered,
            error=extension.spread(error) * self._frames.placement.scale,
        )
