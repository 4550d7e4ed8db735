"""From predictors to confidence, expected error and visibility, by the weights that the training has fitted.

The confidence is the probability that a point is visible and in its place: a logistic regression. The error is a gamma
regression.
"""

import functools
import json
from pathlib import Path

import numpy as np

from everypoint.base.track_arrays import TracksWithError, in_query_frames
from everypoint.trackers import bundled

WEIGHTS = Path(__file__).with_name("weights.json")
RIGHT_SHARE = 8 / 854  # of the frame's longer side: a point that is nearer to its place is right
REDETECTED_CONFIDENCE = 0.5  # of a point that was lost and found again, at most
MODEL_VISIBLE_ABOVE = 0.25  # confidence of a model's point; it is then more often slightly off than occluded

Predictors = dict[str, np.ndarray]  # each of the same shape
Weights = dict[str, dict[str, float]]  # what is predicted -> predictor -> weight


@functools.cache
def weights_of(kind: str) -> Weights:
    """The weights for ``draft``, for a kind of motion model, or for the semantic search."""
    return json.loads(bundled.in_use(WEIGHTS).read_text(encoding="utf-8"))[kind]


def weighted(predictors: Predictors, weights: dict[str, float]) -> np.ndarray:
    """The sum of predictors, each times its weight."""
    return functools.reduce(np.add, (weight * predictors[name] for name, weight in weights.items()))


def predicted(predictors: Predictors, weights: Weights) -> tuple[np.ndarray, np.ndarray]:
    """The confidence, and the expected error in px; both float32."""

    def odds(what: str, sign: int) -> np.ndarray:
        return np.exp(sign * weighted(predictors, weights[what]).clip(-30, 30))

    confidence = 1 / (1 + odds("right", -1))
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
    (confidence, error), given = predicted(predictors, weights), in_query_frames(queries, len(xy))
    confidence, error = np.where(given, 1, confidence * possible), np.where(given, 0, error)
    xy = np.where(given[..., None], queries[:, 1:], xy).astype(np.float32)
    return TracksWithError(xy, confidence > visible_above, confidence, error)
