"""From predictors to confidence, expected error and visibility, by the weights that the benchmarks have fitted.

The confidence is the probability that a point is visible and in its place: a logistic regression. The error is a gamma
regression. A point that is far off does more harm than one that is slightly off or wrongly shown. So where weights for
that risk exist, a point is never certain while it is considerable. A sum lets good predictors outweigh a very bad one,
so some predictors have a threshold instead of a weight, beyond which a point is not certain either.
"""

from __future__ import annotations

import functools
import json
from pathlib import Path

import numpy as np

from everypoint.artifacts.stored_tracks import DOUBTFUL
from everypoint.track_arrays import TracksWithError

WEIGHTS = Path(__file__).with_name("weights.json")
MAX_RISK = 0.015  # probability of being far off, up to which a point can be certain
MODEL_VISIBLE_ABOVE = 0.25  # confidence of a model's point; it is then more often slightly off than occluded

Predictors = dict[str, np.ndarray]  # each of the same shape
# What is predicted -> predictor -> weight; and "limits" -> predictor -> threshold.
Weights = dict[str, dict[str, float]]


@functools.cache
def weights_of(kind: str) -> Weights:
    """The weights for ``draft``, for one kind of appearance features, or for motion models."""
    return json.loads(WEIGHTS.read_text(encoding="utf-8"))[kind]


def weighted(predictors: Predictors, weights: dict[str, float]) -> np.ndarray:
    """The sum of predictors, each times its weight."""
    return functools.reduce(np.add, (weight * predictors[name] for name, weight in weights.items()))


def predicted(predictors: Predictors, weights: Weights) -> tuple[np.ndarray, np.ndarray]:
    """The confidence, and the expected error in px; both float32."""

    def odds(what: str, sign: int) -> np.ndarray:
        return np.exp(sign * weighted(predictors, weights[what]).clip(-30, 30))

    confidence = 1 / (1 + odds("right", -1))
    if "lost" in weights:
        risk = 1 / (1 + odds("lost", -1))
        beyond = np.any([predictors[name] > limit for name, limit in weights["limits"].items()], axis=0)
        confidence = np.minimum(confidence, np.where(beyond | (risk > MAX_RISK), DOUBTFUL * (1 - risk / 4), 1))
    return confidence.astype(np.float32), odds("error", 1).astype(np.float32)


def rated(
    xy: np.ndarray,
    queries: np.ndarray,
    predictors: Predictors,
    weights: Weights,
    possible: np.ndarray,
    visible_above: np.ndarray | float,
) -> TracksWithError:
    """Tracks [T, N, 2] of queries [N, 3] with what their predictors give. Only ``possible`` positions are visible."""
    (confidence, error), given = predicted(predictors, weights), np.arange(len(xy))[:, None] == queries[:, 0]
    confidence, error = np.where(given, 1, confidence * possible), np.where(given, 0, error)
    xy = np.where(given[..., None], queries[:, 1:], xy).astype(np.float32)
    return TracksWithError(xy, confidence > visible_above, confidence, error)
