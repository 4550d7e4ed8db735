"""Draws matches on the device for the kind planes, without host synchronisation. Draws depend only on (seed, step).

A batch has three parts of fixed size: matches of neighbouring frames, matches drawn by motion, and evenly drawn ones.
"""

from __future__ import annotations

import numpy as np
import torch
from torch import Tensor

from everypoint.artifacts.matches import Matches
from everypoint.config.models import PlanesDraws
from everypoint.motion.optimize.draws import Batch, Course, Sampler, between, random_numbers

MOTION_QUANTILE = 0.9  # motion above this quantile is clipped to it: such matches are wrong


class MatchSampler(Sampler):
    """``motion`` [M] is the distance of each match from the camera's motion (see warmstart), in any unit."""

    adjacent_share = 0.2  # share of draws from pairs of neighbouring frames
    motion_share = 0.4  # share of draws in proportion to ``motion``

    def __init__(self, matches: Matches, options: PlanesDraws, course: Course, motion: np.ndarray) -> None:
        super().__init__(matches, options, course)
        gap = np.abs(matches.pairs[:, 0] - matches.pairs[:, 1])[matches.rows_pair]
        self.adjacent_rows = self._tensor(np.flatnonzero(self._trainable & (gap == 1)))
        self._motion_table = _cumulated(self._tensor(motion.astype(np.float32)), self._tensor(self._trainable))
        adjacent = round(options.batch * self.adjacent_share) if len(self.adjacent_rows) else 0
        moving = min(round(options.batch * self.motion_share), options.batch - adjacent)
        self._parts = [adjacent, moving, options.batch - adjacent - moving]

    def draw(self, step: int) -> Batch:
        """The batch of a step."""
        adjacent, motion, even = random_numbers(self.seed, step, self.options.batch, self.device).split(self._parts)
        parts = (
            self.all_rows[between(0, len(self.all_rows), even)],
            self.adjacent_rows[between(0, len(self.adjacent_rows), adjacent)],
            torch.searchsorted(self._motion_table, motion, right=True),  # skips rows of weight zero
        )
        return self.gather(torch.cat(parts))


def _cumulated(weight: Tensor, trainable: Tensor) -> Tensor:
    """Cumulative distribution [M] float64 of the ``trainable`` rows by clipped weight [M]."""
    sample = weight[:: max(1, len(weight) // 100_000)]
    limit = torch.quantile(sample, MOTION_QUANTILE).clamp(min=1e-6)
    clipped = torch.minimum(weight, limit) + 0.02 * limit  # the floor keeps every row reachable
    total = torch.cumsum((clipped * trainable).double(), 0)
    return total / total[-1]
