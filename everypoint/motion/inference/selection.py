"""Gives the tracks of a model to the selection of ``quick``, with the candidates that compete with them."""

from dataclasses import replace
from typing import override

import numpy as np

from everypoint.base.artifacts.long_tracks import LongTracks
from everypoint.base.track_arrays import TracksWithError
from everypoint.correspondences.features.compact import as_features
from everypoint.geometry import length
from everypoint.supervision.long_tracks.consensus import Consensus
from everypoint.trackers.alignment.appearance import FeatureVolume
from everypoint.trackers.alignment.templates import SAME_PX, TemplateFits
from everypoint.trackers.quick.proposal import Proposal, Sources
from everypoint.trackers.quick.selection import Selection
from everypoint.trackers.quick.sources import rigid
from everypoint.trackers.quick.video import AllFrames
from everypoint.trackers.selection.candidates import at_rest, by_neighbours, by_templates, tracked
from everypoint.trackers.selection.cues import Cues
from everypoint.trackers.selection.decision import RatedCandidates
from everypoint.trackers.track_inputs import TrackInputs

# The threshold of visibility, as a merit. It falls with the visible share of the long tracks nearby, and with the
# model's own confidence, because the networks underrate the tracks of models in real videos.
UNSUPPORTED_VISIBLE_ABOVE, VOTE_WEIGHT = 0.8, 0.5
MIN_VISIBLE_ABOVE = 0.03  # no vote shows a position that the networks rule out


class ModelSelection(Selection):
    """The selection in the frames of ``inputs``, with the features of a model's long ``tracks``.

    Rigid templates read the video's ``own_frames``, which are smaller if the model's are enlarged.
    """

    def __init__(self, tracks: LongTracks, inputs: TrackInputs, own_frames: np.ndarray) -> None:
        maps = as_features(tracks.appearance)
        self.features = None if maps is None else FeatureVolume(maps, tracks.size)
        frames = AllFrames.of(
            inputs, inputs if own_frames.shape == inputs.frames.shape else replace(inputs, frames=own_frames)
        )
        super().__init__(frames, Cues(inputs.frames, self.features), inputs)
        self._sources = Sources(frames, of_every_frame=[rigid])

    def propose(self, queries: np.ndarray, found: TracksWithError, votes: Consensus, fits: TemplateFits) -> Proposal:
        """The candidates of queries [N, 3]: the model's tracks, templates, the long tracks nearby, and rest."""
        is_exact = (length(fits.warp[..., 2] - found.tracks) <= SAME_PX) & fits.good
        cues = {"exact": is_exact, "held": is_exact & found.visible, "of a model": np.ones_like(is_exact)}
        track = tracked("track", *found[:3]).with_cues(cues)
        track = track._replace(visible_above=self._visible_above(found, votes, fits))
        neighbours = by_neighbours(votes.xy.swapaxes(0, 1), None, found.tracks)
        neighbours = neighbours.with_cues({"visible share": 4 * votes.support.T - 2})
        return self._sources.propose(queries, [track, by_templates(fits), neighbours, at_rest(queries, len(is_exact))])

    @override
    def rate(self, proposal: Proposal) -> RatedCandidates:
        """The ratings of a proposal. The track's threshold of visibility holds for all candidates but the rivals."""
        rated = super().rate(proposal)
        rated.visible_above[: len(proposal.on_keys)] = proposal.on_keys[0].visible_above
        return rated

    def _visible_above(self, found: TracksWithError, votes: Consensus, fits: TemplateFits) -> np.ndarray:
        """The threshold of visibility [T, N], after the votes of the long tracks nearby and of the model.

        These know that a point whose appearance has changed is still in sight. Without features, the model's confidence
        sees nothing of the frames and repeats the vote of the long tracks, so the template votes in its place.
        """
        support = votes.support.T + (fits.holds(found.tracks) if self.features is None else found.confidence)
        return np.maximum(UNSUPPORTED_VISIBLE_ABOVE - VOTE_WEIGHT * support, MIN_VISIBLE_ABOVE)
