"""AllTracker as a tracker of its own: no flows, no optimisation."""

from __future__ import annotations

import numpy as np
import torch

from everypoint.base.track_arrays import Follow
from everypoint.config.trained.alltracker import AllTrackerOptions
from everypoint.trackers.track_inputs import TrackInputs
from everypoint.trackers.trained.alltracker.video import AllTrackerVideo
from everypoint.trackers.trained.function import FunctionTracker


def open_tracker(preset: AllTrackerOptions, inputs: TrackInputs, device: torch.device | str) -> Follow:
    """See :func:`everypoint.trackers.base.open_tracker`. Points do not influence each other."""
    video = AllTrackerVideo(inputs.frames, preset, device)  # keeps the frames' features between calls

    def track(_: np.ndarray, queries: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        found = video.track(queries)
        return found.xy, found.score

    return FunctionTracker("alltracker", track, inputs.frames, preset.visibility)
