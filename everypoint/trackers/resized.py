"""Converts between the working frames of a video and the enlarged ones that its model was fitted to."""

import functools
from collections.abc import Callable
from dataclasses import replace
from typing import Any

import numpy as np

from everypoint.base.track_arrays import Follow, TracksWithError
from everypoint.data.video.views import enlarged
from everypoint.geometry import scale_index
from everypoint.trackers.track_inputs import TrackInputs


def at_size(size: tuple[int, int], inputs: TrackInputs, open_tracker: Callable[[TrackInputs], Follow]) -> Follow:
    """Open a tracker on frames of ``size`` (H, W). Its queries and tracks stay in the pixels of ``inputs``."""
    own = inputs.frames.shape[1], inputs.frames.shape[2]
    if size == own:
        return open_tracker(inputs)
    return ResizedTracker(open_tracker(replace(inputs, frames=enlarged(inputs.frames, size))), size, own)


def scaled_tracks(found: TracksWithError, size: tuple[int, int], new_size: tuple[int, int]) -> TracksWithError:
    """Tracks of frames of ``size`` (H, W), with their positions and errors in the pixels of a ``new_size``."""
    xy = scale_index(found.tracks, size, new_size).astype(np.float32)
    return found._replace(tracks=xy, error=found.error * (max(new_size) / max(size)))


class ResizedTracker:
    """A ``tracker`` of frames of the size ``inner`` as one of the size ``outer``, with ``within`` if it has that."""

    def __init__(self, tracker: Follow, inner: tuple[int, int], outer: tuple[int, int]) -> None:
        self._tracker, self._inner, self._outer = tracker, inner, outer
        if hasattr(tracker, "within"):
            self.within = functools.partial(self._converted, tracker.within)

    def __call__(self, queries: np.ndarray) -> TracksWithError:
        return self._converted(self._tracker, queries)

    def _converted(self, track: Callable[..., Any], queries: np.ndarray, *frames: range) -> TracksWithError:
        """Call ``track`` with scaled queries, and scale its result back. Only ``within`` passes a range of frames."""
        asked = queries.astype(np.float32)
        asked[:, 1:] = scale_index(asked[:, 1:], self._outer, self._inner)
        found = scaled_tracks(TracksWithError.of(track(asked, *frames)), self._inner, self._outer)
        own = queries[:, 0].astype(int) - (frames[0].start if frames else 0)
        found.tracks[own, np.arange(len(queries))] = queries[:, 1:]  # scaling twice has rounded the queries
        return found
