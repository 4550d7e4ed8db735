"""Draws pairs and their matches on the device, as OmniTrackFast does for CaDeX++.

What it adds to :class:`everypoint.motion.training.pairs.PairSampler`:

* At first, pairs start only from frames in the middle of the video. More frames join later.
* The second frame is drawn by its distance in time, in a window that does not grow. Pairs with few valid pixels are
  skipped.
* omega falls to one half at the largest gap, not to zero.
* Long-range matches form a separate table, whose rows are drawn regardless of their pair. (The published loader draws
  as many points per pair as the poorest pair has.)

A draw depends on (seed, step) only.
"""

from __future__ import annotations

from bisect import bisect_right

import numpy as np
import torch
from torch import Tensor

from everypoint.base.artifacts.matches import LONG_RANGE, Matches
from everypoint.config.models import CadexDraws
from everypoint.correspondences.filter.rows import chosen_rows
from everypoint.motion.training import schedules
from everypoint.motion.training.batches import Batch, Sampler, SamplingRun, between, mix, random_numbers
from everypoint.motion.training.pairs import PairSampler

_FIRSTS, _LONG = 2**62 + 1, 2**62 + 2  # not steps: random streams of first frames and of long-range matches
_TOP = 2.0**30  # integer weight of the most frequent gaps


class CadexSampler(PairSampler):
    """Draws rows with the flag LONG_RANGE apart from the others, and never holds them out.

    ``run.scale`` stretches the growth of the set of frames.
    Raises :class:`InputError` for a table without any row to train on.
    """

    window = 12  # largest gap
    omega_stretch = 1.5  # cos((g - 1) / window * pi / 3) is OmniMotion's omega for a window 1.5 times as large
    start_frames, grow_frames, grow_every = 20, 20, 100  # frames at the start; how many join, and after how many steps
    gap_sigma, gap_flat = 10.0, 4  # width of the normal density of gaps, which is flat up to a gap of 4
    min_valid = 0.01  # pairs with fewer valid pixels than this share of the frame are skipped, if others exist

    def __init__(self, matches: Matches, options: CadexDraws, run: SamplingRun) -> None:
        is_long = (matches.flags & LONG_RANGE) > 0
        dense = matches if is_long.all() else chosen_rows(matches, ~is_long)
        super().__init__(dense, options, run)
        self._firsts, self._longs = mix(run.seed, _FIRSTS), mix(run.seed, _LONG)
        self.long = None
        if is_long.any():
            long_range = chosen_rows(matches, is_long)
            self.long = Sampler(long_range, options, run)
            on_subject = run.subject.of_matches(long_range) if run.subject else None
            self._long_draws = self._in_one_group(np.ones(len(long_range), bool), on_subject)
        gaps = torch.arange(matches.frames, dtype=torch.float64).clamp(min=self.gap_flat)
        density = torch.exp(-0.5 * (gaps / self.gap_sigma) ** 2)
        self._by_gap = (density / density[0] * _TOP).ceil().long().to(self.device)

    def _prepare_frames(self, matches: Matches, rows: np.ndarray) -> None:
        rich = matches.valid_count >= self.min_valid * matches.size[0] * matches.size[1]
        near = np.abs(np.diff(matches.pairs, axis=1))[:, 0] <= self.window
        if (rows * rich * near).any():
            rows = rows * rich
        super()._prepare_frames(matches, rows)
        middle = (self.frames - 1) / 2
        nearest = self._nearest.cpu().numpy()
        reachable = np.flatnonzero(nearest <= self.largest_gap(0))
        off = np.abs(reachable - middle)
        order = np.argsort(off, kind="stable")
        self._off_sorted = off[order].tolist()
        self._from_middle = self._tensor(reachable[order])

    def allowed_gap(self, step: int) -> int:
        """The largest gap, the same at all steps."""
        return self.window

    def first_frames(self, step: int) -> int:
        """Number of frames from which pairs start at a step: those closest to the middle of the video, at least one."""
        active = schedules.grown(step, self.start_frames, self.grow_frames, self.grow_every, self.scale)
        return max(bisect_right(self._off_sorted, active / 2), 1)

    def _first_frames(self, step: int, uniform: Tensor, *, by_error: bool) -> Tensor:
        own = random_numbers(self._firsts, step, self.options.pairs, self.device)
        return self._from_middle[between(0, self.first_frames(step), own)]

    def _second_weights(self, away: Tensor, valid: Tensor) -> Tensor:
        return self._by_gap[away] * (valid > 0)

    def draw_long(self, step: int) -> Batch | None:
        """Long-range matches of a step, each with omega 1; None if the table has none."""
        if self.long is None:
            return None
        uniform = random_numbers(self._longs, step, self.long.options.long_points, self.device)
        return self.long.gather(self._long_draws.any_rows(uniform))
