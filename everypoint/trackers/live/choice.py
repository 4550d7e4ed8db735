"""The network that rates the candidates of a point, and the position that follows from its ratings."""

from collections.abc import Mapping
from typing import NamedTuple

import numpy as np

from everypoint.base.numerics.compiled import compiled
from everypoint.base.numerics.convolution import Convolution
from everypoint.trackers.live.cues import Cues

THRESHOLDS_PX = (1.0, 2.0, 4.0, 8.0, 16.0)  # TAP-Vid's
# The outputs per candidate. WITHIN: the log-odds of each threshold if the point is visible. WEIGHT: the logarithm of
# its weight in a mean. Then, if it is chosen: the log-odds that the point is visible, and that it is visible and in
# its place, and the logarithm of the error.
WITHIN, WEIGHT, VISIBLE, RIGHT, ERROR = slice(5), 5, 6, 7, 8
AGREEMENT_PX = 2.5  # between two candidates that half agree
LAYERS = ("candidate", "point", "own", "agreeing", "rivals", "hidden", "head")


class Choice(NamedTuple):
    """The result for N points."""

    best: np.ndarray  # the number of the best candidate
    xy: np.ndarray  # the weighted mean of those that agree with it
    score: np.ndarray  # see `Points`
    in_sight: np.ndarray
    confidence: np.ndarray
    error: np.ndarray


class Chooser:
    """The network with the weights that the training stores. Points never see each other."""

    def __init__(self, weights: Mapping[str, np.ndarray]) -> None:
        self._kinds = weights["kinds"]
        self._layers = {name: Convolution(weights[f"{name}.weight"], weights[f"{name}.bias"]) for name in LAYERS}

    def __call__(self, cues: Cues, xy: np.ndarray) -> Choice:
        """Choose among the candidates [N, K, 2]."""
        agreement = np.empty((len(xy), xy.shape[1], xy.shape[1]), np.float32)
        _agree(np.ascontiguousarray(xy, np.float32), agreement)
        of_candidates, of_points = cues.stacked()
        ratings = self.rate(of_candidates, of_points, agreement).clip(-20, 20)
        within = _sigmoid(ratings[..., WITHIN]).mean(-1)
        best = np.arange(len(xy)), within.argmax(1)
        weight, chosen = np.exp(ratings[..., WEIGHT]) * np.square(agreement[best]), ratings[best]
        mean = (weight[..., None] * xy).sum(1) / weight.sum(1, keepdims=True)
        in_sight, confidence = _sigmoid(chosen[:, VISIBLE]), _sigmoid(chosen[:, RIGHT])
        return Choice(best[1], mean, within[best] * in_sight, in_sight, confidence, np.exp(chosen[:, ERROR]))

    def rate(self, of_candidates: np.ndarray, of_points: np.ndarray, agreement: np.ndarray) -> np.ndarray:
        """The outputs [N, K, 16]. Each candidate sees its own cues, those that agree with it, and all its rivals."""
        layer = self._layers
        x = np.maximum(layer["candidate"](of_candidates) + layer["point"](of_points)[:, None] + self._kinds, 0)
        x = layer["own"](x) + layer["agreeing"](agreement @ x / x.shape[1]) + layer["rivals"](x.max(1, keepdims=True))
        return layer["head"](np.maximum(layer["hidden"](np.maximum(x, 0)), 0))


@compiled
def _agree(xy: np.ndarray, out: np.ndarray) -> None:
    """Write how well each two candidates [N, K, 2] of a point agree, [N, K, K] from 0 to 1."""
    for n in range(len(xy)):
        for i in range(xy.shape[1]):
            for j in range(i + 1):
                dx, dy = xy[n, i, 0] - xy[n, j, 0], xy[n, i, 1] - xy[n, j, 1]
                squared = dx * dx + dy * dy
                out[n, i, j] = out[n, j, i] = AGREEMENT_PX**4 / (AGREEMENT_PX**4 + squared * squared)


def _sigmoid(x: np.ndarray) -> np.ndarray:
    return 1 / (1 + np.exp(-x))
