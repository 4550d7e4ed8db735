"""The draw of pairs of frames and of their matches, which the samplers of OmniMotion and CaDeX++ share.

Each step draws B pairs and P matches per pair, with replacement. Half of the pairs are swapped. If the second frame
hides a point, it has no match in the other direction, and its omega is 0.

Pairs without a trainable row are never drawn. A frame without a pair in the window waits until that is large enough.
"""

from typing import Any, override

import numpy as np
import torch
from torch import Tensor

from everypoint.base.artifacts.matches import Matches
from everypoint.errors import ArtifactError, InputError
from everypoint.motion.training.batches import (
    EVEN_WEIGHT,
    Batch,
    RowDraws,
    Sampler,
    SamplingRun,
    between,
    by_weight,
    random_numbers,
)


class PairSampler(Sampler):
    """Draws batches of R = B * P matches, pair by pair. A subclass chooses the window and both frames of each pair.

    Raises :class:`InputError` if the table has no row to train on, and :class:`ArtifactError` if it lists a pair twice.
    """

    omega_stretch = 1.0  # omega falls to 0 at this multiple of the largest gap

    def __init__(self, matches: Matches, options: Any, run: SamplingRun) -> None:
        super().__init__(matches, options, run)
        first = np.concatenate([[0], np.cumsum(self._trainable)])[matches.offsets]  # of each pair in ``all_rows``
        self._first = self._tensor(first)
        self._prepare_frames(matches, np.diff(first))
        on_subject = self._tensor(run.subject.of_matches(matches)) if run.subject else None
        self._by_pair = RowDraws(self.offsets, on_subject, run.subject_share)
        self._favouring = self._by_pair.weighted(EVEN_WEIGHT * self._tensor(self._trainable)) if run.subject else None

    def _prepare_frames(self, matches: Matches, rows: np.ndarray) -> None:
        """Build the tables of candidates per frame from the number of trainable rows [P] per pair."""
        i, j = matches.pairs.T.astype(np.int64)
        if len(np.unique(i * matches.frames + j)) < len(i):
            raise ArtifactError("the table of matches is damaged", "it names a pair twice", "delete it and run again")
        use = (rows > 0) & (i != j)
        if not use.any():
            raise InputError("there is no match to train on", cure="look at filter.json")
        valid = np.zeros((matches.frames, matches.frames), np.int64)  # 0: never drawn
        valid[i[use], j[use]] = np.maximum(matches.valid_count[use], 1)
        pair_of = np.full_like(valid, -1)
        pair_of[i[use], j[use]] = np.flatnonzero(use)
        nearest = np.full(matches.frames, np.iinfo(np.int64).max)  # smallest gap of each frame's candidates
        np.minimum.at(nearest, i[use], np.abs(i - j)[use])
        order = np.argsort(nearest, kind="stable")[: np.count_nonzero(valid.any(1))]
        self._nearest_sorted = nearest[order].tolist()
        self._valid, self._pair_of, self._nearest, self._by_nearest = map(
            self._tensor, (valid, pair_of, nearest, order)
        )

    def allowed_gap(self, step: int) -> int:
        """The largest gap that the method allows at a step."""
        raise NotImplementedError

    def largest_gap(self, step: int) -> int:
        """Half-width of the window at a step, within the video; at least the smallest available gap."""
        return max(min(self.allowed_gap(step), self.frames - 1), self._nearest_sorted[0])

    def draw(self, step: int) -> Batch:
        """The batch of a step."""
        return self._draw(step, self.options.points, by_error=self.mines(step))

    @override
    def candidates(self, step: int, factor: int) -> tuple[Batch, int]:
        return self._draw(step, factor * self.options.points, by_error=False), self.options.pairs

    def mines(self, step: int) -> bool:
        """Whether a step draws in proportion to the model's errors."""
        return False

    def _draw(self, step: int, points: int, *, by_error: bool) -> Batch:
        pairs, gap = self.options.pairs, self.largest_gap(step)
        uniform = random_numbers(self.seed, step, pairs * (3 + points), self.device)
        u_first, u_second, u_swap, u_point = uniform.split([pairs, pairs, pairs, pairs * points])
        first = self._first_frames(step, u_first, by_error=by_error)
        away = (torch.arange(self.frames, device=self.device) - first[:, None]).abs()  # [B, T]
        weights = self._second_weights(away, self._valid[first] * (away <= gap))
        pair = self._pair_of[first, by_weight(weights, u_second[:, None])[:, 0]]
        rows = self._rows(step, pair, u_point.reshape(pairs, points), by_error=by_error)
        return self._batch(rows.flatten(), (u_swap < 0.5).repeat_interleave(points, output_size=pairs * points), gap)

    def _first_frames(self, step: int, uniform: Tensor, *, by_error: bool) -> Tensor:
        """The first frames [B] of the pairs, from numbers [B] in [0, 1). Each must have a pair within the window."""
        raise NotImplementedError

    def _second_weights(self, away: Tensor, valid: Tensor) -> Tensor:
        """Integer weights [B, T] of the second frames, from their gaps and their valid pixels; 0 without any."""
        raise NotImplementedError

    def _rows(self, step: int, pair: Tensor, uniform: Tensor, *, by_error: bool) -> Tensor:
        """Rows [B, P] of pairs [B], from numbers [B, P] in [0, 1). By default, only the subject is favoured."""
        if self._favouring:
            return self._favouring.rows(pair, uniform)
        return self.all_rows[between(self._first[pair, None], self._first[pair + 1, None], uniform)]

    def _batch(self, rows: Tensor, swapped: Tensor, gap: float) -> Batch:
        _, i, j, xy_i, xy_j, *_, occluded = self.gather(rows)
        omega = torch.cos(((i - j).abs() - 1) * (torch.pi / 2 / (self.omega_stretch * gap))) * ~(swapped & occluded)
        i, j = torch.where(swapped, j, i), torch.where(swapped, i, j)
        xy_i, xy_j = torch.where(swapped[:, None], xy_j, xy_i), torch.where(swapped[:, None], xy_i, xy_j)
        return Batch(rows, i, j, xy_i, xy_j, omega, swapped, occluded)
