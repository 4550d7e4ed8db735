"""Decides where rigid templates overrule a motion model. Every other position stays exactly as it was."""

from __future__ import annotations

import functools
from collections.abc import Callable

import numpy as np
from scipy import ndimage

from everypoint.base.track_arrays import Follow, TrackArrays, TracksWithError, batches, in_shots_of
from everypoint.config.cost import POINTS_AT_ONCE
from everypoint.data.video.views import window
from everypoint.geometry import length, scale_index
from everypoint.trackers.confidence.regression import RIGHT_SHARE
from everypoint.trackers.rigid.following import SAME_PX, Matches
from everypoint.trackers.rigid.matching import SURE_MARGIN, rigid_matches, same_within_px
from everypoint.trackers.track_inputs import TrackInputs

BETTER_SHARE, BETTER_COST = 0.55, 0.03  # a match must cost less than this share of the track's cost, minus this
SURE_COST = 0.22  # mean over a stretch of frames, below which templates overrule a tracker
UNBROKEN_SHARE, UNBROKEN_MARGIN = 0.9, 0.1  # a point that is matched in this share of all frames needs less margin
UNSURE_SHARE = 0.5  # of that margin, which suffices where the tracker has no confidence
MIN_UNBROKEN_FRAMES = 15  # a shorter series of matches also arises by chance, in grass or fur
LOST_COST = 0.55  # of a track that has left its thing altogether
MAX_CONFIDENCE = 0.9  # even a perfect match may be a twin
OVERRULED_CONFIDENCE = 0.2  # of a position that a match contradicts, but may not move
ERROR_PX = 0.3, 3.0  # of a perfect match, and what a cost of 1 adds
POSITIONS_AT_ONCE = 2**18
ALONG_TIME = [[0, 1, 0]] * 3  # connects each position [T, N] with those of its point in the adjacent frames


class MendedTracker:
    """A ``tracker`` of frames of ``size`` (H, W), whose tracks are checked in ``inputs``, which are not enlarged.

    Unless it ``moves`` them, wrong positions stay where they are, but get a larger error and lose their confidence.
    """

    def __init__(self, tracker: Follow, size: tuple[int, int], inputs: TrackInputs, *, moves: bool = True) -> None:
        self._tracker, self._size, self._inputs, self._moves = tracker, size, inputs, moves
        if hasattr(tracker, "within"):
            self.within = functools.partial(self._within, tracker.within)

    def __call__(self, queries: np.ndarray) -> TracksWithError:
        """Follow queries [N, 3] (t, x, y index)."""
        return self._mended(self._tracker(queries), queries, self._inputs)

    def _within(self, track: Callable[..., TracksWithError], queries: np.ndarray, frames: range) -> TracksWithError:
        inputs = self._inputs.of_frames(window(self._inputs.frames, frames), frames.start)
        return self._mended(track(queries, frames), queries - [frames.start, 0, 0], inputs)

    def _mended(
        self, given: TrackArrays | TracksWithError, queries: np.ndarray, inputs: TrackInputs
    ) -> TracksWithError:
        found = TracksWithError(*map(np.array, TracksWithError.of(given)))
        for rows in batches(len(queries), min(POINTS_AT_ONCE, 1 + POSITIONS_AT_ONCE // len(found.tracks))):
            self._mend(found.columns(rows), queries[rows], inputs)
        return found

    def _mend(self, found: TracksWithError, queries: np.ndarray, inputs: TrackInputs) -> None:
        """Change the tracks of one batch in place."""
        frames = inputs.frames
        own_size = frames.shape[1], frames.shape[2]
        enlarged_by = max(self._size) / max(own_size)
        queries = np.column_stack([queries[:, 0], scale_index(queries[:, 1:], self._size, own_size)])
        tracks = scale_index(found.tracks, self._size, own_size)
        best, is_spot = rigid_matches(frames, queries, tracks, found.visible)
        wrong = _overruled(best, TrackArrays(tracks, found.visible, found.confidence), is_spot, same_within_px(inputs))
        wrong &= in_shots_of(queries, inputs.cuts, len(frames))
        if not self._moves:
            apart = length(best.xy - tracks)
            np.fmax(found.error, apart * enlarged_by, out=found.error, where=wrong)
            is_far = wrong & (apart > max(SAME_PX, RIGHT_SHARE * max(own_size)))
            np.minimum(found.confidence, OVERRULED_CONFIDENCE, out=found.confidence, where=is_far)
            return
        found.tracks[wrong] = scale_index(best.xy[wrong], own_size, self._size)
        found.visible[wrong] = True
        found.confidence[wrong] = MAX_CONFIDENCE * (1 - best.cost[wrong])
        found.error[wrong] = (ERROR_PX[0] + ERROR_PX[1] * best.cost[wrong]) * enlarged_by


def _overruled(matches: Matches, given: TrackArrays, is_spot: np.ndarray, same_px: float) -> np.ndarray:
    """Where matches [T, N] replace tracks. Successive frames in which the two differ are judged together."""
    tracks, visible, confidence = given
    was_searched = np.isfinite(matches.margin)
    differs = was_searched & (~visible | (length(matches.xy - tracks) > same_px))
    stretch = ndimage.label(differs, ALONG_TIME)[0][differs] - 1

    def mean(values: np.ndarray) -> np.ndarray:
        return (np.bincount(stretch, values[differs]) / np.bincount(stretch))[stretch]

    cost, wrong = mean(matches.cost), np.zeros_like(differs)
    is_better = cost < BETTER_SHARE * mean(np.where(visible, matches.on_track, 1)) - BETTER_COST
    is_unbroken = np.isfinite(matches.cost).sum(0) >= max(UNBROKEN_SHARE * (len(tracks) - 1), MIN_UNBROKEN_FRAMES)
    lower_margin = UNBROKEN_MARGIN * np.interp(confidence, (0, 1), (UNSURE_SHARE, 1))
    is_distinct = mean(matches.margin - np.where(is_unbroken, lower_margin, SURE_MARGIN)) > 0
    # A slow thing is better left to the flows, which also see it turn or disappear. But they cannot see a spot.
    steps = np.pad(np.nan_to_num(length(np.diff(matches.xy, axis=0))), ((1, 1), (0, 0)))
    is_hard_for_flows = is_spot | (np.maximum(steps[:-1], steps[1:]) > same_px)
    is_needed = (mean(is_hard_for_flows) >= 0.5) | (mean(matches.on_track) > LOST_COST)
    wrong[differs] = is_needed & is_better & (cost < SURE_COST) & is_distinct
    return wrong
