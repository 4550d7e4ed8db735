"""Refines a calibrated model's tracks: a weighted mean of the model, the long tracks nearby, and template alignment.

Each of the three is best somewhere: the model behind occluders, the consensus at joints, the template on rigid texture
and on things that turn. Their weights are a softmax over a few predictors in every frame, chiefly how much each place
looks like the query. ``benchmarks/model_calibration.py`` fits it.
"""

from __future__ import annotations

import numpy as np
from scipy.ndimage import uniform_filter1d
from scipy.special import softmax

from everypoint.alignment.appearance import Appearance, FeatureVolume
from everypoint.alignment.full_resolution import PER_READING, at_full_resolution
from everypoint.alignment.templates import GOOD, PLACED, SAME, align_templates
from everypoint.artifacts.long_tracks import LongTracks
from everypoint.confidence.regression import Predictors, weighted
from everypoint.features.compact import as_features
from everypoint.geometry import length
from everypoint.motion.inference.confidence import ConfidenceEstimator
from everypoint.motion.inference.redetect import redetected
from everypoint.track_arrays import TracksWithError, concatenate_tracks, rows_of
from everypoint.tracking.base import TrackInputs

SMOOTH = 7  # frames over which predictors are averaged, so that a track does not flicker between its sources


class RefinedModelTracker:
    """Tracks points through the model of a ``judge`` in the frames of ``inputs``."""

    def __init__(self, judge: ConfidenceEstimator, tracks: LongTracks, inputs: TrackInputs) -> None:
        self._judge, self._inputs, self._weights = judge, inputs, judge.weights("refined model")["source"]
        plain = None if tracks.taught is None else as_features(tracks.appearance)
        self._plain = judge.looks if plain is None else FeatureVolume(plain, tracks.size)

    def track(self, queries: np.ndarray) -> TracksWithError:
        """The tracks of queries [N, 3] (t, x, y index), at least one."""
        batches = (queries[rows] for rows in rows_of(np.ones(len(queries), bool), PER_READING))
        return concatenate_tracks(redetected(self._fused(some), some, self._judge, self._fused) for some in batches)

    def _fused(self, queries: np.ndarray) -> TracksWithError:
        judge, votes = self._judge, self._judge.votes(queries)
        model, z = judge.follow(queries, votes)
        places = [model, np.where(votes.support.T[..., None] > 0, votes.xy.swapaxes(0, 1), model)]
        always = np.ones(z.shape)
        signs = [self._likeness(queries, places[0]) | {"model": always}, self._likeness(queries, places[1])]
        start = fused(places, signs, self._weights)
        held = align_templates(self._inputs.frames, queries, start, self._inputs.threads)
        fits = {"misfit": held.misfit, "misfit at the start": held.on_track, "deviation": held.deviation.clip(max=2)}
        fits = {name: _smoothed(np.log(0.02 + of)) for name, of in fits.items()}
        places.append(held.warp[..., 2])
        signs.append(self._likeness(queries, places[2]) | fits | {"template": always})
        xy = fused(places, signs, self._weights)
        confirmed = (length(places[2] - xy) <= SAME) & (held.misfit < GOOD) & (held.deviation < PLACED)
        evidence = judge.signs(queries, xy, z, votes) | {"held": confirmed, "misfit": np.log(0.02 + held.on_track)}
        return at_full_resolution(
            judge.rated(queries, xy, evidence, "refined model"), queries, held.warp[..., :2], self._inputs
        )

    def _likeness(self, queries: np.ndarray, xy: np.ndarray) -> Predictors:
        """How much places [T, N, 2] look like their queries in the taught features, and in the sharper plain ones."""
        if self._judge.looks is None or self._plain is None:
            return {}
        taught, plain = (Appearance(looks, queries).like_queries(xy) for looks in (self._judge.looks, self._plain))
        return {"like the query": _smoothed(taught / self._judge.usual), "plainly like it": _smoothed(plain)}


def fused(places: list[np.ndarray], signs: list[Predictors], weights: dict[str, float]) -> np.ndarray:
    """The mean [T, N, 2] of the places of some sources, by the softmax of their predictors. Missing ones count as 0."""
    none = dict.fromkeys(weights, np.zeros(places[0].shape[:2]))
    shares = softmax([weighted(none | own, weights) for own in signs], axis=0)
    return (shares[..., None] * places).sum(0).astype(np.float32)


def _smoothed(values: np.ndarray) -> np.ndarray:
    return uniform_filter1d(values, SMOOTH, 0)
