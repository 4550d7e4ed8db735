"""The loss of PIPs++, the start positions of its training, and the metrics in its log.

All positions are in pixels of the network's input.
"""

from __future__ import annotations

import numpy as np
import torch
from torch import Tensor

from everypoint.evaluate.survival import pips_metrics
from everypoint.pips_training.clip import Sample

DECAY = 0.8  # weight of an iteration relative to the next one
EPS = 1e-6


def masked_mean[Array: (np.ndarray, Tensor)](values: Array, mask: Array, total: Array | None = None) -> Array:
    """Mean of ``values`` where ``mask`` is 1. ``total`` replaces the number of ones if processes share a batch."""
    return (values * mask).sum() / (EPS + (mask.sum() if total is None else total))


def sequence_loss(predictions: Tensor, truth: Tensor, valids: Tensor, total: Tensor | None = None) -> Tensor:
    """Mean over iterations k of 0.8^(K - 1 - k) times the mean of (|dx| + |dy|) / 2 over valid positions.

    Args:
        predictions: [K, B, S, N, 2], including the predictions for frame 0.
        truth: [B, S, N, 2].
        valids: [B, S, N]. Hidden points count as well.
        total: number of valid positions in the whole batch, if processes share it.
    """
    count = len(predictions)
    distance = (predictions - truth).abs().mean(-1)  # [K, B, S, N]
    weights = [DECAY ** (count - 1 - k) for k in range(count)]
    terms = [weight * masked_mean(each, valids, total) for weight, each in zip(weights, distance, strict=True)]
    return torch.stack(terms).sum() / count


def start_positions(truth: np.ndarray, size: tuple[int, int], rng: np.random.Generator) -> np.ndarray:
    """Start positions of a training sample, float32 [S, N, 2], for truth [S, N, 2] in frames of ``size`` (H, W).

    Half of the tracks stay at their first position. The others are uniform random points, blended with the truth by a
    coefficient per track from U(0, 1). Frame 0 always has the true positions.
    """
    points = truth.shape[1]
    random = rng.uniform(0, 1, truth.shape) * np.array([size[1], size[0]])
    share = rng.uniform(0, 1, (points, 1))
    start = share * truth + (1 - share) * random
    still = rng.random(points) < 0.5
    start[:, still] = truth[:1, still]
    start[0] = truth[0]
    return start.astype(np.float32)


def transposed(clip: Sample) -> Sample:
    """The clip with x and y exchanged."""
    return clip._replace(rgb=clip.rgb.swapaxes(-1, -2), trajs=clip.trajs[..., ::-1])


def measures(estimate: np.ndarray, clip: Sample) -> dict[str, float]:
    """Logged metrics of an estimate [S, N, 2]: the metrics of PIPs++ for tracks valid in frame 0, and errors in px.

    ``l1`` is |dx| + |dy| and ``ate`` the Euclidean distance. The suffixes mean all, visible and occluded positions.
    """
    known = clip.valids[0] > 0
    height, width = clip.rgb.shape[-2:]
    found = pips_metrics(estimate[:, known], clip.trajs[:, known], clip.valids[:, known], (height, width))
    away = estimate - clip.trajs
    l1, l2 = np.abs(away).sum(-1), np.linalg.norm(away, axis=-1)
    seen, hidden = clip.valids * clip.visibs, clip.valids * (1 - clip.visibs)
    errors = {"l1": (l1, clip.valids), "l1_vis": (l1, seen)}
    errors |= {"ate_all": (l2, clip.valids), "ate_vis": (l2, seen), "ate_occ": (l2, hidden)}
    return found | {name: float(masked_mean(of, mask)) if mask.any() else np.nan for name, (of, mask) in errors.items()}
