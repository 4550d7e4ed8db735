"""Support points: those around a point that have moved like it tell where it is, also while it is occluded.

Each point has its own, which the shared flow carries, so no track depends on when the others began. Positions are
complex numbers here, because a turn with a zoom is then one factor.
"""

from typing import NamedTuple

import numpy as np

from everypoint.base.numerics.compiled import compiled
from everypoint.geometry import Scaling, inside_index
from everypoint.trackers.live.scene import CONSISTENT_PX, Observation

COUNT = 64
RADII_PX = np.geomspace(2.5, 80, COUNT, dtype=np.float32)
GOLDEN_ANGLE = 2.39996
SPIRAL = (RADII_PX * np.exp(1j * GOLDEN_ANGLE * np.arange(COUNT))).astype(np.complex64)  # where they start
CLOSENESS = 1 / (1 + (RADII_PX / 24) ** 2)  # a Cauchy weight, which is a half at 24 px
MISFIT_FLOOR_PX = 0.15  # is added to misfits, so that one near zero cannot take all the weight
HALF_WEIGHT_ERROR_PX = 0.5  # the forward-backward error that halves a weight
NEW_MISFIT_PX, MAX_MISFIT_PX = 0.8, 4.0
OUTLIER_PX = 1.5  # from the fitted motion, at which a support point has a quarter of its weight
ROUNDS = 3  # of that fit
RIGIDITY = 20.0  # squared pixels; support points that spread less than this hardly turn or zoom
MARGIN_PX = 200  # around the frame, beyond which nothing is followed
LEARNING_RATE = 0.3  # per frame, of offsets and misfits


class Prediction(NamedTuple):
    """What the support points tell about N points."""

    xy: np.ndarray  # [N, 2]
    residual: np.ndarray  # [N], px by which they differ from one similarity transform
    surviving: np.ndarray  # [N], the share of their weight that the flow has not lost
    misfit: np.ndarray  # [N], px by which these have usually missed the point


class Support(NamedTuple):
    """The support points of N points; all arrays are [N, COUNT]."""

    position: np.ndarray
    offset: np.ndarray  # from the point, where each is expected
    misfit: np.ndarray  # running mean of the distance from there, in px
    alive: np.ndarray

    @classmethod
    def around(cls, xy: np.ndarray) -> Support:
        """New ones for points [N, 2]."""
        offset = np.tile(SPIRAL, (len(xy), 1))
        misfit = np.full(offset.shape, NEW_MISFIT_PX, np.float32)
        return cls(_complex(xy)[:, None] + offset, offset, misfit, np.ones(offset.shape, bool))

    def restart(self, rows: np.ndarray, xy: np.ndarray) -> None:
        """Replace those of some points by new ones around other places [n, 2]."""
        for mine, new in zip(self, Support.around(xy), strict=True):
            mine[rows] = new

    def scaled(self, scaling: Scaling) -> Support:
        """The support points in other coordinates."""
        position, offset = scaling.of(_real(self.position)), scaling.factor * _real(self.offset)
        return self._replace(position=_complex(position), offset=_complex(offset))

    def advance(self, seen: Observation, last: np.ndarray) -> Prediction:
        """Carry them into a new frame. A point without any moves on from ``last`` [N, 2] with the camera.

        A similarity transform from their offsets to their new positions predicts the point. A support point weighs more
        in that fit if it is close, has moved like the point so far, and has a consistent flow in this frame. The misfit
        is cubed, so that a few on the point's own object outweigh many on the background.
        """
        there, error = seen.near.follow(_real(self.position))
        self.position[:] = _complex(there)
        self.alive[(error > CONSISTENT_PX) | ~inside_index(there, *seen.size) | seen.is_cut] = False
        trust = CLOSENESS / (MISFIT_FLOOR_PX + self.misfit) ** 3
        prior = trust * self.alive / (1 + (error / HALF_WEIGHT_ERROR_PX) ** 2) + 1e-9  # no row may sum to 0
        factor, centre = np.empty((2, len(last)), np.complex64)
        weight, residual = prior.copy(), np.empty_like(prior)
        _fit_similarity(self.offset, self.position, prior, (factor, centre, weight, residual))
        has_any = self.alive.any(1, keepdims=True)
        self.offset[:] *= np.where(has_any, factor[:, None], 1)
        xy = np.where(has_any, _real(centre), last + seen.camera).clip(-MARGIN_PX, max(seen.size) + MARGIN_PX)
        return Prediction(xy, _mean(residual, prior), prior.sum(1) / trust.sum(1), _mean(self.misfit, weight))

    def learn(self, xy: np.ndarray, sure: np.ndarray) -> None:
        """For the points [N, 2] that are ``sure``, note which moved alike, and replace those that are lost."""
        centre, rate = _complex(xy)[:, None], np.float32(LEARNING_RATE) * sure[:, None]
        miss = self.position - centre - self.offset
        self.misfit[:] += rate * (np.minimum(np.abs(miss), MAX_MISFIT_PX) - self.misfit)
        self.offset[:] += rate * miss
        has_strayed = np.abs(self.position - centre) > 2 * RADII_PX + 3
        restarted = sure[:, None] & (~self.alive | has_strayed)
        np.copyto(self.position, centre + SPIRAL, where=restarted)
        np.copyto(self.offset, SPIRAL, where=restarted)
        np.maximum(self.misfit, NEW_MISFIT_PX, out=self.misfit, where=restarted)
        self.alive[restarted] = True


@compiled
def _fit_similarity(source: np.ndarray, target: np.ndarray, prior: np.ndarray, out: tuple) -> None:
    """Fit ``factor * source + shift`` to each row of the target, by iteratively reweighted least squares.

    ``out`` gets the factors and shifts [N], and the weights and residuals [N, COUNT]. Its weights start the fit.
    """
    factor, shift, weight, residual = out
    for n in range(len(source)):
        for _ in range(ROUNDS):
            total = squares = 0.0
            sources = targets = products = 0j
            for k in range(COUNT):
                weighted = np.float64(weight[n, k]) * source[n, k]
                total += weight[n, k]
                sources += weighted
                targets += np.float64(weight[n, k]) * target[n, k]
                products += weighted.conjugate() * target[n, k]
                squares += (weighted.conjugate() * source[n, k]).real
            mean_source, mean_target = sources * (1 / total), targets * (1 / total)
            covariance = products * (1 / total) - mean_source.conjugate() * mean_target
            variance = squares / total - (mean_source.conjugate() * mean_source).real
            factor[n] = (covariance + RIGIDITY) * (1 / (variance + RIGIDITY))
            shift[n] = mean_target - factor[n] * mean_source
            for k in range(COUNT):
                miss = factor[n] * source[n, k] + shift[n] - target[n, k]
                residual[n, k] = np.sqrt((miss.conjugate() * miss).real)
                weight[n, k] = prior[n, k] / (1 + (residual[n, k] / OUTLIER_PX) ** 2) ** 2


def _mean(values: np.ndarray, weight: np.ndarray) -> np.ndarray:
    return (values * weight).sum(1) / weight.sum(1)


def _complex(xy: np.ndarray) -> np.ndarray:
    return np.ascontiguousarray(xy, np.float32).view(np.complex64)[..., 0]


def _real(points: np.ndarray) -> np.ndarray:
    return points[..., None].view(np.float32)
