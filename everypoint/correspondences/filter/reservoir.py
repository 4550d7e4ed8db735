"""Choose at most K matches of a pair that represent all its valid pixels without bias.

The optimiser draws these rows uniformly. Each valid pixel x should then be drawn with the probability p(x) = w(x) / sum
w, as if the optimiser chose among all valid pixels by weight. So among M rows, x must appear M p(x) times on average.

Weighted drawing without replacement does not achieve this: no pixel appears more than once, and with K close to the
number of valid pixels the weights lose their effect. Drawing with replacement does, but omits a third of the pixels
even if all would fit. This module draws *systematically*: it puts the pixels in random order and takes one row every
(sum w) / M of cumulated weight, from a random start. Each pixel then appears M p(x) times, rounded down or up, and
never twice while M p(x) <= 1. The random order avoids regular patterns in the image.
"""

from __future__ import annotations

import math
from collections.abc import Sequence

import numpy as np
import torch
from torch import Tensor

from everypoint.base.numerics.transfers import upload
from everypoint.config.matches import MatchOptions

WEIGHT_STEPS = 2**20  # per unit of weight
MAX_SUBJECT_FACTOR = 32.0  # so that a few matches, which may be wrong, cannot fill half of a batch
ROW_BYTES = 11  # two points of 2 x uint16, flags uint8, score float16


def rows_per_pair(options: MatchOptions, pairs: int, taken: int = 0) -> int:
    """Most matches per pair: ``per_pair``, or fewer if the table would exceed ``budget_mb``.

    Args:
        options: options with ``per_pair`` and ``budget_mb`` (1 MB = 10^6 bytes).
        pairs: number of ordered pairs.
        taken: number of rows already used by other sources.
    """
    left = int(options.budget_mb * 1e6) - taken * ROW_BYTES
    return max(1, min(options.per_pair, left // (ROW_BYTES * max(pairs, 1))))


def count_weights(counts: np.ndarray) -> np.ndarray:
    """OmniMotion's weights 1 / sqrt(count + 1) [n], which favour pixels with few correspondences in the video."""
    return 1 / np.sqrt(counts.astype(np.float64) + 1)


def table_weights(counts: np.ndarray, options: MatchOptions) -> np.ndarray:
    """The weights [n] with which pixels enter the table. They are equal if the sampler applies the count maps."""
    return count_weights(counts) if options.count_maps == "always" else np.ones(len(counts))


def integer_weights(weights: np.ndarray, device: torch.device | str = "cpu") -> Tensor:
    """Weights [n] as the integers that :func:`draw` takes, because their sums are equal on all devices."""
    return upload((weights * WEIGHT_STEPS).astype(np.int64), device)


def subject_factor(own: Tensor, total: Tensor, share: Tensor | float) -> Tensor:
    """The factor on the subject's weights that raises their sum ``own`` to a ``share`` of all weights.

    ``total`` includes ``own``. The factor is float64, at least 1 and at most ``MAX_SUBJECT_FACTOR``.
    """
    return (share * (total - own).double() / ((1 - share) * own.double()).clamp(min=1e-9)).clamp(1, MAX_SUBJECT_FACTOR)


def favouring(weights: Tensor, on_subject: Tensor, share: float, limit: int) -> Tensor:
    """The integer weights [n] of a pair's pixels, raised so that the subject gets a ``share`` of ``limit`` rows.

    A subject with fewer valid pixels gets as many rows as it has pixels, since repeating them would add nothing.
    """
    own = weights * on_subject
    factor = subject_factor(own.sum(), weights.sum(), (own.count_nonzero() / limit).clamp(max=share))
    return torch.where(on_subject, (weights * factor).long(), weights)


def total_and_least(weights: Tensor) -> Tensor:
    """The sum of integer weights [n] and the smallest positive one, [2], which :func:`draw` needs on the host."""
    total = weights.sum()
    return torch.stack([total, torch.where(weights > 0, weights, total).min() if len(weights) else total])


def draw(
    weights: Tensor, order: Tensor, limit: int, seed: int, pair: tuple[int, int], known: Sequence[int] = ()
) -> Tensor:
    """Draw M rows of one pair, enough that the lightest pixel appears once on average, but at most K.

    The result depends only on the arguments, so the order of pairs does not matter.

    Args:
        weights: [n], the :func:`integer_weights` of the pixels, 0 unless valid. The work is done on their device.
        order: of :func:`shuffled`.
        limit: largest number of rows K.
        seed: seed of the run.
        pair: frames (i, j).
        known: the :func:`total_and_least` of the weights. Without it, the host waits for the device.

    Returns:
        int64 [M], indices into ``weights`` in random order, so that the first rows are a smaller sample. An index is
        repeated only if its pixel has more than 1 / M of the total weight.
    """
    total, least = known or total_and_least(weights).tolist()
    if not total:
        return weights[:0]
    rows = min(limit, -(-total // least))
    random = np.random.default_rng([seed, *pair])
    order = _in_steps(order, random)
    marks = ((random.permutation(rows) + random.random()) * (total / rows)).astype(np.int64).clip(max=total - 1)
    chosen = torch.searchsorted(weights[order].cumsum(0), upload(marks, weights.device), right=True)
    return order[chosen]


def shuffled(count: int, seed: int, device: torch.device | str = "cpu") -> Tensor:
    """A random order of all pixels, for :func:`draw`. Shuffling is slow, so all pairs of a video share it."""
    return torch.from_numpy(np.random.default_rng(seed).permutation(count)).to(device)


def _in_steps(order: Tensor, random: np.random.Generator) -> Tensor:
    """Another permutation, so that two pairs do not choose the same groups of pixels."""
    step = int(random.integers(len(order)))
    while math.gcd(step, len(order)) != 1:
        step += 1
    return order[torch.arange(len(order), device=order.device) * step % len(order)]
