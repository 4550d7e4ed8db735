"""The decision of the selection: from rated candidates to one position, visibility and confidence per frame."""

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
import torch
from torch import Tensor

from everypoint.base.numerics.reproducible import one_thread
from everypoint.base.track_arrays import TracksWithError, cheapest_path
from everypoint.geometry import inside_index, length
from everypoint.trackers.selection.network import Calibration, Ratings

SWITCH_COST = 0.4  # of the expected share of the thresholds, per logarithm of the units by which a change jumps
BLEND_UNITS = 3.0  # from the chosen candidate, at which another one has half of its weight in their mean
ABSENT = -1e3  # the merit and the log-weight of a candidate in the frames for which its source proposes nothing


class RatedCandidates(NamedTuple):
    """K candidates of N points in T frames, with all that the decision knows of them. All are float32 [K, T, N]."""

    xy: np.ndarray  # [K, T, N, 2], px
    merit: np.ndarray  # the expected share of TAP-Vid's thresholds that it meets; 0 if the point is surely occluded
    visible_above: np.ndarray  # the merit from which the point is visible, if this candidate is chosen
    weight: np.ndarray  # the logarithm of its weight in a mean of the candidates that agree
    confidence: np.ndarray
    error: np.ndarray  # px

    @classmethod
    def of(
        cls, ratings: Ratings, xy: np.ndarray, unit: float, vote: np.ndarray, calibration: Calibration
    ) -> RatedCandidates:
        """From the networks' ratings, whose ``unit`` of length is so many px.

        The tracker's ``vote`` [T, N] is 1 where it shows a point and -1 elsewhere.
        """
        merit = (ratings.within.sigmoid().mean(-1) * ratings.visible.sigmoid()).numpy()
        visible_above = np.full_like(merit, calibration.visible_above - calibration.tracker_vote * vote)
        confidence = (ratings.right / calibration.temperature).sigmoid().numpy()
        return cls(xy, merit, visible_above, ratings.weight.numpy(), confidence, unit * ratings.error.exp().numpy())

    @classmethod
    def absent(cls, xy: np.ndarray) -> RatedCandidates:
        """Candidates that are never chosen or averaged."""
        values = ABSENT, np.inf, ABSENT, 0, np.nan
        return cls(xy, *(np.full(xy.shape[:-1], value, np.float32) for value in values))

    @classmethod
    def joined(cls, parts: Sequence[RatedCandidates], axis: int = 0) -> RatedCandidates:
        """The candidates of several parts for the same points, or with ``axis`` 2 their points."""
        return cls(*(np.concatenate(of, axis, dtype=np.float32) for of in zip(*parts, strict=True)))

    @property
    def ratings(self) -> tuple[np.ndarray, ...]:
        """All fields but the positions."""
        return self[1:]

    def columns(self, chosen: np.ndarray | slice) -> RatedCandidates:
        """Those of some points."""
        return RatedCandidates(*(of[:, :, chosen] for of in self))

    def put(self, rows: np.ndarray, new: RatedCandidates, where: np.ndarray) -> None:
        """Replace the ratings of some points ``where`` [K, T, n] is true."""
        for whole, part in zip(self.ratings, new.ratings, strict=True):
            whole[:, :, rows] = np.where(where, part, whole[:, :, rows])


def decide(
    rated: RatedCandidates,
    queries: np.ndarray,
    size: tuple[int, int],
    unit: float,
    switch_cost: float | np.ndarray = SWITCH_COST,
) -> TracksWithError:
    """The tracks of queries [N, 3] in frames of ``size`` (H, W): one steady path through their candidates.

    Each position is the mean of the candidates near that path, unless the weight of the chosen one is ``ABSENT``.
    Distances count in a ``unit`` of so many px. See :func:`steady_path` for the ``switch_cost``.
    """
    xy = rated.xy / np.float32(unit)
    path = steady_path(rated.merit, xy, switch_cost)
    chosen = RatedCandidates(*(of_chosen(of, path) for of in rated))
    with torch.inference_mode(), one_thread(weight := torch.from_numpy(rated.weight)):
        mean = unit * blended(torch.from_numpy(xy), weight, torch.from_numpy(path)).numpy()
    tracks = np.where(chosen.weight[..., None] > ABSENT, mean, chosen.xy)
    inside = inside_index(tracks, *size)
    is_likely = chosen.merit > chosen.visible_above
    return TracksWithError(tracks, inside & is_likely, inside * chosen.confidence, chosen.error).through(queries)


def keeping_exact(found: TracksWithError, measured: np.ndarray, is_exact: np.ndarray, px: float) -> TracksWithError:
    """Tracks that keep the positions which a template has ``measured``, unless the decision moves them by ``px``.

    A mean with the candidate "rest" would damp small vibrations.
    """
    keeps = is_exact & (length(found.tracks - measured) < px)
    return found._replace(tracks=np.where(keeps[..., None], measured, found.tracks).astype(np.float32))


def steady_path(score: np.ndarray, xy: np.ndarray, switch_cost: float | np.ndarray) -> np.ndarray:
    """The candidate [T, N] in each frame, such that their scores [K, T, N] are high and changes between them small.

    Their positions ``xy`` [K, T, N, 2] are in units of :func:`unit_px`. A jump of d costs ``switch_cost`` log(1 + d).
    That factor is the same for all, or [K, K] for each pair of candidates.
    """
    apart = length(xy[:, None] - xy).transpose(2, 3, 0, 1)  # [T, N, K, K]
    jumps = switch_cost * np.log1p(np.minimum(apart[:-1], apart[1:]))
    return cheapest_path(-score.transpose(1, 2, 0).astype(float), lambda t: jumps[t - 1])


def blended(xy: Tensor, log_weight: Tensor, chosen: Tensor) -> Tensor:
    """The weighted mean [T, N, 2] of those candidates [K, T, N, 2] that are near the ``chosen`` one [T, N]."""
    offsets = xy - of_chosen(xy, chosen)
    share = (log_weight - torch.log1p((offsets.square().sum(-1) / BLEND_UNITS**2) ** 2)).softmax(0)
    return of_chosen(xy, chosen) + (share[..., None] * offsets).sum(0)


def of_chosen[Values: (np.ndarray, Tensor)](values: Values, chosen: Values) -> Values:
    """The values [T, N, ...] of the ``chosen`` [T, N] among candidates [K, T, N, ...]."""
    return values[chosen, np.arange(len(chosen))[:, None], np.arange(chosen.shape[1])]
