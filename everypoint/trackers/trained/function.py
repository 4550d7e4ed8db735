"""Runs a tracker that is a function of frames and queries: resizing, batches of points, and the backward pass."""

import functools
from collections.abc import Callable
from typing import Any

import numpy as np

from everypoint.base.track_arrays import TrackArrays
from everypoint.data.video.decoding.pixels import resize_frame
from everypoint.geometry import index_to_raster, raster_to_index, scale_index
from everypoint.plugins import Tracker
from everypoint.trackers.trained.calls import calls_of
from everypoint.trackers.trained.point_tracks import PointTracks, judged, untracked
from everypoint.trackers.trained.validation import validated

# Frames uint8 [T, H, W, 3] and queries [N, 3] (t, x, y) -> positions [T, N, 2] and visibility [T, N]
TrackFunction = Callable[[Any, np.ndarray], Any]


class FunctionTracker:
    """A tracker's function on one video. Queries and tracks are in index coordinates of ``frames``.

    Args:
        name: of the tracker, for messages.
        function: does the tracking. If it is stateful, it gets an iterator that reads the frames on demand.
        frames: uint8 [T, H, W, 3] RGB.
        threshold: the least visibility that counts as visible.
        traits: what the function needs. None: it gets all frames and queries as they are, in one call.
    """

    def __init__(
        self, name: str, function: TrackFunction, frames: np.ndarray, threshold: float, traits: Tracker | None = None
    ) -> None:
        self._name, self._function, self._frames, self._threshold = name, function, frames, threshold
        self._traits = traits or Tracker()
        self._size: tuple[int, int] = frames.shape[1:3]
        self._input_size = self._traits.size or self._size

    def __call__(self, queries: np.ndarray) -> TrackArrays:
        """The tracks of queries [N, 3], whose confidence is the function's visibility."""
        return judged(self.track(queries), queries, self._size, self._threshold)

    def track(self, queries: np.ndarray) -> PointTracks:
        """Follow queries [N, 3] (t, x, y) to both ends of the video."""
        found, times = untracked(len(self._frames), queries), queries[:, 0].astype(int)
        for columns, span in calls_of(self._traits, times, len(self._frames)):
            starts = np.abs(times[columns] - span.start)
            xy, visibility = self._call(span, starts, queries[columns, 1:])
            steps = np.arange(len(xy))[:, None]
            wanted = steps > starts if self._traits.is_causal else steps != starts
            found.xy[span, columns] = np.where(wanted[..., None], xy, found.xy[span, columns])
            found.visibility[span, columns] = np.where(wanted, visibility, found.visibility[span, columns])
        found.confidence[:] = 1  # `judged` multiplies it by the visibility
        _hold_lost_points(found.xy, times)
        return found

    def _call(self, span: slice, times: np.ndarray, points: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """Call the function once, converting to its coordinates and back."""
        numbers = range(len(self._frames))[span]
        frames = map(self._input_frame, numbers) if self._traits.stateful else self._input[span]
        is_resized, raster = self._input_size != self._size, self._traits.coordinates == "raster"
        points = scale_index(points, self._size, self._input_size) if is_resized else points
        queries = np.column_stack([times, index_to_raster(points) if raster else points]).astype(np.float32)
        result = self._function(frames, queries.copy())
        xy, visibility = validated(self._name, result, (len(numbers), *self._input_size), queries)
        xy = raster_to_index(xy) if raster else xy
        return scale_index(xy, self._input_size, self._size) if is_resized else xy, visibility

    @functools.cached_property
    def _input(self) -> np.ndarray:
        """The frames at the function's size."""
        if self._input_size == self._size:
            return self._frames
        frames = np.empty((len(self._frames), *self._input_size, 3), np.uint8)
        for t in range(len(frames)):
            frames[t] = self._input_frame(t)
        return frames

    def _input_frame(self, t: int) -> np.ndarray:
        return np.array(resize_frame(self._frames[t], self._input_size), order="C")  # a copy, even at equal size


def _hold_lost_points(xy: np.ndarray, times: np.ndarray) -> None:
    """Replace each position of ``xy`` [T, N, 2] that is not finite by the last finite one on the way from its query."""
    lost = ~np.isfinite(xy).all(-1)
    frames = np.flatnonzero(lost.any(1))
    for step in (1, -1):
        for t in frames[::step]:
            if (columns := lost[t] & (np.sign(t - times) == step)).any():
                xy[t, columns] = xy[t - step, columns]
