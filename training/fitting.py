"""The regressions of weights.json."""

from collections.abc import Callable, Sequence

import numpy as np
from scipy.optimize import minimize
from scipy.special import expit

from everypoint.base.track_arrays import in_query_frames
from everypoint.trackers.confidence.regression import Predictors
from training.videos import Case

RIDGE = 2.5  # draws weights towards 0; the frames of a track are far from independent
PRECISION = 1e-3  # the most by which a further step may change a weight

Loss = Callable[[np.ndarray], tuple[np.ndarray, np.ndarray, np.ndarray]]  # weighted sums -> loss, slope and curvature


def asked(case: Case) -> np.ndarray:
    """All frames but those of the queries, bool [T, N]."""
    return ~in_query_frames(case.queries, len(case.xy))


def pooled(arrays: Sequence[np.ndarray], chosen: Sequence[np.ndarray]) -> np.ndarray:
    """The values [M] of several clips at their ``chosen`` positions."""
    return np.concatenate([values[mask] for values, mask in zip(arrays, chosen, strict=True)])


def pooled_predictors(predictors: Sequence[Predictors], chosen: Sequence[np.ndarray]) -> Predictors:
    """:func:`pooled` for each predictor."""
    return {name: pooled([clip[name] for clip in predictors], chosen) for name in predictors[0]}


def logistic_regression(predictors: Predictors, true: np.ndarray, counts: np.ndarray | float = 1.0) -> dict[str, float]:
    """The weights that predict the log-odds of ``true`` [M]. Each position counts ``counts`` times."""

    def loss(z: np.ndarray) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
        probability = expit(z)
        return np.logaddexp(0, z) - true * z, probability - true, probability * (1 - probability)

    return _minimised(predictors, loss, counts)


def gamma_regression(predictors: Predictors, error: np.ndarray, counts: np.ndarray) -> dict[str, float]:
    """The weights that predict the logarithm of the mean ``error`` [M]. Each position counts ``counts`` times."""

    def loss(z: np.ndarray) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
        ratio = error * np.exp(-z)
        return z + ratio, 1 - ratio, ratio

    return _minimised(predictors, loss, counts)


def _minimised(predictors: Predictors, loss: Loss, counts: np.ndarray | float) -> dict[str, float]:
    """Newton's method in a trust region. A line search can step so far that the gamma loss overflows."""
    x = np.stack(list(predictors.values()), -1).astype(float)
    scale = np.where(x.std(0) > 0, x.std(0), 0.1)  # so that the ridge treats all predictors alike
    x /= scale

    def total(w: np.ndarray) -> tuple[float, np.ndarray]:
        value, slope, _ = loss(x @ w)
        return np.sum(counts * value) + RIDGE * w @ w, (counts * slope) @ x + 2 * RIDGE * w

    def hessian(w: np.ndarray) -> np.ndarray:
        *_, curvature = loss(x @ w)
        return np.asarray((x.T * (counts * curvature)) @ x + 2 * RIDGE * np.eye(len(w)))

    found = minimize(total, np.zeros(len(scale)), method="trust-exact", jac=True, hess=hessian)
    if not np.abs(np.linalg.solve(found.hess, found.jac) / scale).max() < PRECISION:
        raise ArithmeticError(f"the regression on {', '.join(predictors)} has not converged: {found.message}")
    return dict(zip(predictors, (found.x / scale).round(3).tolist(), strict=True))
