"""Draws matches from long tracks on the device, without host synchronisation. Draws depend only on (seed, step)."""

import functools
from typing import override

import numpy as np
import torch
from torch import Tensor

from everypoint.base.artifacts.long_tracks import LongTracks
from everypoint.motion.training.batches import BaseSampler, Batch, SamplingRun, between, held_out, random_numbers
from everypoint.supervision.long_tracks.camera import camera_of

GROWING = 1 / 3  # share of the steps in which the largest gap grows from 2 frames to the whole track


class TrackSampler(BaseSampler):
    """A match starts at a visible point of a track, and ends in another frame of that track, visible or not.

    A row is a track's number times the span, plus a column. ``count`` matches are drawn per step, and gaps grow over
    the run's steps.
    """

    def __init__(self, tracks: LongTracks, count: int, run: SamplingRun) -> None:
        super().__init__(run)
        self.count, self._steps, self._span = count, run.steps, tracks.span
        self._xy, self._visible = self._tensor(tracks.xy.reshape(-1, 2)), self._tensor(tracks.visible.ravel())
        self._first = self._tensor(tracks.first)
        usable = tracks.visible & (tracks.visible.sum(1, keepdims=True) > 1)
        apart = held_out(len(usable) + 1, run.holdout)[1:, None] & (usable.any(1).sum() > 100)
        self.rows, self.held_out = (self._tensor(np.flatnonzero(usable & part)) for part in (~apart, apart))
        on_subject = run.subject.of_tracks(tracks).ravel() if run.subject else None
        self._draws = self._in_one_group((usable & ~apart).ravel(), on_subject)
        last = tracks.span - 1 - tracks.visible[:, ::-1].argmax(1)
        self._ends = self._tensor(np.stack([tracks.visible.argmax(1), last]))
        self._tracks = tracks
        self.first_gap = 2  # the largest gap of step 0, in frames

    @functools.cached_property
    def camera(self) -> np.ndarray:
        """Affine maps [T, 3, 3] from index points of every frame into one plane."""
        return camera_of(self._tracks)

    def draw(self, step: int, count: int | None = None) -> Batch:
        """The batch of a step."""
        which, where = self._numbers(step, count)
        return self._matches(step, self._draws.any_rows(which), where)

    @override
    def candidates(self, step: int, factor: int) -> tuple[Batch, int]:
        groups = 1  # matches are not tied to pairs of frames, so all compete with each other
        return self.draw(step, factor * self.count), groups

    def _numbers(self, step: int, count: int | None) -> Tensor:
        return random_numbers(self.seed, step, 2 * (count or self.count), self.device).view(2, -1)

    def _matches(self, step: int, rows: Tensor, where: Tensor) -> Batch:
        """Pair each row with a random other frame of its track, within a gap that grows with the step."""
        span = self._span
        column = rows % span
        gap = self.first_gap + int(span * step / (GROWING * self._steps))
        other = between((column - gap).clamp(min=0), (column + gap).clamp(max=span - 1), where)
        return self._batch(rows, other + (other >= column))

    def gather(self, rows: Tensor) -> Batch:
        """Matches from rows [R] to the farther visible end of their tracks."""
        first, last = self._ends[:, rows // self._span]
        return self._batch(rows, torch.where(2 * (rows % self._span) > first + last, first, last))

    def _batch(self, rows: Tensor, other: Tensor) -> Batch:
        track = rows // self._span
        first, partner = self._first.index_select(0, track), track * self._span + other
        xy_i, xy_j = self._xy.index_select(0, rows), self._xy.index_select(0, partner)
        visible = self._visible.index_select(0, partner)
        i, j = first + rows - track * self._span, first + other
        return Batch(rows, i, j, xy_i, xy_j, visible.float(), torch.zeros_like(visible), ~visible)
