"""Support points: those around a point that have moved like it tell where it is, also while it is occluded.

Each point has its own, which the shared flow carries, so no track depends on when the others began. Positions are
complex numbers here, because a turn with a zoom is then one factor.
"""

from __future__ import annotations

from typing import NamedTuple

import numpy as np

from everypoint.geometry import inside_index
from everypoint.trackers.live.scene import CONSISTENT_PX, Observation

COUNT = 64
RADII_PX = np.geomspace(2.5, 80, COUNT, dtype=np.float32)
GOLDEN_ANGLE = 2.39996
SPIRAL = (RADII_PX * np.exp(1j * GOLDEN_ANGLE * np.arange(COUNT))).astype(np.complex64)  # where they start
CLOSENESS = 1 / (1 + (RADII_PX / 24) ** 2)
NEW_MISFIT_PX, MAX_MISFIT_PX = 0.8, 4.0
OUTLIER_PX = 1.5  # from the fitted motion, at which a support point has a quarter of its weight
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

    def advance(self, seen: Observation, last: np.ndarray) -> Prediction:
        """Carry them into a new frame. A point without any moves on from ``last`` [N, 2] with the camera."""
        there, error = seen.near.follow(_real(self.position))
        self.position[:] = _complex(there)
        self.alive[(error > CONSISTENT_PX) | ~inside_index(there, *seen.size) | seen.is_cut] = False
        trust = CLOSENESS / (0.15 + self.misfit) ** 3
        prior = weight = trust * self.alive / (1 + (2 * error) ** 2) + 1e-9
        for _ in range(3):  # iteratively reweighted least squares
            factor, centre = _similarity(self.offset, self.position, weight)
            residual = np.abs(factor * self.offset + centre - self.position)
            weight = prior / (1 + (residual / OUTLIER_PX) ** 2) ** 2
        has_any = self.alive.any(1, keepdims=True)
        self.offset[:] *= np.where(has_any, factor, 1)
        xy = np.where(has_any, _real(centre[:, 0]), last + seen.camera).clip(-MARGIN_PX, max(seen.size) + MARGIN_PX)
        return Prediction(
            xy, _mean(residual, prior)[:, 0], prior.sum(1) / trust.sum(1), _mean(self.misfit, weight)[:, 0]
        )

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


def _similarity(source: np.ndarray, target: np.ndarray, weight: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """The factor and the shift [N, 1] with which ``factor * source + shift`` fits the target best."""
    spread = source - _mean(source, weight)
    factor = (_mean(target * spread.conj(), weight) + RIGIDITY) / (_mean(np.abs(spread) ** 2, weight) + RIGIDITY)
    return factor, _mean(target - factor * source, weight)


def _mean(values: np.ndarray, weight: np.ndarray) -> np.ndarray:
    return (values * weight).sum(1, keepdims=True) / weight.sum(1, keepdims=True)


def _complex(xy: np.ndarray) -> np.ndarray:
    return np.ascontiguousarray(xy, np.float32).view(np.complex64)[..., 0]


def _real(points: np.ndarray) -> np.ndarray:
    return points[..., None].view(np.float32)
