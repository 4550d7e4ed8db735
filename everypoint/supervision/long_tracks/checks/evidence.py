"""The evidence from which long tracks are chained. No selection follows that, so each step is checked further."""

import numpy as np

from everypoint.supervision.long_tracks.checks.drift import drifted
from everypoint.supervision.long_tracks.checks.mismatch import mismatched
from everypoint.supervision.long_tracks.flows import FilteredWindow
from everypoint.trackers.alignment.appearance import Compared
from everypoint.trackers.chaining.evidence import Evidence, Links
from everypoint.trackers.track_inputs import needed


class CheckedEvidence(Evidence):
    """Adds the masks of the filter if the flows have any, and the checks for drift and mismatches."""

    def valid(self, links: Links, compared: Compared, is_consistent: np.ndarray) -> np.ndarray:
        is_valid = super().valid(links, compared, is_consistent)
        (source, before), (target, after) = links.before, links.after
        if isinstance(self.store, FilteredWindow):
            is_valid &= self.store.passed(source, target, before)
        if links.away > 1:  # not at first, because queries are often blurred
            is_valid &= ~drifted(needed(self.images, "frames"), (source, target), before, after, compared.fall)
        chain = 2 * links.rows + (target > source)  # each query is chained in both directions at once
        is_valid &= ~mismatched(self, chain, links.before, links.after, is_valid, compared.similarity)
        return is_valid
