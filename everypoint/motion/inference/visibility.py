"""Decides in the frames where the tracks of an unrefined model are visible. Their positions stay the model's.

The model's own regressions see features of 8 x 8 pixels, but no pixels, so they miss small errors and thin occluders.
The selection sees the pixels and other candidates, and takes the regressions' answer as a cue.
"""

import numpy as np

from everypoint.base.track_arrays import TracksWithError, batches, concatenate_tracks
from everypoint.geometry import length
from everypoint.motion.inference.confidence import ConfidenceEstimator
from everypoint.motion.inference.selection import ModelSelection
from everypoint.supervision.long_tracks.consensus import Consensus
from everypoint.trackers.alignment.templates import align_templates
from everypoint.trackers.confidence.regression import RIGHT_SHARE
from everypoint.trackers.quick.proposal import Proposal
from everypoint.trackers.track_inputs import TrackInputs

POSITIONS_AT_ONCE = 2**17  # whose candidates and ratings are in memory


class VisibilityVote:
    """Tracks points through the model of an ``estimator``, and rates them in the frames of ``inputs``."""

    def __init__(self, estimator: ConfidenceEstimator, selection: ModelSelection, inputs: TrackInputs) -> None:
        self._estimator, self._selection, self._inputs = estimator, selection, inputs

    def track(self, queries: np.ndarray) -> TracksWithError:
        """The tracks of queries [N, 3] (t, x, y index), at least one."""
        parts = batches(len(queries), max(1, POSITIONS_AT_ONCE // len(self._inputs.frames)))
        return concatenate_tracks(self._rated(queries[rows]) for rows in parts)

    def propose(self, queries: np.ndarray, found: TracksWithError, votes: Consensus | None = None) -> Proposal:
        """The model's tracks ``found``, and the candidates that show the selection how far these are off."""
        fits = align_templates(self._inputs.frames, queries, found.tracks)
        return self._selection.propose(queries, found, votes or self._estimator.votes(queries), fits)

    def _rated(self, queries: np.ndarray) -> TracksWithError:
        """Where the selection would show a point elsewhere, the track also loses confidence, and its error grows."""
        votes = self._estimator.votes(queries)
        found = self._estimator.rated(queries, *self._estimator.observe(queries, votes))
        proposal = self.propose(queries, found, votes)
        rated = self._selection.rate(proposal)
        best = self._selection.decide(rated, proposal)
        apart = best.visible * length(best.tracks - found.tracks)
        is_wrong = apart > RIGHT_SHARE * max(self._inputs.frames.shape[1:3])
        visible = (rated.merit[0] > rated.visible_above[0]) & self._estimator.possible(queries, found.tracks)
        confidence = np.minimum(found.confidence, 1 - is_wrong * best.confidence)
        return TracksWithError(found.tracks, visible, confidence, np.maximum(found.error, apart)).through(queries)
