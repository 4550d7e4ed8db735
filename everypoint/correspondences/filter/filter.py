"""Decide which pixels of an ordered pair of frames have a reliable correspondence.

The rules are OmniMotion's (algorithm 1.4 of its supplement), with one addition: the target must lie inside the other
frame. In the original, a flow that leaves the frame by less than the cycle threshold passes, because the flow back is
zero there. NaN stands for a flow that could not be stored; every comparison with it is false.
"""

from __future__ import annotations

from typing import NamedTuple

import torch
from torch import Tensor

from everypoint.config.matches import MatchOptions
from everypoint.correspondences.filter.appearance import FeatureMap, similarity
from everypoint.geometry import inside_index, sample_index


class PairFlows(NamedTuple):
    """The flows of an ordered pair (i, j) as fields, and the features of both frames or of neither."""

    gap: int  # |i - j|
    forward: Tensor  # f_ij [2, H, W]
    backward: Tensor  # f_ji [2, H, W]
    features_i: FeatureMap | None = None
    features_j: FeatureMap | None = None


class PointClasses(NamedTuple):
    """The result of the filter for points x [N, 2] of frame i."""

    target: Tensor  # [N, 2], x + f_ij(x) in frame j
    cycle: Tensor  # bool [N], cycle-consistent, and of similar appearance if the gap is large
    occluded: Tensor  # bool [N], reliable although hidden in frame j
    vetoed: Tensor  # bool [N], cycle-consistent but of different appearance
    error: Tensor  # float32 [N], error in pixels: e2 if occluded, else e1
    similarity: Tensor | None  # float32 [N], cosine of features if cycle-consistent, else 0; None: not computed


def classify(
    points: Tensor, flow_at: Tensor, pair: PairFlows, options: MatchOptions, *, for_score: bool = True
) -> PointClasses:
    """Classify points of frame i by the flows of a pair.

    The flow takes a point x to y in frame j, and the flow back takes y to z in frame i. Let e1 = |z - x| and
    e2 = |z + f_ij(z) - y|. For targets y inside frame j:

    * cycle: e1 < ``cycle_threshold``, and from ``appearance_gap`` on also cosine > ``appearance_threshold``;
    * occluded: e2 < ``cycle_threshold`` and e1 > ``rescue_factor`` x ``cycle_threshold``, up to ``rescue_gap``. If x is
      hidden in frame j, the flow back belongs to the surface that hides it, and so does z, which moves to y again.
      Without ``filter_neighbours``, every other point of neighbouring frames is in this class too.

    Args:
        points: float32 [N, 2], index coordinates in frame i.
        flow_at: float32 [N, 2], f_ij at the points.
        pair: the flows and features of the pair.
        options: the thresholds.
        for_score: compute similarities even at gaps that need no appearance check.
    """
    height, width = pair.forward.shape[-2:]
    target = points + flow_at
    away = flow_at + sample_index(pair.backward, target)  # z - x
    error, cosine = _length(away), None
    inside = inside_index(target, height, width)
    cycle = inside & (error < options.cycle_threshold)
    occluded = vetoed = torch.zeros_like(cycle)
    checked = pair.gap >= options.appearance_gap
    if pair.features_i is not None and (checked or for_score):
        rows = rows_to_check(cycle)
        cosine = error.new_zeros(len(points))
        cosine[rows] = similarity(pair.features_i, points[rows], pair.features_j, target[rows])
        cosine.masked_fill_(~cycle, 0)
        if checked:
            vetoed = cycle & ~(cosine > options.appearance_threshold)
            cycle = cycle & ~vetoed
    if pair.gap <= options.rescue_gap:
        back = points + away
        second = _length(back + sample_index(pair.forward, back) - target)
        large = error > options.rescue_factor * options.cycle_threshold
        occluded = inside & large & (second < options.cycle_threshold) & ~cycle
        error = torch.where(occluded, second, error)
    if pair.gap == 1 and not options.filter_neighbours:
        occluded = inside & ~cycle
    return PointClasses(target, cycle, occluded, vetoed, error, cosine)


def rows_to_check(mask: Tensor) -> Tensor | slice:
    """The indices where ``mask`` bool [N] is true; on a GPU all rows, since ``nonzero`` forces a synchronization.

    Callers must therefore still apply the mask.
    """
    return slice(None) if mask.is_cuda else mask.nonzero()[:, 0]


def _length(vectors: Tensor) -> Tensor:
    """Euclidean length [N] of vectors [N, 2]; much faster here than ``torch.linalg.norm``."""
    return (vectors[..., 0].square() + vectors[..., 1].square()).sqrt()


def score(classes: PointClasses, options: MatchOptions) -> Tensor:
    """Reliability of each point, float32 [N], 0..1: exp(-e^2 / 2 s^2) times appearance; s is half the cycle threshold.

    e is the error in :class:`PointClasses`. Appearance is the cosine of the features, clipped to 0..1. It counts only
    for cycle-consistent points, because a hidden point cannot be compared.
    """
    sigma = options.cycle_threshold / 2
    trust = torch.exp(-(classes.error**2) / (2 * sigma**2))
    if classes.similarity is not None:
        trust = torch.where(classes.occluded, trust, trust * classes.similarity.clamp(0, 1))
    return trust
