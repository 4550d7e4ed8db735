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

import numpy as np

from everypoint.config.matches import MatchOptions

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


def draw(weights: np.ndarray, limit: int, seed: int, pair: tuple[int, int]) -> np.ndarray:
    """Draw M rows of one pair, enough that the lightest pixel appears once on average, but at most K.

    The result depends only on the arguments, so the order of pairs does not matter.

    Args:
        weights: float64 [n], positive weight of each valid pixel.
        limit: largest number of rows K.
        seed: seed of the run.
        pair: frames (i, j).

    Returns:
        int64 [M], indices into ``weights`` in random order, so that the first rows are a smaller sample. An index is
        repeated only if its pixel has more than 1 / M of the total weight.
    """
    if not len(weights):
        return np.empty(0, np.int64)
    rows = int(min(limit, np.ceil(weights.sum() / weights.min() - 1e-9)))
    random = np.random.default_rng([seed, *pair])
    order = random.permutation(len(weights))
    cumulated = np.cumsum(weights[order])
    marks = (random.permutation(rows) + random.random()) * (cumulated[-1] / rows)
    chosen = np.searchsorted(cumulated, marks, side="right")
    return order[np.minimum(chosen, len(weights) - 1)]
