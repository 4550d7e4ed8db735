"""The evidence from which long tracks are chained. No selection follows that, so each step is checked further."""

from __future__ import annotations

import numpy as np

from everypoint.motion.inputs.long_tracks.checks.boundary import alternatives
from everypoint.motion.inputs.long_tracks.checks.drift import drifted
from everypoint.motion.inputs.long_tracks.checks.mismatch import mismatched
from everypoint.trackers.alignment.appearance import Compared
from everypoint.trackers.chaining.evidence import Evidence, Links
from everypoint.trackers.track_inputs import needed


class CheckedEvidence(Evidence):
    """Adds the checks for motion boundaries, drift and mismatches, as far as the options ask for them."""

    def step(self, i: np.ndarray, j: np.ndarray, xy: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        there, error = super().step(i, j, xy)
        if (radius := self.options.boundary_radius) and len(xy):
            images = needed(self.images, "frames")
            better = alternatives(self.store, images, i, j, xy, there, radius, self.options.boundary_gain)
            there[better.rows], error[better.rows] = better.xy, better.error
        return there, error

    def valid(self, links: Links, compared: Compared, is_consistent: np.ndarray) -> np.ndarray:
        is_valid = super().valid(links, compared, is_consistent)
        (source, before), (target, after) = links.before, links.after
        if (fall := self.options.slip_fall) and links.away > 1:  # not at first, because queries are often blurred
            is_valid &= ~drifted(needed(self.images, "frames"), (source, target), before, after, compared.fall, fall)
        if self.options.refuse_leaps:
            chain = 2 * links.rows + (target > source)  # each query is chained in both directions at once
            is_valid &= ~mismatched(self, chain, links.before, links.after, is_valid, compared.similarity)
        return is_valid
