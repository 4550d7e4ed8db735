"""Tracks through the temporal windows of a long video's model.

A point passes from one window to the next in the middle of their shared frames, and is compared with its query there,
as in :mod:`everypoint.windows.tracker`. A drift that shows there is undone over the whole window before. The track
then fades from one model to the other over the remaining shared frames.
"""

from __future__ import annotations

import bisect
from dataclasses import replace

import numpy as np
import torch

from everypoint.config.trackers import ModelPreset, WalkPreset
from everypoint.geometry import length
from everypoint.motion.windows import WindowedModel
from everypoint.redetection.by_template import FARTHEST, recognised
from everypoint.track_arrays import Follow, TracksWithError, cut
from everypoint.tracking.base import TrackInputs, open_tracker
from everypoint.tracking.preparation import Preparation
from everypoint.windows.tracker import DRIFT, FOUND_AGAIN, WindowedTracker

FADED = 8.0  # px up to which two windows mean the same point; a larger step corrects a mismatch


class AcrossWindows(WindowedTracker):
    """The tracker of a preset whose model has windows; see :func:`everypoint.tracking.base.open_tracker`."""

    def __init__(
        self, model: WindowedModel, preset: ModelPreset, inputs: TrackInputs, device: torch.device | str
    ) -> None:
        def open_window(frames: np.ndarray, first: int) -> Follow:
            single = model.window([of.start for of in model.windows].index(first))
            own = inputs.of_frames(frames[:] if preset.refine else frames, first)
            return open_tracker(preset, replace(own, model=single), device)

        search = Preparation(inputs, model.frame_size, WalkPreset(features=preset.features), device).search()
        super().__init__(inputs.frames, open_window, (search or self._aligned) if preset.windows.align else None)
        self.parts, self._seams = model.windows, model.seams

    def __call__(self, queries: np.ndarray) -> TracksWithError:
        return self.track(queries)

    def within(self, queries: np.ndarray, frames: range) -> TracksWithError:
        """The tracks of queries [N, 3] in some frames around them, for which few windows are loaded."""
        return cut(self.track(queries, frames), frames, np.arange(len(queries)))

    def home(self, queries: np.ndarray) -> np.ndarray:
        return np.searchsorted(self._seams, queries[:, 0], side="right")

    def covering(self, frames: range) -> range:
        return range(bisect.bisect(self._seams, frames[0]), bisect.bisect(self._seams, frames[-1]) + 1)

    def _enter(
        self, out: TracksWithError, rows: np.ndarray, start: np.ndarray, since: np.ndarray, number: int, direction: int
    ) -> None:
        come = rows[since >= 0]
        shared = self._shared(number, direction) if len(come) else range(0)
        fading = np.array(shared[len(shared) // 2 :: direction][1:], int)
        at = np.ix_(fading, come)
        before, seen = out.tracks[at], out.visible[at]
        super()._enter(out, rows, start, since, number, direction)
        if not shared:
            frames = np.ix_(np.array(self.parts[number]), come)
            out.confidence[frames] = np.minimum(out.confidence[frames], FOUND_AGAIN)
        step = before - out.tracks[at]
        same = (length(step) < FADED) & (seen == out.visible[at])
        out.tracks[at] += (np.linspace(1, 0, len(fading) + 2)[1:-1, None] * same)[..., None] * step

    def _shared(self, number: int, direction: int) -> range:
        """The frames that a window shares with the one before it in this direction of time; none at a cut."""
        one, other = self.parts[number], self.parts[number - direction]
        return range(max(one.start, other.start), min(one.stop, other.stop))

    def _handed(
        self, out: TracksWithError, queries: np.ndarray, rows: np.ndarray, number: int, direction: int
    ) -> tuple[np.ndarray, np.ndarray]:
        """At a cut all points are lost. They stay occluded at their last place, unless the search finds them."""
        if self._shared(number, direction):
            start, since = super()._handed(out, queries, rows, number, direction)
            moved = length(start[:, 1:] - out.tracks[since, rows])
            if (drifted := (start[:, 0] == since) & (moved > DRIFT) & (moved < FARTHEST)).any():
                self._undo_drift(out, queries, rows[drifted], start[drifted], number - direction, direction)
            return start, since
        part, lost = self.parts[number], np.full((len(rows), 3), np.nan, np.float32)
        last = part.start - 1 if direction == 1 else part.stop
        out.tracks[part.start : part.stop, rows] = out.tracks[last, rows]
        return self._search(part, queries[rows], lost) if self._search else lost, np.full(len(rows), last)

    def _undo_drift(
        self,
        out: TracksWithError,
        queries: np.ndarray,
        rows: np.ndarray,
        right: np.ndarray,
        number: int,
        direction: int,
    ) -> None:
        """Fade tracks in the window that they leave into the tracks from their ``right`` places [n, 3] at its end."""
        part, ends = self.parts[number], [0, *self._seams, len(self._images) - 1]
        back = self._follow(part, right - np.array([part.start, 0, 0], np.float32))
        own = self.home(queries[rows]) == number
        entered = np.where(own, queries[rows, 0], ends[number + (direction < 0)])
        gone = direction * (np.array(part)[:, None] - entered)
        share = (gone / np.maximum(direction * (right[:, 0] - entered), 1)).clip(0, 1)
        at = np.ix_(np.array(part), rows)
        step = back.tracks - out.tracks[at]
        out.tracks[at] += (share * (length(step) < 2 * FARTHEST))[..., None] * step

    def _aligned(self, _: range, queries: np.ndarray, tracked: np.ndarray) -> np.ndarray:
        """The search of presets without features: points [N, 3] that have drifted go where their templates fit."""
        rows, places = np.flatnonzero(np.isfinite(tracked[:, 0])), tracked.copy()
        xy = recognised(self._images, queries[rows], tracked[rows])[0]
        drifted = length(xy - tracked[rows, 1:]) > DRIFT
        places[rows[drifted], 1:] = xy[drifted]
        return places
