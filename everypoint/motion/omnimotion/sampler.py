"""Draws pairs of frames and their matches on the device, as OmniMotion does, without host synchronisation.

Each step draws B pairs (id1, id2) and P matches per pair:

* At first, id1 takes all frames in turn, in a new random order each time. Later, frames are drawn in proportion to
  their accumulated error.
* id2 is a frame in a growing window around id1. Its weight is the number of valid pixels of the pair, except that the
  two adjacent frames have a fixed weight.
* Matches are rows of the table, drawn with replacement: evenly, or at first by the count maps if the table does not
  already follow them. Later, a share of them is drawn in proportion to their accumulated error, or to the error map of
  their frame (:mod:`everypoint.motion.omnimotion.error_maps`). Each of these draws can also favour the subject.

A draw depends only on (seed, step) and on the sampler's state, which are the errors.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Callable

import numpy as np
import torch
from torch import Tensor

from everypoint.base.artifacts.matches import Matches
from everypoint.config.models import RayDraws
from everypoint.errors import InputError
from everypoint.motion.omnimotion.count_maps import count_map_weights
from everypoint.motion.omnimotion.error_maps import EVERY_STEPS, MATCHES_PER_FRAME, ErrorMaps
from everypoint.motion.training import schedules
from everypoint.motion.training.batches import (
    EVEN_WEIGHT,
    Batch,
    RowDraws,
    SamplingRun,
    by_weight,
    mix,
    random_numbers,
    running_sums,
)
from everypoint.motion.training.pairs import PairSampler

_TURNS = 2**62  # not a step: random stream of the orders of frames
_SECOND_TOP = 2.0**40  # integer weight that stands for a share of 1
DRAWN_PER_MEASURED = 4  # matches that training draws for each one that a sweep or an error map measures, at least
ERROR_MEMORY = 0.7  # weight of the past in the running mean of a match's error
FLOOR = 0.02  # least weight of a match or frame, as a share of the largest, so that all can be drawn
_TOP = 32_000  # largest weight of a match; with the floor added it still fits int16
_FRAME_TOP = 2**30  # largest weight of a frame
_UNSEEN = -1.0  # error of a match that was never measured
_SAMPLE = 100_000  # matches from which the quantile is estimated


class RaySampler(PairSampler):
    """OmniMotion's choice of frames, and its hard mining. ``run.scale`` stretches the growth of the window."""

    start_interval, grow_every = 20, 2000  # largest gap at the start, and published steps after which it grows by one
    adjacent_floor = 0.5  # fixed weight of each adjacent frame; the others in the window add up to 1
    hard_start = 0.2  # share of the steps after which errors guide the draws
    hard_quantile = 0.98  # errors above this quantile are clipped to it: the worst matches are wrong

    def __init__(self, matches: Matches, options: RayDraws, run: SamplingRun) -> None:
        super().__init__(matches, options, run)
        self._turns = mix(self.seed, _TURNS)
        self._hard_from = schedules.step_of(self.hard_start, run.steps)
        self.by_maps = bool(options.hard_share) and options.mining == "error-maps"
        if self.by_maps:
            interval = options.maps_every or max(1, round(EVERY_STEPS * run.scale))
            self._hard_from = interval  # the first maps start hard mining
            drawn, adjacent = interval * options.pairs * options.points, _adjacent_rows(matches, self._trainable)
            affordable = max(drawn // DRAWN_PER_MEASURED, MATCHES_PER_FRAME * matches.frames)
            self._adjacent = self._tensor(adjacent[:: -(-len(adjacent) // affordable)])
            self._size = matches.size
        self._hard_points = self._tensor(_spread(options.points, options.hard_share))
        self._count_maps = self._errors = None
        if run.count_maps:
            self._count_maps = self._by_pair.weighted(count_map_weights(matches, self._trainable, self.device))
        if options.hard_share:
            first_frame, trainable = self.pairs[:, 0].contiguous(), self._tensor(self._trainable)
            self._errors = MatchErrors(self._by_pair, first_frame, self.frames, trainable, quantile=self.hard_quantile)

    def allowed_gap(self, step: int) -> int:
        """The largest gap at a step."""
        return schedules.grown(step, self.start_interval, 1, self.grow_every, self.scale)

    def mines(self, step: int) -> bool:
        """Whether a step draws in proportion to accumulated errors."""
        return self._errors is not None and step >= self._hard_from

    def sweep_rows(self, part: int, parts: int) -> Tensor:
        """Every ``parts``-th trainable row, from ``part`` on; the last row fills up parts that are shorter."""
        rows = len(self.all_rows)
        places = torch.arange(part, part + parts * -(-rows // parts), parts, device=self.device)
        return self.all_rows[places.clamp_(max=rows - 1)]

    def fold(self, batch: Batch, error: Tensor) -> None:
        """Update the running means with the errors [R] (px) of a batch, except where omega is 0."""
        if self._errors is not None and not self.by_maps:
            self._errors.fold(batch.rows, error, batch.omega > 0)

    def refresh_after(self, step: int) -> None:
        """Update the error-weighted tables if this step is due."""
        done = step + 1
        due = done == self._hard_from or (done > self._hard_from and done % self.options.refresh == 0)
        if self._errors is not None and due:
            self._errors.refresh()

    def update_maps_after(self, step: int, errors_of: Callable[[Tensor], Tensor]) -> None:
        """Weight all matches by new error maps if this step is due. ``errors_of`` measures rows of the table."""
        if self._errors is not None and (step + 1) % self._hard_from == 0:
            maps = ErrorMaps(self.gather(self._adjacent), errors_of(self._adjacent), self.frames, self._size)
            frames = self.pairs[:, 0].repeat_interleave(self.offsets.diff(), output_size=len(self.xy_i))
            self._errors.replace(maps.at(self.xy_i, frames))

    def note_sweep(self, rows: Tensor, error: Tensor) -> None:
        """Replace the running means of rows [R] by current errors [R], and update the error-weighted tables."""
        if self._errors is not None:
            self._errors.fold(rows, error, torch.ones_like(rows, dtype=torch.bool), memory=0.0)
            self._errors.refresh()

    def state(self) -> dict[str, Tensor]:
        return {} if self._errors is None else self._errors.state()

    def load_state(self, state: dict[str, Tensor]) -> None:
        if self._errors is not None:
            self._errors.load_state(state)

    def _first_frames(self, step: int, uniform: Tensor, *, by_error: bool) -> Tensor:
        gap = self.largest_gap(step)
        return self._errors.frames(self._nearest <= gap, uniform) if by_error else self._in_turn(step, gap)

    def _second_weights(self, away: Tensor, valid: Tensor) -> Tensor:
        """Weights of id2: normalised over the window, then those of adjacent frames set."""
        share = valid / valid.sum(1, keepdim=True).double()
        share = torch.where((away == 1) & (valid > 0), self.adjacent_floor, share)
        return (share * _SECOND_TOP).ceil().long()

    def _rows(self, step: int, pair: Tensor, uniform: Tensor, *, by_error: bool) -> Tensor:
        if self._count_maps is not None and not self.mines(step):  # they end with hard mining, also for candidates
            return self._count_maps.rows(pair, uniform)
        even = super()._rows(step, pair, uniform, by_error=False)
        return torch.where(self._hard_points, self._errors.rows(pair, uniform), even) if by_error else even

    def _in_turn(self, step: int, gap: int) -> Tensor:
        """id1 [B]: the next B frames of an endless sequence of random orders."""
        pairs, frames = self.options.pairs, bisect_right(self._nearest_sorted, gap)
        start = step * pairs
        orders = []
        for turn in range(start // frames, (start + pairs - 1) // frames + 1):
            order = random_numbers(self._turns, turn, frames, self.device).argsort()
            orders.append(self._by_nearest[:frames][order])
        return torch.cat(orders)[start % frames : start % frames + pairs]


def _adjacent_rows(matches: Matches, trainable: np.ndarray) -> np.ndarray:
    """The trainable rows that lead to the next frame, or from the last frame to the one before."""
    i, j = matches.pairs.T.astype(np.int64)
    adjacent = j == np.where(i + 1 < matches.frames, i + 1, i - 1)
    rows = np.flatnonzero(adjacent[matches.rows_pair] & trainable)
    if not len(rows):
        cure = "add 1 to flow.gaps, or set model.sampler.mining to accumulated"
        raise InputError("error maps need matches between neighbouring frames", cure=cure)
    return rows


def _spread(points: int, share: float) -> np.ndarray:
    """Which points of a pair are drawn by error: bool [P], evenly spread."""
    hard = round(points * share)
    return np.diff(np.arange(points + 1) * hard // points) > 0


class MatchErrors:
    """Running means of the errors [M], and the weights that each refresh derives from them.

    An unmeasured match gets the mean weight of its pair, or of all matches if nothing of its pair was measured. The
    weight of a frame is the mean clipped error of the measured matches that start in it.

    Args:
        by_pair: the rows of each of P pairs.
        first_frame: int64 [P], frame i of each pair.
        frames: T.
        trainable: bool [M]; other matches are never drawn and enter no mean.
        quantile: errors above this quantile are clipped to it.
    """

    def __init__(
        self, by_pair: RowDraws, first_frame: Tensor, frames: int, trainable: Tensor, *, quantile: float
    ) -> None:
        self.quantile = quantile
        self._offsets, self._first_frame, self._trainable = by_pair.offsets, first_frame, trainable
        self.error = torch.full(trainable.shape, _UNSEEN, device=trainable.device)  # float32 [M], px
        self.frame_weight = torch.ones(frames, dtype=torch.int64, device=trainable.device)
        self._draws = by_pair
        self._weigh(EVEN_WEIGHT * trainable)

    def fold(self, rows: Tensor, error: Tensor, counts: Tensor, memory: float = ERROR_MEMORY) -> None:
        """Update the running means of rows [R] with errors [R] (px), where ``counts`` bool [R].

        A row that occurs several times is updated once with its mean, so the result does not depend on the order.
        """
        rows, order = rows.sort(stable=True)
        error, counts = error.detach()[order], counts[order]
        begins = torch.ones_like(counts)
        begins[1:] = rows[1:] != rows[:-1]
        group = begins.cumsum(0) - 1
        total = torch.zeros(len(rows), dtype=torch.float64, device=rows.device)
        number = torch.zeros_like(total).index_add_(0, group, counts.double())[group]
        total = total.index_add_(0, group, torch.where(counts, error, 0).double())[group]
        past = self.error[rows]
        mean = (total / number.clamp(min=1)).float()
        folded = torch.where(past < 0, mean, torch.lerp(mean, past, memory))
        self.error[rows] = torch.where(number > 0, folded, past)

    def refresh(self) -> None:
        """Derive the weights of matches and frames from the current running means."""
        seen = (self.error >= 0) & self.error.isfinite() & self._trainable
        self._set_weights(seen, self._limit(seen), FLOOR)

    def replace(self, error: Tensor) -> None:
        """Weight matches and frames in plain proportion to these errors [M], without memory or clipping."""
        error = error.nan_to_num(0, 0)  # a diverged model must not give invalid weights, and so invalid rows
        self.error.copy_(error)
        self._set_weights(self._trainable, error.max().clamp(min=1e-6), 1 / _TOP)

    def _set_weights(self, seen: Tensor, limit: Tensor, least: float) -> None:
        level = (torch.minimum(self.error, limit) * (_TOP / limit)).round().long() * seen
        sums, numbers = (running_sums(values)[self._offsets].diff() for values in (level, seen.long()))  # [P]
        everywhere = sums.sum() / numbers.sum().clamp(min=1)
        usual = torch.where(numbers > 0, sums / numbers.clamp(min=1), everywhere).round().long()
        usual = usual.repeat_interleave(self._offsets.diff(), output_size=len(level))
        floor = round(least * _TOP)
        self._weigh((torch.where(seen, level, usual) + floor) * self._trainable)
        self.frame_weight = self._frame_weights(sums, numbers, everywhere, least)

    def _weigh(self, weights: Tensor) -> None:
        """Draw by these weights [M] from now on. A checkpoint has them as they are before the subject is favoured."""
        self._weights, self._draws = weights.short(), self._draws.weighted(weights.long())

    def rows(self, pair: Tensor, uniform: Tensor) -> Tensor:
        """Rows [B, n] of pairs [B] in proportion to their weights, from float64 numbers [B, n] in [0, 1)."""
        return self._draws.rows(pair, uniform)

    def frames(self, eligible: Tensor, uniform: Tensor) -> Tensor:
        """Frames [n] among ``eligible`` bool [T] (at least one) by weight, from numbers [n] in [0, 1)."""
        return by_weight(self.frame_weight * eligible, uniform)

    def state(self) -> dict[str, Tensor]:
        """Running means, and the weights of the last refresh (int16 holds them)."""
        return {"error": self.error, "weight": self._weights, "frame_weight": self.frame_weight}

    def load_state(self, state: dict[str, Tensor]) -> None:
        self.error.copy_(state["error"])
        self.frame_weight = state["frame_weight"].to(self.error.device)
        self._weigh(state["weight"].to(self.error.device))

    def _limit(self, seen: Tensor) -> Tensor:
        """The quantile (linear between ranks) of a spread sample of the errors ``seen`` bool [M]; a scalar > 0.

        torch.quantile cannot leave out unseen errors.
        """
        step = max(1, len(seen) // _SAMPLE)
        sample = torch.where(seen, self.error, torch.inf)[::step].sort().values  # unseen errors come last
        rank = self.quantile * (seen[::step].sum() - 1).clamp(min=0).double()
        low, high = sample[torch.stack([rank.floor(), rank.ceil()]).long()].unbind()
        limit = torch.lerp(low, high, (rank - rank.floor()).float())
        return torch.where(seen[::step].any(), limit, 0).clamp(min=1e-6)

    def _frame_weights(self, sums: Tensor, numbers: Tensor, everywhere: Tensor, least: float) -> Tensor:
        """int64 [T] from sums and numbers of measured matches by pair [P]."""
        total, number = (
            torch.zeros_like(self.frame_weight).index_add_(0, self._first_frame, part) for part in (sums, numbers)
        )
        mean = torch.where(number > 0, total / number.clamp(min=1), everywhere)
        share = mean / mean.max().clamp(min=1) + least
        return (share * _FRAME_TOP).round().long()
