"""Refines a calibrated model's tracks: a weighted mean of the model, the long tracks nearby, and template alignment.

Each of the three is best somewhere: the model behind occluders, the consensus at joints, the template on rigid texture
and on things that turn. Their weights are a softmax over a few predictors in every frame, chiefly how much each place
looks like the query. ``training/model_calibration.py`` fits it. That mean is the first candidate of the
selection, which decides.
"""

from typing import NamedTuple

import numpy as np
from scipy.ndimage import uniform_filter1d
from scipy.special import softmax

from everypoint.base.track_arrays import TracksWithError, batches, concatenate_tracks
from everypoint.motion.inference.confidence import ConfidenceEstimator
from everypoint.motion.inference.selection import ModelSelection
from everypoint.supervision.long_tracks.by_mutual_match import ByMutualMatch
from everypoint.supervision.long_tracks.consensus import Consensus
from everypoint.supervision.long_tracks.redetection import redetect
from everypoint.trackers.alignment.appearance import Appearance
from everypoint.trackers.alignment.full_resolution import POINTS_PER_DECODING, at_full_resolution
from everypoint.trackers.alignment.templates import TemplateFits, align_templates
from everypoint.trackers.confidence.regression import Predictors, weighted
from everypoint.trackers.quick.proposal import Proposal
from everypoint.trackers.track_inputs import TrackInputs

SMOOTH_FRAMES = 7  # over which predictors are averaged, so that a track does not flicker between its sources


class Blend(NamedTuple):
    """The weighted mean of the three sources, for N points in T frames."""

    xy: np.ndarray  # [T, N, 2]
    sources: list[np.ndarray]  # [T, N, 2] each: the model, the consensus and the template
    source_predictors: list[Predictors]  # of their weights
    votes: Consensus
    fits: TemplateFits


class RefinedModelTracker:
    """Tracks points through the model of an ``estimator`` in the frames of ``inputs``."""

    def __init__(self, estimator: ConfidenceEstimator, selection: ModelSelection, inputs: TrackInputs) -> None:
        self._estimator, self._selection, self._inputs = estimator, selection, inputs
        self._weights = estimator.weights("refined model")["source"]

    def track(self, queries: np.ndarray) -> TracksWithError:
        """The tracks of queries [N, 3] (t, x, y index), at least one."""
        return concatenate_tracks(self._selected(queries[of]) for of in batches(len(queries), POINTS_PER_DECODING))

    def propose(self, queries: np.ndarray) -> Proposal:
        """The candidates of queries [N, 3]. The first is the blend, with its lost points found by their features."""
        blend, estimator = self.blend(queries), self._estimator
        found = self._rated(queries, blend)
        # The weights are fitted on visible points. Behind an occluder, a template matches something else.
        is_occluded = ~found.visible & (blend.votes.support.T == 0)
        found = found._replace(tracks=np.where(is_occluded[..., None], blend.sources[0], found.tracks))
        if estimator.features is not None:
            lost = ~found.visible & estimator.possible(queries, found.tracks)
            search = ByMutualMatch(found, queries, lost, estimator.features, estimator.median)
            found = redetect(search, lambda places: self._rated(places, self.blend(places)))
        return self._selection.propose(queries, found, blend.votes, blend.fits)

    def _selected(self, queries: np.ndarray) -> TracksWithError:
        proposal = self.propose(queries)
        found = self._selection.select(proposal)
        possible = self._estimator.possible(queries, found.tracks)
        found = found._replace(visible=found.visible & possible, confidence=found.confidence * possible)
        shapes = proposal.in_all_frames("template").shape
        return at_full_resolution(found.through(queries), queries, shapes, self._inputs)

    def _rated(self, queries: np.ndarray, blend: Blend) -> TracksWithError:
        predictors = self._estimator.predictors(queries, blend.xy, blend.votes)
        return self._estimator.rated(queries, blend.xy, predictors)

    def blend(self, queries: np.ndarray) -> Blend:
        """The unrated tracks of queries [N, 3], with all that their weights are fitted on."""
        estimator, votes = self._estimator, self._estimator.votes(queries)
        model = estimator.follow(queries, votes)[0]
        has_votes, always = votes.support.T[..., None] > 0, np.ones(model.shape[:2])
        consensus = np.where(has_votes, votes.xy.swapaxes(0, 1), model)
        predictors = [self._likeness(queries, model) | {"model": always}, self._likeness(queries, consensus)]
        start = fused([model, consensus], predictors, self._weights)
        fits = align_templates(self._inputs.frames, queries, start)
        misfits = {"misfit": fits.misfit, "misfit at the start": fits.on_track, "deviation": fits.deviation.clip(max=2)}
        misfits = {name: _smoothed(np.log(0.02 + of)) for name, of in misfits.items()}
        template = fits.warp[..., 2]
        predictors.append(self._likeness(queries, template) | misfits | {"template": always})
        sources = [model, consensus, template]
        return Blend(fused(sources, predictors, self._weights), sources, predictors, votes, fits)

    def _likeness(self, queries: np.ndarray, xy: np.ndarray) -> Predictors:
        """The similarity of places [T, N, 2] to their queries, in the discriminant and the sharper raw features."""
        if self._selection.features is None:
            return {}
        volumes = self._estimator.features, self._selection.features
        lda, raw = (Appearance(of, queries).like_queries(xy) for of in volumes)
        return {"like the query": _smoothed(lda / self._estimator.median), "plainly like it": _smoothed(raw)}


def fused(places: list[np.ndarray], predictors: list[Predictors], weights: dict[str, float]) -> np.ndarray:
    """The mean [T, N, 2] of the places of some sources, by the softmax of their predictors. Missing ones count as 0."""
    none = dict.fromkeys(weights, np.zeros(places[0].shape[:2]))
    shares = softmax([weighted(none | own, weights) for own in predictors], axis=0)
    return (shares[..., None] * places).sum(0).astype(np.float32)


def _smoothed(values: np.ndarray) -> np.ndarray:
    return uniform_filter1d(values, SMOOTH_FRAMES, 0)
