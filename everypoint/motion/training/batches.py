"""Shared by the samplers: the matches on the device, random streams of (seed, step), and draws by integer weights.

Weights are integers so that running sums are exact on every device and in every order of addition. Rows of weight zero
are therefore never drawn, and equal states give equal draws.
"""

from __future__ import annotations

import copy
import functools
from typing import Any, NamedTuple

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from everypoint.base.artifacts.matches import OCCLUDED, Matches
from everypoint.correspondences.filter.reservoir import subject_factor
from everypoint.motion.training.camera import camera_affines
from everypoint.supervision.subject import Subject

_GOLDEN = 2654435761  # Knuth's multiplier; it spreads the held-out rows evenly
EVEN_WEIGHT = 256  # of a row, if all are alike; so a factor on it is hardly rounded


class SamplingRun(NamedTuple):
    """What a sampler must know about the run."""

    seed: int  # of all draws
    steps: int  # length of the run
    scale: float  # stretches published steps (see :mod:`everypoint.motion.training.schedules`)
    holdout: float = 0.0  # share of rows that are never drawn
    device: torch.device | str = "cpu"  # of the matches and of all draws
    count_maps: bool = False  # whether the table is an even sample, so that the sampler must apply the count maps
    subject: Subject | None = None  # None: its matches are drawn like all others
    subject_share: float = 0.0  # of a batch, at least


class Batch(NamedTuple):
    """Matches of one step. In a swapped match, i and j are those of the table in reverse order."""

    rows: Tensor  # int64 [R], rows of the matches table
    i: Tensor  # int64 [R], frame of the point
    j: Tensor  # int64 [R], frame of the match
    xy_i: Tensor  # float32 [R, 2], index coordinates
    xy_j: Tensor  # float32 [R, 2]
    omega: Tensor  # float32 [R], weight of the match; 0: no match in this direction
    swapped: Tensor  # bool [R]
    occluded: Tensor  # bool [R], the point is hidden in frame j, or in frame i of a swapped match


class BaseSampler:
    """What samplers of matches and of long tracks share."""

    def __init__(self, run: SamplingRun) -> None:
        self.seed, self.scale, self.device = run.seed, run.scale, torch.device(run.device)
        self._subject_share = run.subject_share

    def _tensor(self, array: np.ndarray) -> Tensor:
        return torch.from_numpy(np.ascontiguousarray(array)).to(self.device)

    def _in_one_group(self, is_drawn: np.ndarray, on_subject: np.ndarray | None) -> RowDraws:
        """Draws the rows that ``is_drawn`` bool [M] marks. They are equally likely, unless the subject is favoured."""
        offsets, favoured = np.array([0, len(is_drawn)]), None if on_subject is None else self._tensor(on_subject)
        draws = RowDraws(self._tensor(offsets), favoured, self._subject_share)
        return draws.weighted(EVEN_WEIGHT * self._tensor(is_drawn))

    def candidates(self, step: int, factor: int) -> tuple[Batch, int]:
        """``factor`` times a step's matches without hard mining, and the number of equal groups that a batch has."""
        raise NotImplementedError

    def state(self) -> dict[str, Tensor]:
        """What draws depend on besides (seed, step); a checkpoint needs it to resume exactly."""
        return {}

    def load_state(self, state: dict[str, Tensor]) -> None:
        """Restore a :meth:`state`."""


class Sampler(BaseSampler):
    """Holds a table of matches on the device. Subclasses draw batches of the size that ``options`` gives."""

    def __init__(self, matches: Matches, options: Any, run: SamplingRun) -> None:
        super().__init__(run)
        self.options, self.frames = options, matches.frames
        self.pairs, self.offsets = (self._tensor(of.astype(np.int64)) for of in (matches.pairs, matches.offsets))
        self.xy_i, self.xy_j = self._tensor(matches.xy_i), self._tensor(matches.xy_j)
        self.occluded = self._tensor((matches.flags & OCCLUDED) > 0)
        self._trainable = ~held_out(len(matches), run.holdout)
        self.held_out = self._tensor(np.flatnonzero(~self._trainable))
        self.all_rows = self._tensor(np.flatnonzero(self._trainable))  # grouped by pair, as the table
        self._table = matches

    @functools.cached_property
    def camera(self) -> np.ndarray:
        """Affine maps [T, 3, 3] from index points of every frame into one plane."""
        return camera_affines(self._table)

    def gather(self, rows: Tensor) -> Batch:
        """The matches of given rows [R], none swapped, each with omega 1."""
        pair = torch.searchsorted(self.offsets, rows.contiguous(), right=True) - 1  # skips pairs without rows
        i, j = self.pairs[pair].unbind(-1)
        xy_i, xy_j, occluded = self.xy_i[rows], self.xy_j[rows], self.occluded[rows]
        return Batch(rows, i, j, xy_i, xy_j, torch.ones_like(xy_i[:, 0]), torch.zeros_like(occluded), occluded)


class RowDraws:
    """Draws rows of a table in proportion to integer weights, within groups such as the pairs of frames.

    Where the subject has less than ``share`` of a group's weight, the weights of its rows are raised by a common
    factor, up to ``MAX_SUBJECT_FACTOR``. So the subject and the rest each keep their proportions, such as those of
    hard mining. Call :meth:`weighted` before drawing.

    Args:
        offsets: int64 [G + 1]; the rows offsets[g]:offsets[g + 1] form group g.
        on_subject: bool [M]. None: no row is favoured.
        share: of the subject.
    """

    def __init__(self, offsets: Tensor, on_subject: Tensor | None = None, share: float = 0.0) -> None:
        self.offsets, self._on_subject, self._share = offsets, on_subject, share
        self._sums = offsets.new_empty(0)  # the running sums of the weights

    def weighted(self, weights: Tensor) -> RowDraws:
        """The same groups and subject, with the weights int64 [M]."""
        if self._on_subject is not None:
            own, total = (running_sums(of)[self.offsets].diff() for of in (weights * self._on_subject, weights))
            factor = subject_factor(own, total, self._share)
            factor = factor.repeat_interleave(self.offsets.diff(), output_size=len(weights))
            weights = torch.where(self._on_subject, (weights * factor).long(), weights)
        draws = copy.copy(self)
        draws._sums = running_sums(weights)
        return draws

    def rows(self, group: Tensor, uniform: Tensor) -> Tensor:
        """Rows [B, n] of groups [B], from float64 numbers [B, n] in [0, 1)."""
        ends = self._sums[self.offsets]
        marks = between(ends[group, None], ends[group + 1, None], uniform)
        return torch.searchsorted(self._sums, marks, right=True) - 1

    def any_rows(self, uniform: Tensor) -> Tensor:
        """Rows [n] of all groups, from float64 numbers [n] in [0, 1)."""
        return torch.searchsorted(self._sums, between(0, self._sums[-1], uniform), right=True) - 1


def mix(seed: int, step: int) -> int:
    """A 63-bit seed from (seed, step), different for neighbours (splitmix64's finaliser)."""
    value = (seed * 0x9E3779B97F4A7C15 + step + 1) % 2**64
    value = (value ^ (value >> 30)) * 0xBF58476D1CE4E5B9 % 2**64
    value = (value ^ (value >> 27)) * 0x94D049BB133111EB % 2**64
    return (value ^ (value >> 31)) >> 1


def random_numbers(seed: int, step: int, count: int, device: torch.device) -> Tensor:
    """Float64 numbers [count] in [0, 1) that depend only on (seed, step)."""
    generator = torch.Generator(device).manual_seed(mix(seed, step))
    return torch.rand(count, generator=generator, device=device, dtype=torch.float64)


def held_out(rows: int, share: float) -> np.ndarray:
    """Which rows are never trained on: bool [rows], the same for every seed."""
    return (np.arange(rows, dtype=np.uint64) * _GOLDEN % 2**32) < share * 2**32


def between(start: Tensor | int, stop: Tensor | int, uniform: Tensor) -> Tensor:
    """Integers in [start, stop) from float64 numbers in [0, 1); all broadcast. Exact while stop - start < 2^52."""
    return start + (uniform * (stop - start)).long()


def by_weight(weight: Tensor, uniform: Tensor) -> Tensor:
    """Indices [..., n] drawn in proportion to integer weights [..., N], from float64 numbers [..., n] in [0, 1).

    Each row of weights must have a positive sum.
    """
    cumulated = weight.cumsum(-1)
    marks = between(0, cumulated[..., -1:], uniform)
    return torch.searchsorted(cumulated, marks, right=True)


def running_sums(values: Tensor) -> Tensor:
    """Sums [M + 1] of the first 0 ... M of integers [M]."""
    return F.pad(values.cumsum(0), (1, 0))
