"""The tracker ``chain``: adjacent flows added up, from each query's frame to the end and to the start of the video."""

from __future__ import annotations

from typing import NamedTuple

import numpy as np

from everypoint.base.track_arrays import Follow, TrackArrays, empty_tracks
from everypoint.config.trackers import ChainPreset
from everypoint.geometry import inside_index
from everypoint.trackers.chaining.cycle import Flows, step
from everypoint.trackers.track_inputs import TrackInputs, needed


def open_tracker(preset: ChainPreset, inputs: TrackInputs, device: object = "cpu") -> Follow:
    """See :func:`everypoint.trackers.base.open_tracker`."""
    return Chain(needed(inputs.flows, "flows"), len(inputs.frames), preset.cycle_threshold)


class Chain(NamedTuple):
    """The tracker of a video of so many ``frames``."""

    flows: Flows
    frames: int
    cycle_threshold: float

    def __call__(self, queries: np.ndarray) -> TrackArrays:
        return self.within(queries, range(self.frames))

    def within(self, queries: np.ndarray, frames: range) -> TrackArrays:
        """The tracks of queries [N, 3] in some frames around them."""
        shifted = queries - np.float32([frames.start, 0, 0])
        return chain_tracks(self.flows, shifted, len(frames), self.cycle_threshold, frames.start)


def chain_tracks(store: Flows, queries: np.ndarray, frames: int, cycle_threshold: float, first: int = 0) -> TrackArrays:
    """Chain adjacent flows; occluded for good once the forward-backward error or the border is exceeded.

    Args:
        store: flows between adjacent frames in both directions.
        queries: float [N, 3], (t, x, y) in index coordinates of the working frame.
        frames: number of frames T.
        cycle_threshold: largest forward-backward error in pixels of the working frame.
        first: the number that frame 0 has in ``store``.
    """
    out = empty_tracks(frames, queries)
    start = queries[:, 0].astype(int)
    for direction in (1, -1):
        position = queries[:, 1:].astype(np.float32).copy()
        visible = np.ones(len(queries), bool)
        times = range(frames - 1) if direction == 1 else range(frames - 1, 0, -1)
        for t in times:
            active = np.flatnonzero((start - t) * direction <= 0)
            if not len(active):
                continue
            there, error = step(store, first + t, first + t + direction, position[active])
            position[active] = there
            visible[active] &= (error <= cycle_threshold) & inside_index(there, *store.size)
            out.tracks[t + direction, active] = there
            out.visible[t + direction, active] = visible[active]
            out.confidence[t + direction, active] = visible[active] * _trust(error, cycle_threshold)
    return out


def _trust(error: np.ndarray, threshold: float) -> np.ndarray:
    """Confidence of one step: 1 at no error, 1/2 at half of the threshold."""
    return 1 / (1 + (2 * error / threshold) ** 2)
