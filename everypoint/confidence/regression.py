"""The fitted weights of the trackers' confidence and error, which ``benchmarks/calibration.py`` writes."""

from __future__ import annotations

import functools
import json
from pathlib import Path

import numpy as np

WEIGHTS = Path(__file__).with_name("weights.json")

Predictors = dict[str, np.ndarray]  # the predictors, each of the same shape
# What is predicted -> predictor -> weight; and "limits" -> predictor -> threshold.
Weights = dict[str, dict[str, float]]


@functools.cache
def weights_of(kind: str) -> Weights:
    """The weights for ``draft``, for one kind of appearance features, or for motion models."""
    return json.loads(WEIGHTS.read_text(encoding="utf-8"))[kind]


def weighted(signs: Predictors, weights: dict[str, float]) -> np.ndarray:
    """The sum of predictors, each times its weight."""
    return functools.reduce(np.add, (weight * signs[name] for name, weight in weights.items()))
