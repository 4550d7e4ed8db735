"""Hard mining on long tracks, by the same two rules as on a table of matches.

It is used only with ``sampler.mining``. Finished models record ``hard_share: 0.5``, which never acted, so activating it
would change the preset under the same key.
"""

from collections.abc import Callable
from typing import override

import torch
from torch import Tensor

from everypoint.base.artifacts.long_tracks import LongTracks
from everypoint.config.models import RayDraws
from everypoint.motion.omnimotion.error_maps import MATCHES_PER_FRAME, ErrorMaps
from everypoint.motion.omnimotion.sampler import MatchErrors, RaySampler
from everypoint.motion.on_tracks.sampler import TrackSampler
from everypoint.motion.training import schedules
from everypoint.motion.training.batches import Batch, SamplingRun


class MiningTrackSampler(TrackSampler):
    """Also draws the starts of matches by their error. All errors count as equal in the first fifth of the run."""

    def __init__(self, tracks: LongTracks, count: int, run: SamplingRun, options: RayDraws) -> None:
        super().__init__(tracks, count, run)
        self._options = options
        self._by_maps = options.mining == "error-maps"
        self._period = max(1, schedules.step_of(RaySampler.hard_start, run.steps))
        self._pair = self.rows.new_zeros(1)  # all rows compete, as the matches of a single pair do
        trainable = torch.zeros_like(self._visible).index_fill_(0, self.rows, True)
        self._errors = MatchErrors(self._draws, self._pair, 1, trainable, quantile=RaySampler.hard_quantile)
        adjacent = self.rows[~self._to_next_frame(self.rows).occluded]
        self._adjacent = adjacent[:: len(adjacent) // (MATCHES_PER_FRAME * tracks.frames) | 1]

    def draw_hard(self, step: int, count: int | None = None) -> Batch:
        """The batch of a step, with the share ``hard_share`` drawn by error."""
        which, where = self._numbers(step, count)
        hard = round(len(which) * self._options.hard_share)
        rows = torch.cat([self._errors.rows(self._pair, which[None, :hard])[0], self._draws.any_rows(which[hard:])])
        return self._matches(step, rows, where)

    def fold(self, batch: Batch, error: Tensor) -> None:
        """Update the running means with the errors [B] in px of the visible matches."""
        if not self._by_maps:
            self._errors.fold(batch.rows, error, ~batch.occluded)

    def refresh_after(self, step: int, errors_of: Callable[[Batch], Tensor]) -> None:
        """Update the weights if this step is due. ``errors_of`` measures matches with the current model."""
        done = step + 1
        if not self._by_maps:
            if done == self._period or (done > self._period and done % self._options.refresh == 0):
                self._errors.refresh()
        elif done % self._period == 0 and len(self._adjacent):
            measured = self._to_next_frame(self._adjacent)
            maps = ErrorMaps(measured, errors_of(measured), self._tracks.frames, self._tracks.size)
            frames = self._first[:, None] + torch.arange(self._span, device=self.device)
            self._errors.replace(maps.at(self._xy, frames.ravel()))

    def _to_next_frame(self, rows: Tensor) -> Batch:
        column = rows % self._span
        return self._batch(rows, torch.where(column + 1 < self._span, column + 1, column - 1))

    @override
    def state(self) -> dict[str, Tensor]:
        return self._errors.state()

    @override
    def load_state(self, state: dict[str, Tensor]) -> None:
        self._errors.load_state(state)
