"""Divides queries among the calls of a tracker's function. Tracking and its estimate share this plan."""

from collections.abc import Iterator
from typing import NamedTuple

import numpy as np

from everypoint.base.track_arrays import rows_of
from everypoint.plugins import Tracker


class Call(NamedTuple):
    """One call of the function."""

    columns: np.ndarray  # int [n], the indices of its queries
    frames: slice  # reversed for the backward pass of a causal function


def calls_of(traits: Tracker, times: np.ndarray, frames: int) -> Iterator[Call]:
    """The calls that track queries at ``times`` int [N] to both ends of so many frames."""
    groups = times if traits.first_frame_only else np.zeros_like(times)
    for group in np.unique(groups):
        for columns in rows_of(groups == group, traits.points_at_once or len(times)):
            first, last = (times[columns].min(), times[columns].max()) if traits.is_causal else (0, 0)
            if first < frames - 1:
                yield Call(columns, slice(first, None))
            if last > 0:
                yield Call(columns, slice(last, None, -1))


def frames_in_calls(traits: Tracker, times: np.ndarray, frames: int) -> int:
    """How many frames the function gets in all these calls together."""
    return sum(len(range(frames)[call.frames]) for call in calls_of(traits, times, frames))
